package cluster

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Writes of the record may be repeated, and may come late.
func TestTheLatestPauseWinsInAnyOrder(t *testing.T) {
	first, second := Pause{Since: time.Unix(1, 0)}, Pause{Since: time.Unix(2, 0)}
	writes := []Pause{{}, first, {Since: first.Since, Ended: true}, second, {Since: second.Since, Ended: true}}
	rapid.Check(t, func(t *rapid.T) {
		var recorded Pause
		latest := 0
		for _, i := range rapid.SliceOf(rapid.IntRange(0, len(writes)-1)).Draw(t, "order") {
			if latest = max(latest, i); writes[i].Follows(recorded) {
				recorded = writes[i]
			}
		}
		if recorded != writes[latest] {
			t.Fatalf("the record has %+v, want %+v", recorded, writes[latest])
		}
	})
}
