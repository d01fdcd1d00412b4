package upgrades

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestWindowIsShown(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Adopt()
		l.Await("the source has applied the file", l.Arrived)
		supersede(l, lives.File{Planes: 1, Max: 3, Flavor: 1, Waits: lives.WindowIn(3 * time.Hour)})
		want := "waits for the maintenance window until " + l.Progress().Until.UTC().Format("2006-01-02 15:04 UTC")
		l.Says(lives.Demo+": "+want, "source", "show", lives.Fleet)
		watched := make(chan lives.Answer)
		go func() { watched <- l.Run("watch", lives.Demo) }()
		time.Sleep(10 * time.Second)
		l.Ichor("cancel", lives.Demo)
		if a := <-watched; !strings.Contains(a.Out, want) {
			t.Errorf("watch does not say %q:\n%s%s", want, a.Out, a.ErrOut)
		}
	})
}
