package sourceview

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestRoughly(t *testing.T) {
	for d, want := range map[time.Duration]string{
		time.Millisecond: "1s", 50 * time.Second: "50s", 61 * time.Second: "2m", 10 * time.Minute: "10m", 24 * time.Hour: "24h", 70 * time.Minute: "1h10m",
	} {
		if got := RoundedDuration(cluster.Duration(d)); got != want {
			t.Errorf("%s is %s, want %s", d, got, want)
		}
	}
}
