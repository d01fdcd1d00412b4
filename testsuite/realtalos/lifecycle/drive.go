package lifecycle

import "bytes"

// DrivePutAway says whether Talos looks for its machine config, and the config drive was
// found once and is away: its other controller had it.
func DrivePutAway(console []byte) bool {
	has := func(s string) bool { return bytes.Contains(console, []byte(s)) }
	return has("] downloading config {") && !has("machine config loaded successfully") &&
		bytes.Count(console, []byte("found config disk (config-drive)")) == 1 &&
		has(`"volume": "platform/config-2/config", "phase": "ready -> closed"`)
}
