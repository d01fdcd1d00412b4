package runs

import (
	"testing"
	"time"
)

func TestClocksAreComparedByWhatIsCertain(t *testing.T) {
	at := time.Unix(1000, 0)
	for worker, want := range map[time.Duration]time.Duration{
		0: 0, 5 * time.Second: 0, 10 * time.Second: 0, // on the way
		-time.Minute: time.Minute, 70 * time.Second: -time.Minute,
	} {
		if got := behind(at, at.Add(worker), at.Add(10*time.Second)); got != want {
			t.Errorf("a clock that shows %s is %s behind, want %s", worker, got, want)
		}
	}
}
