package lives

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// upgradeStory is a life in which RollingUpgrade is started as any client of Temporal would.
type upgradeStory struct {
	*life
	// spec is the one with which the cluster was created.
	spec string
	// plane and first and second, the worker nodes, are names when a step begins. boots are those of each machine until then.
	plane, first, second string
	boots                map[string]int
	// current is the latest upgrade.
	current client.WorkflowRun
}

// upgradeSpec has two worker nodes, and room for two more. It leaves the permission for a single control plane to each upgrade.
func upgradeSpec(controlPlanes int, kubernetes string) string {
	f := file{planes: controlPlanes, max: 4, talos: 1}
	return strings.NewReplacer(kubernetesVersions[0], kubernetes, "  updates:\n    singleControlPlane: true\n", "").Replace(f.String())
}

// tellOfUpgrades creates a cluster, takes steps on it, and deletes it.
func tellOfUpgrades(t *testing.T, spec string, steps ...func(*upgradeStory)) {
	synctest.Test(t, func(t *testing.T) {
		u := &upgradeStory{life: newLife(t, nil), spec: spec}
		defer func() {
			if t.Failed() {
				t.Log(u.story())
			}
		}()
		u.command(spec, 0, "provision -f -")
		for _, step := range steps {
			u.look()
			step(u)
		}
		u.delete()
	})
}

// look notes the machines and their boots.
func (u *upgradeStory) look() {
	u.plane, u.first, u.second = u.names(planes)[0], u.names(workers)[0], u.names(workers)[1]
	u.boots = map[string]int{}
	for _, m := range u.world.Machines() {
		u.boots[m.Name] = m.Boots
	}
}

// command runs ichor with an input, checks its exit code and its output, and returns that.
func (u *upgradeStory) command(input string, code int, line string, texts ...string) string {
	u.t.Helper()
	u.say("  ichor %s", line)
	a := u.runWith(input, strings.Fields(line)...)
	if a.code != code {
		u.t.Fatalf("ichor %s exits with %d, want %d:\n%s%s", line, a.code, code, a.out, a.errOut)
	}
	u.wantTexts(a.out+a.errOut, texts...)
	return a.out + a.errOut
}

func (u *upgradeStory) wantTexts(got string, texts ...string) {
	u.t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			u.t.Fatalf("%q is not in: %s", text, got)
		}
	}
}

// upgradeTo is an upgrade after which nodes have one extension, so that each needs another image.
func upgradeTo(extension string) api.UpgradeInput {
	in := api.UpgradeInput{Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true}}
	in.Extensions = []string{"siderolabs/" + extension}
	return in
}

func (u *upgradeStory) start(in api.UpgradeInput) {
	u.t.Helper()
	u.say("An upgrade is started.")
	in.Cluster = demo
	var err error
	u.current, err = u.client.ExecuteWorkflow(u.t.Context(), client.StartWorkflowOptions{
		ID: cluster.LifecycleID(demo), TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true,
	}, api.TypeRollingUpgrade, in)
	u.must(err)
}

func (u *upgradeStory) result() (out api.UpgradeResult, err error) {
	u.t.Helper()
	u.await("the upgrade ends", u.idle)
	err = u.current.Get(u.t.Context(), &out)
	return out, err
}

func (u *upgradeStory) done() api.UpgradeResult {
	u.t.Helper()
	out, err := u.result()
	u.must(err)
	return out
}

// refused starts an upgrade that has to end as unsafe, for these reasons.
func (u *upgradeStory) refused(in api.UpgradeInput, texts ...string) {
	u.t.Helper()
	u.start(in)
	_, err := u.result()
	refusal, ok := errors.AsType[*temporal.ApplicationError](err)
	if !ok || refusal.Type() != "Unsafe" {
		u.t.Fatalf("the upgrade ends with %v", err)
	}
	u.wantTexts(refusal.Message(), append(texts, "nothing was changed")...)
}

func (u *upgradeStory) query(id, name string, out any) {
	u.t.Helper()
	v, err := u.client.QueryWorkflow(u.t.Context(), id, "", name)
	u.must(err)
	u.must(v.Get(out))
}

