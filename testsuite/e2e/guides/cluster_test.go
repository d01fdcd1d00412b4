//go:build systems

package guides

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestGuidesOfOneCluster follows the guides that need the cluster of the tutorial, one after another.
func TestGuidesOfOneCluster(t *testing.T) {
	t.Parallel()
	s, dir := start(t), checkout(t)
	spec := filepath.Join(dir, "examples", "demo.yaml")
	body, err := os.ReadFile(spec)
	must(t, err)
	// Simulated nodes stay healthy, so an upgrade need not watch each for ten seconds.
	must(t, os.WriteFile(spec, append(body, "  updates: {stable: 1ms}\n"...), 0o600))
	s.Ichor(e2e.OK, nil, "apply", "-f", spec, "--yes")
	s.UntilBackedUp("demo")

	for _, guide := range []string{"apply", "scale", "upgrade", "backup", "recover"} {
		stack.Step(t, guide, func(t *testing.T) {
			if s.On(t); guide == "recover" {
				s.LoseAll(s.NodesOf("demo", "general")[0])
			}
			r := reader(s, dir)
			r.Local = [][2]string{{"s3://example-backups?region=eu-central-1", "file://" + filepath.Join(dir, "backups")}}
			follow(t, r, "guides/"+guide+".md")
		})
	}
}
