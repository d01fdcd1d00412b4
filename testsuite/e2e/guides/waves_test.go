//go:build systems

package guides

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/gitserver"
)

const member = `apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata:
  name: shop-%[1]s
  labels: {env: %[1]s}
bases: [../bases/all.yaml, ../bases/cloudscale.yaml]
`

// TestWaves begins with a source that has created three clusters from the bases of make demo-fleet.
func TestWaves(t *testing.T) {
	t.Parallel()
	s, dir, environments := start(t), t.TempDir(), []string{"test", "staging", "prod"}
	files := map[string]string{}
	for _, path := range []string{
		"testsuite/demo/fleet/bases/all.yaml", "testsuite/demo/fleet/bases/cloudscale.yaml", "testsuite/demo/fleet/bases/shop.yaml",
		"examples/manifests/cloudscale-ccm.yaml",
	} {
		body, err := os.ReadFile(filepath.Join(e2e.Root, path))
		must(t, err)
		files["bases/"+filepath.Base(path)] = string(body)
	}
	for _, env := range environments {
		files["clusters/shop-"+env+".yaml"] = fmt.Sprintf(member, env)
	}
	git, err := gitserver.Start(t.Context(), dir, "")
	must(t, err)
	t.Cleanup(func() { must(t, git.Close()) })
	_, err = git.Push(t.Context(), files)
	must(t, err)
	for _, setting := range [][2]string{{"push.default", "current"}, {"user.name", "Test"}, {"user.email", "test@example.com"}} {
		_, err = git.Git(t.Context(), "config", setting[0], setting[1])
		must(t, err)
	}
	s.Ichor(e2e.OK, nil, "source", "add", "fleet", "--repository", git.URL, "--folder", "clusters", "--every", "3s", "--allow", "env:CLOUDSCALE_API_TOKEN")
	s.Until("the clusters are created", func() bool {
		clusters := shown[struct{ Status gitops.SourceStatus }](s, "source").Status.Clusters
		return len(slices.DeleteFunc(clusters, func(c gitops.FollowedCluster) bool { return c.State != gitops.FollowApplied })) == len(environments)
	})

	r := reader(s, filepath.Join(dir, "work"))
	r.Local = [][2]string{{"https://git.example.com/fleet.git", git.URL}}
	r.After = map[string]func(){
		"ichor source add fleet --waves waves.yaml": func() {
			s.Until("the source has read the waves", func() bool { return len(shown[sourceview.FleetView](s, "fleet").Waves) > 0 })
		},
		`git commit -qam "Upgrade Talos" && git push -q`: func() {
			s.Until("the canary soaks", func() bool {
				return slices.ContainsFunc(shown[sourceview.FleetView](s, "fleet").Clusters, func(c sourceview.FleetCluster) bool {
					return c.Stage == gitops.FleetSoaking && c.Check == gitops.CheckHolds
				})
			})
		},
	}
	follow(t, r, "guides/waves.md")
}

// shown is the answer of ichor source show or ichor fleet show.
func shown[T any](s *e2e.System, command string) (v T) {
	s.T.Helper()
	must(s.T, json.Unmarshal([]byte(s.Ichor(e2e.OK, nil, command, "show", "fleet", "-o", "json").Stdout), &v))
	return v
}
