//go:build systems

package lifecycle

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestSharedImage lets two clusters of one account use one image.
func TestSharedImage(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	one, two := s.Write(s.Spec("one")), s.Write(s.Spec("two"))
	first, second := s.Background("provision", "-f", one), s.Background("provision", "-f", two)
	s.CheckResult(<-first, e2e.OK, nil, "provision one")
	s.CheckResult(<-second, e2e.OK, nil, "provision two")
	images := s.Account().Kind(stack.Images)
	if len(images) != 1 {
		promise.NoDuplicate.If(len(images) > 1).Fatalf(t, "two clusters that began at once made the images %v", images)
	}

	s.Ichor(e2e.OK, nil, "delete", "--yes", "one")
	wantImage(s, images[0])
	for _, r := range s.Account().Resources {
		if strings.HasPrefix(r.Name, "one-") || r.Name == "one" || r.Tags[cluster.TagClusterName] == "one" {
			promise.NoLeak.Errorf(t, "left of the first cluster: %s", r)
		}
	}
	s.WantNodes("two", 2)

	// The image still works: a third cluster uses it.
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(s.Spec("three")))
	wantImage(s, images[0])
	s.Ichor(e2e.OK, nil, "delete", "--yes", "three")
	wantImage(s, images[0])
	s.Ichor(e2e.OK, nil, "delete", "--yes", "two")
	s.WantEmpty()
}

func wantImage(s *e2e.System, want stack.Resource) {
	s.T.Helper()
	if got := s.Account().Kind(stack.Images); len(got) != 1 || got[0].ID != want.ID {
		promise.NoDuplicate.If(len(got) > 1).Errorf(s.T, "images %v, want %v", got, want)
	}
}
