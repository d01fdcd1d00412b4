package activities

// Tests of this package are external if they use the fixture, which imports it. These are the unexported names that they use.
var (
	IDOf       = idOf
	NoteFormer = noteFormer
)
