package fleets

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// gitShop is a second cluster of the source. It has no worker nodes.
const gitShop = "shop"

// gitFleet is a life with a source of two clusters, which writes the statuses of commits.
type gitFleet struct {
	lives.Volumes
	statuses *lives.GitStatuses
	// shop is the file of gitShop.
	shop lives.File
}

// TestGitFleet lets two clusters follow one folder, through commits that must not reach them, or not without an approval.
func TestGitFleet(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3, Batch: true}, func(l *lives.Life) {
		g := &gitFleet{Volumes: lives.Volumes{Life: l}, statuses: lives.NewGitStatuses(t), shop: lives.File{Planes: 1, Max: 3}}
		l.Consent(l.File)
		g.push(g.files())
		l.Ichor("source", "add", lives.Fleet, "--repository", l.World.Repository(lives.GitProject).URL, "--folder", "clusters", "--every", "1m", "--adopt",
			lives.Demo,
			"--allow", "env:TOKEN", "--allow-url", "https://charts.invalid/", "--status-token", "env:STATUS", "--status-api", lives.GitAPI)
		l.Followed = true
		g.follows(gitops.FollowApplied, "success", lives.Demo, gitShop)

		before, resources := l.World.Machines(), l.World.Resources()
		g.otherRepositories()
		g.emptiedFolder()
		g.wrongBranch()
		if !slices.Equal(l.World.Machines(), before) || !slices.Equal(l.World.Resources(), resources) {
			t.Fatal("machines or resources have changed")
		}
		g.upgradedByHand()
		g.removedGroup()
		wantOutcomes(g.statuses, l.Commits)
	})
}

// files are the newest specs, by path.
func (g *gitFleet) files() map[string]string {
	shop := strings.NewReplacer("name: demo", "name: "+gitShop, "min: 1", "min: 0", "count: 2", "count: 0").Replace(g.shop.String())
	return map[string]string{"clusters/demo.yaml": g.File.String(), "clusters/shop.yaml": shop}
}

func (g *gitFleet) push(files map[string]string) {
	g.Head = g.World.Repository(lives.GitProject).Commit(files)
	g.Commits[g.Head] = g.File
}

// follows waits until clusters have a state at the newest commit, which has a status for them and for no others.
func (g *gitFleet) follows(state gitops.FollowState, status string, clusters ...string) {
	g.T.Helper()
	g.Await(strings.Join(clusters, ", ")+" "+string(state)+" with the status "+status, func() bool {
		s, _ := g.Source()
		have := slices.DeleteFunc(s.Clusters, func(c gitops.FollowedCluster) bool { return c.State != state || !slices.Contains(clusters, c.Name) })
		return s.Commit.ID == g.Head && len(have) == len(clusters) && show(g.statuses, g.Head, status, clusters)
	})
}

// otherRepositories names a chart repository and a registry that the source does not allow. Neither gets a request.
func (g *gitFleet) otherRepositories() {
	g.Say("The specs get addons from servers that are not allowed.")
	files := g.files()
	for path, from := range map[string]string{"clusters/demo.yaml": "https://other.invalid", "clusters/shop.yaml": "oci://registry.invalid/charts"} {
		files[path] += "  addons: [{name: other, namespace: other, chart: {repository: '" + from + "', name: other, version: 1.0.0, sha256: " +
			strings.Repeat("a", 64) + "}}]\n"
	}
	g.push(files)
	g.follows(gitops.FollowInvalid, "failure", lives.Demo, gitShop)
	g.With("", 0, "source show fleet", "spec.addons[0].chart.repository",
		"is a URL that specs from here may not refer to; Ichor's administrator can allow it",
		"it leads to https://registry.invalid/, which is not allowed; Ichor's administrator can allow it")
	g.push(g.files())
	g.follows(gitops.FollowApplied, "success", lives.Demo, gitShop)
}

func (g *gitFleet) emptiedFolder() {
	g.Say("All specs are moved to another folder, and back.")
	moved := map[string]string{}
	for path, text := range g.files() {
		moved[strings.Replace(path, "clusters", "elsewhere", 1)] = text
	}
	g.push(moved)
	g.follows(gitops.FollowMissing, "failure", lives.Demo, gitShop)
	g.push(g.files())
	g.follows(gitops.FollowApplied, "success", lives.Demo, gitShop)
}

func (g *gitFleet) wrongBranch() {
	unreachable := func() bool {
		s, _ := g.Source()
		return s.Unreachable != ""
	}
	g.Ichor("source", "add", lives.Fleet, "--branch", "none")
	g.Await("there is no such branch", unreachable)
	g.With("", 0, "source show fleet", "problem:")
	g.Ichor("source", "add", lives.Fleet, "--branch", "main")
	g.Await("the branch is followed again", func() bool { return !unreachable() })
	g.follows(gitops.FollowApplied, "success", lives.Demo, gitShop)
}

// upgradedByHand upgrades a cluster beyond its file. A newer commit with the old version is refused, and lowers nothing.
func (g *gitFleet) upgradedByHand() {
	wantUpgraded := func() {
		g.T.Helper()
		for _, m := range g.World.Machines() {
			if m.Cluster.Name == gitShop && (m.Talos != lives.TalosVersions[1] || m.Kubelet != lives.KubernetesVersions[0] || m.Cordoned || m.Holder != "") {
				g.T.Fatalf("%s has Talos %s and kubelet %s; it is cordoned: %t, and held by %q", m.Name, m.Talos, m.Kubelet, m.Cordoned, m.Holder)
			}
		}
	}
	strategy := filepath.Join(g.T.TempDir(), "strategy.yaml")
	g.Must(os.WriteFile(strategy, []byte("stable: 1ms\n"), 0o600))
	g.With("", 0, "upgrade shop --single-control-plane --talos "+lives.TalosVersions[1]+" --strategy "+strategy, "1 node was upgraded")
	g.shop.Max++
	g.push(g.files())
	g.follows(gitops.FollowRefused, "failure", gitShop)
	g.With("", 0, "source show fleet", "spec.talos.version is "+lives.TalosVersions[0])
	wantUpgraded()
	g.shop.Talos = 1
	g.push(g.files())
	g.follows(gitops.FollowApplied, "success", gitShop)
	wantUpgraded()
}

func (g *gitFleet) removedGroup() {
	g.Say("A node group is removed, which needs an approval.")
	node := g.Names(lives.Batch)[0]
	g.File.Batch = false
	g.push(g.files())
	g.follows(gitops.FollowApproval, "pending", lives.Demo)
	g.WantServing(lives.Batch, node)
	g.Consent(g.File)
	g.With("", 0, "approve demo", "Approved", lives.Batch)
	g.follows(gitops.FollowApplied, "success", lives.Demo)
	g.WantServing(lives.Batch)
}
