package ops

import (
	"testing"
	"time"
)

// utc makes UTC the local time zone.
func utc(t *testing.T) {
	t.Helper()
	local := time.Local
	time.Local = time.UTC
	t.Cleanup(func() { time.Local = local })
}
