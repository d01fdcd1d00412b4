//go:build systems

package console

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The people of TestConsoleSituationsOfATeam have neither Temporal nor the store.
func TestConsoleSituationsOfATeam(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"a patch", w.readAndApprovePatch},
		{"a node is not Ready", w.findWhyNotReady},
		{"a backup fails", w.findWhyBackupFails},
		{"a restore", w.restoreAndUnprotect},
	} {
		stack.Step(t, step.name, func(t *testing.T) {
			w.On(t)
			step.run()
		})
	}
}

func (w *world) readAndApprovePatch() {
	w.spec.Spec.Updates = &cluster.UpgradeStrategy{SingleControlPlane: true, Stable: e2e.Briefly, Approve: "stage"}
	w.adopt()
	w.spec.Spec.NodeGroups[0].Patches = []cluster.Source{{Inline: `machine: {sysctls: {vm.swappiness: "17"}, registries: {config: {r.example.com: ` +
		`{auth: {username: shop, password: never-on-a-page}}}}}`}}
	commit := w.commit(nil)
	p := w.visit(operator, shopPage)
	p.Wait(button("approve"))
	p.Click("#see-change")
	p.Wait("#left " + button("approve"))
	w.want("the diff", p.Text(".document"), "vm.swappiness", "17", "password", "(not shown)")
	p.WaitUntil(`!document.body.innerHTML.includes("never-on-a-page") && document.getElementById("open-commit").href.includes("/commit/` + commit + `")`)
	w.picture(p, "change-diff")
	w.want("the answer", w.press(p, "approve", ""), "Done.")
	w.untilApplied(commit)
	p.Open(w.url + shopPage)
	p.Click("#see-operations")
	p.WaitText("source:fleet")
	p.ClickText("Steps and result")
	p.Wait(".timeline")
	w.picture(p, "operations")
}

func (w *world) findWhyNotReady() {
	node := w.NodesOf(shop, "general")[0]
	machine := w.MachinesOf(shop)[node]
	w.Ichor(e2e.OK, nil, "backup", shop)
	w.must(w.Break(w.T.Context(), machine, map[string]any{"kubeletHangs": true}))
	p := w.visit(operator, shopPage)
	p.Click("#node-" + node + " a")
	p.WaitText("Kubelet stopped posting node status")
	w.want("the node", p.Text("main"), e2e.OldTalos, "/var")
	p.Click("#service-kubelet a")
	p.Wait("#log-lines")
	w.picture(p, "node")

	w.login(w.browser.NewPage(w.T), operator)
	w.types(true, []string{"NodeStatusUnknown", "kubelet"}, "ichor", "logs", shop, node)
	w.types(false, []string{"lacks the role"}, "ichor", "logs", shop, node, "machined")
	w.types(true, []string{"with 2 nodes"}, "ichor", "support", shop, "--out", filepath.Join(w.home, "support.zip"))
	w.must(w.Break(w.T.Context(), machine, map[string]any{}))
	p.Wait("#health .ok")
}

func (w *world) findWhyBackupFails() {
	p := w.visit(operator, shopPage)
	w.ByHand(shop, w.NodesOf(shop, cluster.ControlPlaneGroup)[0], stack.Delete)
	w.want("the answer", w.press(p, "backup", ""), "Requested.")
	p.Wait("#backups .bad")
	w.want("the backups", p.Text("#backups"), "Failed", "control plane")
	p.WaitText("for ichor restore, ask someone with the role admin")
	w.picture(p, "backup-failed")
}

func (w *world) restoreAndUnprotect() {
	survivor := w.NodesOf(shop, "general")[0]
	w.login(w.browser.NewPage(w.T), admin)
	if log := w.types(true, nil, "ichor", "logs", shop, survivor, "machined", "--tail", "2"); strings.Count(log, "\n") != 2 {
		w.T.Errorf("the last two lines of a log are %q", log)
	}
	w.types(true, []string{"is restored", "ichor unprotect " + shop}, "ichor", "restore", shop, "--snapshot", "latest", "--yes")
	w.types(true, []string{"No longer protected: " + survivor}, "ichor", "unprotect", shop)
	rec, _, err := w.Store().Record(w.T.Context(), shop)
	if w.must(err); len(rec.Survivors.Nodes) > 0 {
		w.T.Errorf("the record protects %v", rec.Survivors.Nodes)
	}
	w.WantNodes(shop, 2)
}