func (u *upgradeStory) status() (s api.UpgradeStatus) {
	u.query(cluster.LifecycleID(demo), api.QueryUpgrade, &s)
	return s
}

// until waits for a state of the upgrade, which must not end before.
func (u *upgradeStory) until(what string, is func(api.UpgradeStatus) bool) (s api.UpgradeStatus) {
	u.t.Helper()
	u.await(what, func() bool {
		if u.idle() {
			u.t.Fatalf("the upgrade has ended before %s: %s", what, u.failure(u.latest()))
		}
		s = u.status()
		return is(s)
	})
	return s
}

// asked waits until the upgrade needs an approval, and returns for what.
func (u *upgradeStory) asked(texts ...string) string {
	u.t.Helper()
	s := u.until("it asks", func(s api.UpgradeStatus) bool { return s.Asks != "" })
	u.wantTexts(s.Asks, texts...)
	return s.Asks
}

func (u *upgradeStory) blocked(texts ...string) api.UpgradeStatus {
	u.t.Helper()
	s := u.until("it is blocked", func(s api.UpgradeStatus) bool { return s.Blocked != "" })
	u.wantTexts(s.Blocked, texts...)
	return s
}

// approveUntil approves each step until the upgrade asks for a wanted one.
func (u *upgradeStory) approveUntil(wanted func(api.UpgradeStatus) bool) {
	u.t.Helper()
	for u.asked(); !wanted(u.status()); u.asked() {
		u.ichor("approve", demo)
	}
}

// approveAll approves each step until the upgrade has succeeded.
func (u *upgradeStory) approveAll() {
	u.t.Helper()
	u.await("all is approved", func() bool {
		if u.busy() && u.status().Asks != "" {
			u.ichor("approve", demo)
		}
		return u.idle()
	})
	u.done()
}

// happened reports whether Ichor has done one of these things to a machine, since an event.
func (u *upgradeStory) happened(since int, machine string, kinds ...world.Kind) bool {
	return slices.ContainsFunc(u.world.Events()[since:], func(e world.Event) bool { return e.Machine == machine && slices.Contains(kinds, e.Kind) })
}

// wantBoots wants that each machine has booted as often in this step as it is named.
func (u *upgradeStory) wantBoots(names ...string) {
	u.t.Helper()
	want := map[string]int{}
	for _, name := range names {
		want[name]++
	}
	for _, m := range u.world.Machines() {
		if got := m.Boots - u.boots[m.Name]; got != want[m.Name] {
			u.t.Fatalf("%s has booted %d times, want %d", m.Name, got, want[m.Name])
		}
	}
}

// wantReleased wants that all nodes are ready, and that none is cordoned, held or leased.
func (u *upgradeStory) wantReleased() {
	u.t.Helper()
	for _, m := range u.world.Machines() {
		if !m.Ready || m.Cordoned || m.Holder != "" {
			u.t.Fatalf("%s is ready: %t, cordoned: %t, held by %q", m.Name, m.Ready, m.Cordoned, m.Holder)
		}
	}
	var status struct{ Groups []api.GroupStatus }
	u.must(json.Unmarshal([]byte(u.run("status", demo, "-o", "json").out), &status))
	if len(status.Groups) != 2 {
		u.t.Fatalf("the status has the groups %+v", status.Groups)
	}
	for _, m := range slices.Concat(status.Groups[0].Members, status.Groups[1].Members) {
		if m.Lease != nil {
			u.t.Fatalf("%s is leased to %s", m.Name, m.Lease.Holder)
		}
	}
}

func (u *upgradeStory) wantVersions(talos, kubernetes string) {
	u.t.Helper()
	for _, m := range u.world.Machines() {
		if m.Talos != talos || m.Kubelet != kubernetes {
			u.t.Fatalf("%s has Talos %s and kubelet %s, want %s and %s", m.Name, m.Talos, m.Kubelet, talos, kubernetes)
		}
	}
	u.wantReleased()
}
