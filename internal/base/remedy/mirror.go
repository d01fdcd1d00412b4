package remedy

// URL is the placeholder for the place of a mirror.
const URL = "URL"

// SetMirror gives a store its mirror, or another one.
func SetMirror() Remedy { return ichor("store", "mirror", URL) }

// DeclineMirror ends the reminder of a store without a mirror.
func DeclineMirror() Remedy { return ichor("store", "mirror", "--decline") }

// SyncMirror brings a mirror up to date, also one that was emptied.
func SyncMirror() Remedy { return ichor("store", "mirror") }

// SaveKey has a person save the recovery key.
func SaveKey() Remedy { return ichor("store", "key") }

// ConfirmKey records that a person has saved the recovery key.
func ConfirmKey() Remedy { return ichor("store", "key", "--saved") }

// UpFromMirror starts the local installation with the store that a mirror has.
func UpFromMirror(url string) Remedy { return ichor("up", "--from", url) }
