package upgrades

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// upgradeStory is a life in which RollingUpgrade is started as any client of Temporal would.
type upgradeStory struct {
	*lives.Life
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
	f := lives.File{Planes: controlPlanes, Max: 4, Talos: 1}
	return strings.NewReplacer(lives.KubernetesVersions[0], kubernetes, "  updates:\n    singleControlPlane: true\n", "").Replace(f.String())
}

// tellOfUpgrades creates a cluster, takes steps on it, and deletes it.
func tellOfUpgrades(t *testing.T, spec string, steps ...func(*upgradeStory)) {
	synctest.Test(t, func(t *testing.T) {
		u := &upgradeStory{Life: lives.NewLife(t, nil), spec: spec}
		defer u.LogStory()
		u.command(spec, 0, "provision -f -")
		for _, step := range steps {
			u.look()
			step(u)
		}
		u.Delete()
	})
}

// look notes the machines and their boots.
func (u *upgradeStory) look() {
	u.plane, u.first, u.second = u.Names(lives.Planes)[0], u.Names(lives.Workers)[0], u.Names(lives.Workers)[1]
	u.boots = map[string]int{}
	for _, m := range u.World.Machines() {
		u.boots[m.Name] = m.Boots
	}
}

// command runs ichor with an input, checks its exit code and its output, and returns that.
func (u *upgradeStory) command(input string, code int, line string, texts ...string) string {
	u.T.Helper()
	u.Say("  ichor %s", line)
	a := u.RunWith(input, strings.Fields(line)...)
	if a.Code != code {
		u.T.Fatalf("ichor %s exits with %d, want %d:\n%s%s", line, a.Code, code, a.Out, a.ErrOut)
	}
	u.wantTexts(a.Out+a.ErrOut, texts...)
	return a.Out + a.ErrOut
}

func (u *upgradeStory) wantTexts(got string, texts ...string) {
	u.T.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			u.T.Fatalf("%q is not in: %s", text, got)
		}
	}
}

func (u *upgradeStory) start(in api.UpgradeInput) {
	u.T.Helper()
	u.Say("An upgrade is started.")
	in.Cluster = lives.Demo
	var err error
	u.current, err = u.Client.ExecuteWorkflow(u.T.Context(), client.StartWorkflowOptions{
		ID: cluster.LifecycleID(lives.Demo), TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true,
	}, api.TypeRollingUpgrade, in)
	u.Must(err)
}

func (u *upgradeStory) result() (out api.UpgradeResult, err error) {
	u.T.Helper()
	u.Await("the upgrade ends", u.Idle)
	err = u.current.Get(u.T.Context(), &out)
	return out, err
}

func (u *upgradeStory) done() api.UpgradeResult {
	u.T.Helper()
	out, err := u.result()
	u.Must(err)
	return out
}

// refused starts an upgrade that has to end as unsafe, for these reasons.
func (u *upgradeStory) refused(in api.UpgradeInput, texts ...string) {
	u.T.Helper()
	u.start(in)
	_, err := u.result()
	refusal, ok := errors.AsType[*temporal.ApplicationError](err)
	if !ok || refusal.Type() != "Unsafe" {
		u.T.Fatalf("the upgrade ends with %v", err)
	}
	u.wantTexts(refusal.Message(), append(texts, "nothing was changed")...)
}

func (u *upgradeStory) query(id, name string, out any) {
	u.T.Helper()
	v, err := u.Client.QueryWorkflow(u.T.Context(), id, "", name)
	u.Must(err)
	u.Must(v.Get(out))
}

func (u *upgradeStory) status() (s api.UpgradeStatus) {
	u.query(cluster.LifecycleID(lives.Demo), api.QueryUpgrade, &s)
	return s
}

// until waits for a state of the upgrade, which must not end before.
func (u *upgradeStory) until(what string, is func(api.UpgradeStatus) bool) (s api.UpgradeStatus) {
	u.T.Helper()
	u.Await(what, func() bool {
		if u.Idle() {
			u.T.Fatalf("the upgrade has ended before %s: %s", what, u.Failure(u.Latest()))
		}
		s = u.status()
		return is(s)
	})
	return s
}

// asked waits until the upgrade needs an approval, and returns for what.
func (u *upgradeStory) asked(texts ...string) string {
	u.T.Helper()
	s := u.until("it asks", func(s api.UpgradeStatus) bool { return s.PendingApproval != "" })
	u.wantTexts(s.PendingApproval, texts...)
	return s.PendingApproval
}

func (u *upgradeStory) blocked(texts ...string) api.UpgradeStatus {
	u.T.Helper()
	s := u.until("it is blocked", func(s api.UpgradeStatus) bool { return s.Blocked != "" })
	u.wantTexts(s.Blocked, texts...)
	return s
}

// approveUntil approves each step until the upgrade asks for a wanted one.
func (u *upgradeStory) approveUntil(wanted func(api.UpgradeStatus) bool) {
	u.T.Helper()
	for u.asked(); !wanted(u.status()); u.asked() {
		u.Ichor("approve", lives.Demo)
	}
}

// approveAll approves each step until the upgrade has succeeded.
func (u *upgradeStory) approveAll() {
	u.T.Helper()
	u.Await("all is approved", func() bool {
		if u.Busy() && u.status().PendingApproval != "" {
			u.Ichor("approve", lives.Demo)
		}
		return u.Idle()
	})
	u.done()
}

// happened reports whether Ichor has done one of these things to a machine, since an event.
func (u *upgradeStory) happened(since int, machine string, kinds ...world.Kind) bool {
	return slices.ContainsFunc(u.World.Events()[since:], func(e world.Event) bool { return e.Machine == machine && slices.Contains(kinds, e.Kind) })
}

// wantBoots wants that each machine has booted as often in this step as it is named.
func (u *upgradeStory) wantBoots(names ...string) {
	u.T.Helper()
	want := map[string]int{}
	for _, name := range names {
		want[name]++
	}
	for _, m := range u.World.Machines() {
		if got := m.Boots - u.boots[m.Name]; got != want[m.Name] {
			u.T.Fatalf("%s has booted %d times, want %d", m.Name, got, want[m.Name])
		}
	}
}

// wantReleased wants that all nodes are ready, and that none is cordoned, held or leased.
func (u *upgradeStory) wantReleased() {
	u.T.Helper()
	for _, m := range u.World.Machines() {
		if !m.Ready || m.Cordoned || m.Holder != "" {
			u.T.Fatalf("%s is ready: %t, cordoned: %t, held by %q", m.Name, m.Ready, m.Cordoned, m.Holder)
		}
	}
	var status struct{ Groups []api.GroupStatus }
	u.Must(json.Unmarshal([]byte(u.Run("status", lives.Demo, "-o", "json").Out), &status))
	if len(status.Groups) != 2 {
		u.T.Fatalf("the status has the groups %+v", status.Groups)
	}
	for _, m := range slices.Concat(status.Groups[0].Members, status.Groups[1].Members) {
		if m.Lease != nil {
			u.T.Fatalf("%s is leased to %s", m.Name, m.Lease.Holder)
		}
	}
}

func (u *upgradeStory) wantVersions(talos, kubernetes string) {
	u.T.Helper()
	for _, m := range u.World.Machines() {
		if m.Talos != talos || m.Kubelet != kubernetes {
			u.T.Fatalf("%s has Talos %s and kubelet %s, want %s and %s", m.Name, m.Talos, m.Kubelet, talos, kubernetes)
		}
	}
	u.wantReleased()
}
