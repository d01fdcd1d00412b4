// Package operations tests the workflows that change a cluster, activity by activity: the order of their steps, and a request, a
// cancellation or a failure at each. They run on package rig.
package operations

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func TestMain(m *testing.M) { lives.Main(m) }

const (
	planes  = cluster.ControlPlaneGroup
	workers = "worker"

	// The versions of rig.Spec, and later ones.
	talos, newerTalos, newestTalos = "v1.13.5", "v1.13.9", "v1.14.1"
	kubernetes, newerKubernetes    = "v1.35.2", "v1.36.3"
	larger                         = "flex-8-4"
)

type strategy = cluster.UpgradeStrategy

// operator starts one operation after the other on a cluster.
type operator struct {
	*rig.Rig
	// spec is that of the next apply.
	spec *cluster.Spec
	file cluster.Cluster
	// plane is the first control plane, and nodes are the worker nodes in the order of a rollout, at the last mark.
	plane string
	nodes []string
	// calls and events are how many there were then.
	calls, events int
	hooked        []string

	run    client.WorkflowRun
	result json.RawMessage
}

// on creates a cluster whose nodes are not repaired, and whose only control plane may be down. The test must leave no node held.
func on(t *testing.T, controlPlanes, nodes int, test func(*operator), edits ...func(*cluster.Spec)) {
	t.Helper()
	rig.Test(t, func(r *rig.Rig) {
		o := newOperator(r, controlPlanes, nodes)
		for _, edit := range edits {
			edit(o.spec)
		}
		o.apply(api.ApplyInput{})
		o.ends("is ready")
		o.mark()
		test(o)
		o.wantReleased()
	})
}

func newOperator(r *rig.Rig, controlPlanes, nodes int) *operator {
	text := rig.Spec(controlPlanes, fmt.Sprint("min: 0, max: 8, repair: never, count: ", nodes), "updates: {singleControlPlane: true, drainTimeout: 1m}")
	file, _, err := decode.Cluster([]byte(text))
	r.Must(err)
	o := &operator{Rig: r, file: file}
	o.spec, o.Files = &o.file.Spec, chartFiles
	return o
}

// mark removes all hooks, and forgets what has happened.
func (o *operator) mark() {
	o.heal()
	o.calls, o.events, o.plane, o.nodes = len(o.Calls()), len(o.World.Events()), o.names(planes)[0], o.names(workers)
}

func (o *operator) names(group string) (out []string) {
	for _, m := range o.Machines(group) {
		out = append(out, m.Name)
	}
	slices.Sort(out)
	return out
}

func (o *operator) machine(name string) world.Machine {
	all := o.World.Machines()
	if i := slices.IndexFunc(all, func(m world.Machine) bool { return m.Name == name }); i >= 0 {
		return all[i]
	}
	return world.Machine{}
}

var chartFiles = fstest.MapFS{"shop.tgz": chartFile("shop"), "web.tgz": chartFile("web")}

func chartFile(name string) *fstest.MapFile {
	return &fstest.MapFile{Data: charts.New(name, "1.0.0", map[string]string{
		"templates/settings.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: " + name + "}, data: {edition: '{{ .Values.edition }}'}}",
	}).Archive}
}

func (o *operator) published() cluster.Cluster {
	o.T.Helper()
	text, err := json.Marshal(o.file)
	o.Must(err)
	return o.Publish(string(text))
}

func (o *operator) start(kind string, in any) {
	o.T.Helper()
	o.run = o.Start(rig.Lock, kind, in)
}

func (o *operator) apply(in api.ApplyInput) {
	o.T.Helper()
	in.Cluster = o.published()
	o.start(api.TypeApplyCluster, in)
}

// applied applies the spec, which has to succeed.
func (o *operator) applied(texts ...string) api.ApplyResult {
	o.T.Helper()
	o.apply(api.ApplyInput{})
	return o.met(texts...)
}

// upgrade starts one without a file. Empty versions stay.
func (o *operator) upgrade(talos, kubernetes string, s strategy) {
	o.T.Helper()
	change := wire.UpgradeChange{TalosVersion: talos, KubernetesVersion: kubernetes}
	o.start(api.TypeRollingUpgrade, api.UpgradeInput{Cluster: "demo", UpgradeChange: change, Strategy: s})
}

// outcome waits for the end of the operation. It is "done: ", "canceled: " or the kind of the failure, with the message.
func (o *operator) outcome() string {
	o.T.Helper()
	o.result = nil
	err := o.Wait(o.run, &o.result)
	if err == nil {
		return "done: " + result[struct{ Message string }](o).Message
	}
	if canceled, ok := errors.AsType[*temporal.CanceledError](err); ok {
		var report string
		if canceled.HasDetails() {
			o.Must(canceled.Details(&report))
		}
		return "canceled: " + report
	}
	return fmt.Sprintf("%s: %s", runbook.KindOf(err), runbook.MessageOf(err))
}

func result[T any](o *operator) (out T) {
	o.T.Helper()
	o.Must(json.Unmarshal(o.result, &out))
	return out
}

// ends wants an outcome with some texts.
func (o *operator) ends(texts ...string) string {
	o.T.Helper()
	return o.wantTexts(o.outcome(), texts...)
}

