package activities

// Most tests of this package are external, since their fixture imports it. These are the unexported names that they use.
const (
	LateTouches    = lateTouches
	ShuttingDown   = shuttingDown
	VolumesTimeout = volumesTimeout
)

var (
	CompleteNode        = (*Completion).node
	Lacks               = (*Cloud).lacks
	GoAhead             = goAhead
	IDOf                = idOf
	NoteFormer          = noteFormer
	ResolveVersions     = resolveVersions
	SameImages          = sameImages
	SamePinned          = samePinned
	SmallerAlternatives = smallerAlternatives
	TagOf               = tagOf
	TooSmall            = tooSmall
	UnknownFlavors      = unknownFlavors
	WayBack             = wayBack
)
