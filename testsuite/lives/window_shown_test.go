package lives

import (
	"strings"
	"testing"
	"time"
)

func TestWindowIsShown(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.adopt()
		l.await("the source has applied the file", l.arrived)
		l.supersede(file{planes: 1, max: 3, flavor: 1, waits: windowIn(3 * time.Hour)})
		want := "waits for the maintenance window until " + l.progress().Until.UTC().Format("2006-01-02 15:04 UTC")
		l.says(demo+": "+want, "source", "show", fleet)
		watched := make(chan answer)
		go func() { watched <- l.run("watch", demo) }()
		time.Sleep(10 * time.Second)
		l.ichor("cancel", demo)
		if a := <-watched; !strings.Contains(a.out, want) {
			t.Errorf("watch does not say %q:\n%s%s", want, a.out, a.errOut)
		}
	})
}