// met wants an apply that finds the cluster as its spec says.
func (o *operator) met(texts ...string) api.ApplyResult {
	o.T.Helper()
	said := o.ends(append(texts, "done: ")...)
	out := result[api.ApplyResult](o)
	o.want(out.IsMet(), "%s", said)
	return out
}

func (o *operator) cancel() {
	o.Must(o.Client.CancelWorkflow(o.T.Context(), rig.Lock, ""))
	synctest.Wait()
}

func (o *operator) cancelled(texts ...string) {
	o.T.Helper()
	o.cancel()
	o.ends(append(texts, "canceled: ")...)
}

func (o *operator) terminate(id string) {
	o.Must(o.Client.TerminateWorkflow(o.T.Context(), id, "", "by a person"))
}

// status has only Blocked for an operation that is no change.
func (o *operator) status() (s api.UpgradeStatus) {
	if v, err := o.Client.QueryWorkflow(o.T.Context(), rig.Lock, "", api.QueryUpgrade); err == nil {
		o.Must(v.Get(&s))
	} else {
		s.Blocked = o.Progress().Blocked
	}
	return s
}

// until waits for something before which the operation must not end.
func (o *operator) until(what string, done func() bool) {
	o.T.Helper()
	o.Await(what, func() bool {
		o.T.Helper()
		if !o.Runs(rig.Lock) {
			o.T.Fatalf("it ends before %s, as %s", what, o.outcome())
		}
		return done()
	})
}

func (o *operator) blocked(texts ...string) {
	o.T.Helper()
	o.until("it is blocked", func() bool { return o.status().Blocked != "" })
	o.wantTexts(o.status().Blocked, texts...)
}

func (o *operator) asked(step string) {
	o.T.Helper()
	o.until("it asks", func() bool { return o.status().PendingApproval != "" })
	o.wantTexts(o.status().PendingApproval, step)
}

func (o *operator) awaitsWindow() {
	o.T.Helper()
	o.until("it waits for the window", func() bool { return o.status().Waits == "waits for the maintenance window" })
}

// request sends an update to a change, whose answer or refusal must have a text.
func (o *operator) request(name, node, text string) {
	o.T.Helper()
	answer, err := rig.Update[api.UpgradeAnswer](o.Rig, rig.Lock, name, api.UpgradeRequest{Node: node})
	o.wantTexts(answer.Message+runbook.MessageOf(err), text)
}

func (o *operator) approve(step string) {
	o.T.Helper()
	o.asked(step)
	o.request(api.SignalApprove, "", "approved: ")
}

func (o *operator) skip(node string) {
	o.T.Helper()
	o.request(api.SignalSkipNode, node, node+" is skipped")
}

func (o *operator) resume() { o.Signal(rig.Lock, api.SignalResume, nil) }

func (o *operator) group(name string) api.GroupStatus {
	o.T.Helper()
	return rig.Query[api.GroupStatus](o.Rig, cluster.GroupID("demo", name), api.QueryGroup)
}

// scale returns when the worker nodes are so many, and ready.
func (o *operator) scale(to int) {
	o.T.Helper()
	o.Signal(rig.Workers, api.SignalSetTarget, api.ScaleRequest{RequestID: time.Now().String(), Target: &to})
	o.settles(to)
}

func (o *operator) settles(size int) {
	o.T.Helper()
	o.Await("the worker nodes are ready", func() bool {
		all := o.group(workers).Members
		return len(all) == size && len(o.Machines(workers)) == size && !slices.ContainsFunc(all, func(m api.GroupMember) bool { return !m.Ready() || m.Surge })
	})
}

// Patches that take effect at once, that need a reboot, and that keep a node from being ready.
const (
	sysctl = `machine: {sysctls: {vm.swappiness: "17"}}`
	env    = "machine: {env: {EDITION: first}}"
	broken = "machine: {kubelet: {extraArgs: {cgroup-root: /" + world.Broken + "}}}"
)

func patches(texts ...string) (out []cluster.Source) {
	for _, text := range texts {
		out = append(out, cluster.Source{Inline: text})
	}
	return out
}

// manifests have one ConfigMap each, with the same name.
func manifests(edition string, names ...string) (out []cluster.Manifest) {
	for _, name := range names {
		text := fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, namespace: default}, data: {edition: %s}}", name, edition)
		out = append(out, cluster.Manifest{Name: name, Source: cluster.Source{Inline: text}})
	}
	return out
}

func withManifest(s *cluster.Spec) { s.Manifests = manifests("first", "old") }

// edition is that of the ConfigMap of a manifest; empty if there is none.
func (o *operator) edition(name string) string {
	return o.World.Objects("demo")["ConfigMap default/"+name]["data.edition"]
}

func addon(name, edition string) cluster.Addon {
	return cluster.Addon{Name: name, Namespace: name, Chart: cluster.Chart{File: "shop.tgz"}, Values: patches("edition: " + edition)}
}

func group(name string, size int) cluster.NodeGroup {
	return cluster.NodeGroup{Name: name, Flavor: "flex-4-2", Min: size, Max: size, Repair: "never"}
}

var shopGate = []upgradeplan.Gate{{Name: "shop", Resource: "v1/configmaps", Namespace: "default", ObjectName: "shop", Expression: "true"}}

func windowIn(d, length time.Duration) []upgradeplan.Window {
	return []upgradeplan.Window{{Start: time.Now().Add(d).UTC().Format("15:04"), Length: cluster.Duration(length)}}
}
