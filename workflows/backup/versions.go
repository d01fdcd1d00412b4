package backup

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeTellAlways tells of a backup that fails before it begins, and lets every good backup end what was told.
	changeTellAlways = "tell-of-every-backup"
)
