package lives

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

// gitShop is a second cluster of the source. It has no worker nodes.
const gitShop = "shop"

// gitFleet is a life with a source of two clusters, which writes the statuses of commits.
type gitFleet struct {
	volumes
	statuses *gitStatuses
	// shop is the file of gitShop.
	shop file
}

// TestGitFleet lets two clusters follow one folder, through commits that must not reach them, or not without an approval.
func TestGitFleet(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, batch: true}, func(l *life) {
		g := &gitFleet{volumes: volumes{life: l}, statuses: newGitStatuses(t), shop: file{planes: 1, max: 3}}
		l.consent(l.file)
		g.push(g.files())
		l.ichor("source", "add", fleet, "--repository", l.world.Repository(gitProject).URL, "--folder", "clusters", "--every", "1m", "--adopt", demo,
			"--allow", "env:TOKEN", "--allow-url", "https://charts.invalid/", "--status-token", "env:STATUS", "--status-api", gitAPI)
		l.followed = true
		g.follows(gitops.FollowApplied, "success", demo, gitShop)

		before, resources := l.world.Machines(), l.world.Resources()
		g.otherRepositories()
		g.emptiedFolder()
		g.wrongBranch()
		if !slices.Equal(l.world.Machines(), before) || !slices.Equal(l.world.Resources(), resources) {
			t.Fatal("machines or resources have changed")
		}
		g.upgradedByHand()
		g.removedGroup()
		g.statuses.wantOutcomes(l.commits)
	})
}

// files are the newest specs, by path.
func (g *gitFleet) files() map[string]string {
	shop := strings.NewReplacer("name: demo", "name: "+gitShop, "min: 1", "min: 0", "count: 2", "count: 0").Replace(g.shop.String())
	return map[string]string{"clusters/demo.yaml": g.file.String(), "clusters/shop.yaml": shop}
}

func (g *gitFleet) push(files map[string]string) {
	g.head = g.world.Repository(gitProject).Commit(files)
	g.commits[g.head] = g.file
}

// follows waits until clusters have a state at the newest commit, which has a status for them and for no others.
func (g *gitFleet) follows(state gitops.FollowState, status string, clusters ...string) {
	g.t.Helper()
	g.await(strings.Join(clusters, ", ")+" "+string(state)+" with the status "+status, func() bool {
		s, _ := g.source()
		have := slices.DeleteFunc(s.Clusters, func(c gitops.FollowedCluster) bool { return c.State != state || !slices.Contains(clusters, c.Name) })
		return s.Commit.ID == g.head && len(have) == len(clusters) && g.statuses.show(g.head, status, clusters)
	})
}

// otherRepositories names a chart repository and a registry that the source does not allow. Neither gets a request.
func (g *gitFleet) otherRepositories() {
	g.say("The specs get addons from servers that are not allowed.")
	files := g.files()
	for path, from := range map[string]string{"clusters/demo.yaml": "https://other.invalid", "clusters/shop.yaml": "oci://registry.invalid/charts"} {
		files[path] += "  addons: [{name: other, namespace: other, chart: {repository: '" + from + "', name: other, version: 1.0.0, sha256: " +
			strings.Repeat("a", 64) + "}}]\n"
	}
	g.push(files)
	g.follows(gitops.FollowInvalid, "failure", demo, gitShop)
	g.with("", 0, "source show fleet", "spec.addons[0].chart.repository",
		"is a URL that specs from here may not refer to; Ichor's administrator can allow it",
		"it leads to https://registry.invalid/, which is not allowed; Ichor's administrator can allow it")
	g.push(g.files())
	g.follows(gitops.FollowApplied, "success", demo, gitShop)
}

func (g *gitFleet) emptiedFolder() {
	g.say("All specs are moved to another folder, and back.")
	moved := map[string]string{}
	for path, text := range g.files() {
		moved[strings.Replace(path, "clusters", "elsewhere", 1)] = text
	}
	g.push(moved)
	g.follows(gitops.FollowMissing, "failure", demo, gitShop)
	g.push(g.files())
	g.follows(gitops.FollowApplied, "success", demo, gitShop)
}

func (g *gitFleet) wrongBranch() {
	unreachable := func() bool {
		s, _ := g.source()
		return s.Unreachable != ""
	}
	g.ichor("source", "add", fleet, "--branch", "none")
	g.await("there is no such branch", unreachable)
	g.with("", 0, "source show fleet", "problem:")
	g.ichor("source", "add", fleet, "--branch", "main")
	g.await("the branch is followed again", func() bool { return !unreachable() })
	g.follows(gitops.FollowApplied, "success", demo, gitShop)
}

// upgradedByHand upgrades a cluster beyond its file. A newer commit with the old version is refused, and lowers nothing.
func (g *gitFleet) upgradedByHand() {
	wantUpgraded := func() {
		g.t.Helper()
		for _, m := range g.world.Machines() {
			if m.Cluster.Name == gitShop && (m.Talos != talosVersions[1] || m.Kubelet != kubernetesVersions[0] || m.Cordoned || m.Holder != "") {
				g.t.Fatalf("%s has Talos %s and kubelet %s; it is cordoned: %t, and held by %q", m.Name, m.Talos, m.Kubelet, m.Cordoned, m.Holder)
			}
		}
	}
	strategy := filepath.Join(g.t.TempDir(), "strategy.yaml")
	g.must(os.WriteFile(strategy, []byte("stable: 1ms\n"), 0o600))
	g.with("", 0, "upgrade shop --single-control-plane --talos "+talosVersions[1]+" --strategy "+strategy, "1 node was upgraded")
	g.shop.max++
	g.push(g.files())
	g.follows(gitops.FollowRefused, "failure", gitShop)
	g.with("", 0, "source show fleet", "spec.talos.version is "+talosVersions[0])
	wantUpgraded()
	g.shop.talos = 1
	g.push(g.files())
	g.follows(gitops.FollowApplied, "success", gitShop)
	wantUpgraded()
}

func (g *gitFleet) removedGroup() {
	g.say("A node group is removed, which needs an approval.")
	node := g.names(batch)[0]
	g.file.batch = false
	g.push(g.files())
	g.follows(gitops.FollowApproval, "pending", demo)
	g.wantServing(batch, node)
	g.consent(g.file)
	g.with("", 0, "approve demo", "Approved", batch)
	g.follows(gitops.FollowApplied, "success", demo)
	g.wantServing(batch)
}
