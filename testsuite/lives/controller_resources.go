package lives

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// WithMade runs a story of a cluster with the Service web, and with the claims data and kept, which has the reclaim policy Retain. A
// sweep has listed them.
func WithMade(t *testing.T, name string, story func(*Life)) {
	AfterCreation(t, name, File{Planes: 1, Max: 3}, func(l *Life) {
		before := l.Record()
		l.World.AddBalancer(before.Ref, "web")
		l.World.SetVolume(before.Ref, "data", false)
		l.World.SetVolume(before.Ref, "kept", true)
		l.Await("a sweep has listed them", func() bool { return len(l.Record().ControllerObjects.Volumes) == 2 })
		if !l.Record().UpdatedAt.Equal(before.UpdatedAt) {
			l.T.Error("the list counts as a change of the cluster")
		}
		l.Disturb()
		clear(l.Floor)
		story(l)
	})
}

// Deletes runs a deletion that has to succeed and to print some texts.
func (l *Life) Deletes(flags string, texts ...string) {
	l.T.Helper()
	a := l.Tell(append([]string{"delete", Demo, "--yes"}, strings.Fields(flags)...)...)
	for _, text := range append(texts, "deleted") {
		if a.Code != 0 || !strings.Contains(a.ErrOut+a.Out, text) {
			l.T.Fatalf("exit code %d, want 0 and %q:\n%s%s", a.Code, text, a.ErrOut, a.Out)
		}
	}
}

// Leaves wants a deleted cluster of which only these volumes are left.
func (l *Life) Leaves(volumes ...string) {
	l.T.Helper()
	l.Check()
	if got := append(l.World.Made(), l.World.Resources()...); !slices.Equal(got, volumes) || l.Record().Phase != cluster.PhaseDeleted {
		l.T.Fatalf("the cluster is %s and has left %v, want %v", l.Record().Phase, got, volumes)
	}
}
