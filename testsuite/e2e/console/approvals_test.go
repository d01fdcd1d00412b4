//go:build systems

package console

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/browser"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/workflows/api"
)

// lateApproval begins an upgrade that asks before each node. Two people open the first question, and one of them confirms it too late.
func (w *world) lateApproval() {
	w.BeginUpgrade(shop, api.UpgradeInput{
		UpgradeChange: wire.UpgradeChange{TalosVersion: e2e.NewTalos},
		Strategy:      upgradeplan.UpgradeStrategy{SingleControlPlane: true, Stable: e2e.Briefly, Approve: upgradeplan.ApproveNode},
	})
	w.spec.Spec.Talos.Version = e2e.NewTalos
	controlPlane := w.NodesOf(shop, cluster.ControlPlaneGroup)[0]
	w.UntilAsked(shop, controlPlane)
	first, late := w.visit(admin, "/"), w.visit(operator, shopPage)
	late.Click(button("approve"))
	w.want("the question", late.Text(dialog), controlPlane, e2e.OldTalos+" to "+e2e.NewTalos, "reboots")
	w.want("what waits", first.Text("#waiting"), controlPlane)
	w.picture(first, "fleet-waiting")
	w.want("the first answer", w.press(first, "approve", "in the window of Tuesday"), "Done.")

	w.UntilAsked(shop, "shop-general")
	next := w.UpgradeStatus(shop).PendingApproval
	late.Wait(dialog + " .changed")
	w.want("the open question", late.Text(dialog), controlPlane)
	late.AllowFailedLoads("status of 409")
	w.want("the late answer", w.submit(late, dialog), "Not done.", admin)
	w.picture(late, "late-approval")
	if asks := w.UpgradeStatus(shop).PendingApproval; asks != next {
		w.T.Fatalf("the upgrade asks for %q, want still %q", asks, next)
	}
}

// restartDuringUpgrade kills the server, and approves a node directly meanwhile. The page then approves the last one.
func (w *world) restartDuringUpgrade() {
	// A worker reads these five minutes after its start. Until then, the picture would call the support of Talos unknown.
	w.must(w.Store().Versions().PutTalos(w.T.Context(), live.TalosReleases{Versions: []string{e2e.OldTalos, e2e.NewTalos}, Read: time.Now()}))
	p := w.visit(operator, shopPage)
	p.Wait(button("approve"))
	// A supported Talos has no note.
	p.WaitUntil(`document.querySelector("#facts dd").innerText.trim() === "` + e2e.NewTalos + `"`)
	w.picture(p, "cluster-upgrade")
	browser.Evaluate[int](p, `document.styleSheets[0].insertRule("#trail {display: none}")`) // it has the markup of the first step
	w.picture(p, "readme")
	browser.Evaluate[bool](p, "window.firstLoad = true")
	p.AllowFailedLoads("net::ERR_")
	w.must(w.server.Kill())
	p.Wait("#offline")
	w.picture(p, "server-away")

	asked := w.UpgradeStatus(shop).PendingApproval
	w.Ichor(e2e.OK, nil, "approve", shop)
	nodes := w.NodesOf(shop, "general")
	last := nodes[slices.IndexFunc(nodes, func(n string) bool { return !strings.Contains(asked, n) })]
	w.UntilAsked(shop, last)
	w.startServer()
	p.WaitUntil(`document.getElementById("offline").hidden && document.getElementById("problems")?.innerText.includes("` + last + `")`)
	if !browser.Evaluate[bool](p, "window.firstLoad === true") {
		w.T.Error("the page was loaded again")
	}
	w.want("the answer", w.press(p, "approve", ""), "Done.")
	w.must(w.RunError(cluster.LifecycleID(shop), ""))
	p.WaitText("Last operation")
}

// commit pushes the spec with its documents and further files, and returns the commit's short id.
func (w *world) commit(more map[string]string) string {
	w.T.Helper()
	files := w.filesOf(w.spec)
	maps.Copy(files, more)
	id, err := w.git.Push(w.T.Context(), files)
	w.must(err)
	return gitops.GitCommit{ID: id}.Short()
}

