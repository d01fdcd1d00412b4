package activities

// Most tests of this package are external, since their fixture imports it. These are the unexported names that they use.
var (
	CompleteNode = (*ConfigCompletion).node
	IDOf         = idOf
	NoteFormer   = noteFormer
	SamePinned   = samePinned
)