// filesOf returns a spec and its manifests as files of the repository.
func (w *world) filesOf(c cluster.Cluster) map[string]string {
	w.T.Helper()
	files := map[string]string{}
	c.Spec.Manifests = slices.Clone(c.Spec.Manifests) // those of the world keep their paths
	for _, s := range c.Sources() {
		if s.Source.File != "" {
			body, err := os.ReadFile(s.Source.File)
			w.must(err)
			s.Source.File = "../shared/" + filepath.Base(s.Source.File)
			files[strings.TrimPrefix(s.Source.File, "../")] = string(body)
		}
	}
	body, err := json.MarshalIndent(c, "", "  ")
	w.must(err)
	files["clusters/"+c.Metadata.Name+".yaml"] = string(body)
	return files
}

func (w *world) groups() (names []string) {
	for _, g := range w.Groups(shop) {
		names = append(names, g.Group)
	}
	slices.Sort(names)
	return names
}

// untilApplied waits until the source has applied a commit.
func (w *world) untilApplied(commit string) {
	w.T.Helper()
	w.Until("the source has applied "+commit, func() bool {
		var shown struct{ Status gitops.SourceStatus }
		w.must(json.Unmarshal([]byte(w.Ichor(e2e.OK, nil, "source", "show", "fleet", "-o", "json").Stdout), &shown))
		all := shown.Status.Clusters
		return slices.ContainsFunc(all, func(c gitops.FollowedCluster) bool { return strings.HasPrefix(c.Commit, commit) }) &&
			!slices.ContainsFunc(all, func(c gitops.FollowedCluster) bool { return c.State != gitops.FollowApplied })
	})
}

// adopt commits the spec, and lets a source follow it.
func (w *world) adopt() {
	allowed := []string{w.spec.Spec.Cloud.Credentials}
	for _, s := range w.spec.Spec.Secrets {
		allowed = append(allowed, s.From)
	}
	added := w.commit(nil)
	w.Ichor(e2e.OK, nil, "source", "add", "fleet", "--repository", w.git.URL, "--folder", "clusters", "--every", "3s", "--adopt", shop,
		"--allow", strings.Join(allowed, ","))
	w.untilApplied(added)
}

// commitWhileReading lets a source adopt the cluster. A commit removes one group, and the next one another, while an admin reads the first.
func (w *world) commitWhileReading() {
	for _, name := range []string{"batch", "cache"} {
		g := w.spec.Spec.NodeGroups[0]
		g.Name, g.Count = name, new(0)
		w.spec.Spec.NodeGroups = append(w.spec.Spec.NodeGroups, g)
	}
	w.adopt()
	before := w.groups()

	e2e.RemoveGroup(&w.spec.Spec, "batch")
	w.commit(nil)
	p := w.visit(admin, shopPage)
	p.ClickText("Review deletions")
	w.want("the deletions", p.Text("#removes"), "batch")
	p.Type("#change [name=confirm]", shop)

	e2e.RemoveGroup(&w.spec.Spec, "cache")
	w.spec.Spec.NodeGroups[0].Max++
	second := w.commit(nil)
	p.Wait("#change .changed")
	p.AllowFailedLoads("status of 409")
	w.want("the answer", w.submit(p, "#change"), "Not done.", second)
	w.want("the new deletions", p.Text("#removes"), "batch", "cache")
	w.picture(p, "change")
	if now := w.groups(); !slices.Equal(now, before) {
		w.T.Fatalf("the groups are %v, want still %v", now, before)
	}

	p.Type("#change [name=confirm]", shop)
	w.want("the second answer", w.submit(p, "#change"), "Done.")
	w.untilApplied(second)
}

// approveWave adds a second cluster, since a change of only one does not wait for its wave.
func (w *world) approveWave() {
	lab := e2e.Copied(w.spec)
	lab.Metadata = cluster.Metadata{Name: "lab"}
	lab.Spec.NodeGroups[0].Min, lab.Spec.NodeGroups[0].Count = 0, new(0)
	files := w.filesOf(lab)
	files["waves.yaml"] = "{apiVersion: ichor.dev/v1alpha1, kind: Waves, waves: [{name: prod, soak: 0s, approve: true}]}"
	w.untilApplied(w.commit(files))
	w.Ichor(e2e.OK, nil, "source", "add", "fleet", "--waves", "waves.yaml")
	w.spec.Spec.NodeGroups[0].Max++
	lab.Spec.NodeGroups[0].Max++
	commit := w.commit(w.filesOf(lab))
	p := w.visit(admin, "/sources/fleet")
	p.Wait("[href$='/waves/prod']")
	w.picture(p, "source-waiting")
	p.ClickText("Review wave")
	p.WaitText("nodeGroups")
	w.picture(p, "wave")
	w.want("the answer", w.submit(p, "main"), "Done.")
	w.untilApplied(commit)
}
