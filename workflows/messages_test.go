package workflows_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/workflows"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// hidden is a value in every bad message. No refusal may show it.
const hidden = "s3cret"

// message is a JSON object that is understood, and one of its fields.
type message struct{ good, field string }

// plus adds fields to a JSON object, or replaces them.
func plus(object string, more map[string]any) string {
	fields := map[string]any{}
	if err := json.Unmarshal([]byte(object), &fields); err != nil {
		panic(err)
	}
	maps.Copy(fields, more)
	return jsonText(fields)
}

func jsonText(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(b)
}

// spoiled returns bad forms of the message, by a word that their cause must have.
func (m message) spoiled() map[string]string {
	bad := map[string]string{"dryRun": plus(m.good, map[string]any{"dryRun": hidden}), "": jsonText([]string{hidden})}
	copied := jsonText(api.OwnMessage{Message: json.RawMessage(m.good)}) // from a history
	bad["dryCopy"] = plus(copied, map[string]any{"dryCopy": hidden})
	if m.field != "" {
		bad[m.field] = plus(m.good, map[string]any{m.field: [][]string{{hidden}}})
	}
	return bad
}

var demoRef = cluster.Ref{Name: "demo", UID: "u1"}

func demoSpec() cluster.Cluster {
	two := 2
	return cluster.Cluster{
		APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: "demo"},
		Spec: cluster.Spec{
			Cloud: cluster.Cloud{Provider: "fake", Zone: "z1", Credentials: "env:X"}, Talos: cluster.Talos{Version: "v1.13.5"},
			Kubernetes: cluster.Kubernetes{Version: "v1.36.3"}, ControlPlane: cluster.ControlPlane{Replicas: 3, Flavor: "flex-4-2"},
			NodeGroups: []cluster.NodeGroup{{Name: "worker", Flavor: "flex-4-2", Min: 1, Max: 5, Count: &two}},
			OnFailure:  cluster.OnFailureRollback,
		},
	}
}

func groupReceiver() receiver {
	in := api.GroupInput{
		Cluster: demoRef, Group: "worker", Role: cluster.RoleWorker, Cloud: cluster.Cloud{Provider: "fake"}, Flavor: "flex-4-2", Zone: "z", Max: 5,
		CloudContext: api.CloudContext{Account: "acct", Timing: wire.DefaultTiming()}, State: &api.GroupState{Seed: "seed", Settled: true},
	}
	other := in
	other.Max = 7
	ofCluster := jsonText(api.GroupMessage{Cluster: demoRef})
	both := map[string]message{
		api.SignalIncreaseSize: {`{"delta":1}`, "reason"}, api.SignalSetTarget: {`{"target":2}`, "target"},
		api.SignalDecreaseTargetSize: {`{"delta":1}`, "requestID"}, api.SignalDeleteNodes: {`{"nodes":["a"]}`, "force"},
		api.SignalPause: {`{"reason":"r"}`, "by"}, api.SignalResume: {`{"reason":"r"}`, "at"}, api.SignalCancelRequest: {`{"cancel":"a"}`, "by"},
		api.SignalConfigure: {jsonText(api.ConfigureRequest{Input: other}), "requestID"},
	}
	r := receiver{
		kind: api.TypeScaleNodeGroup, id: cluster.GroupID("demo", in.Group), input: jsonText(in), field: "target",
		signals: map[string]message{
			api.SignalEnd: {ofCluster, "reason"}, api.SignalAsk: {ofCluster, "cluster"}, api.SignalAttach: {ofCluster, "cluster"},
		},
		updates: map[string]message{
			api.UpdateLease: {`{"machine":"a","holder":"h"}`, "release"}, api.UpdateReplace: {`{"machine":"a"}`, "out"},
			api.UpdateJoin: {`{"key":"a"}`, "zone"}, api.UpdateLeave: {`{"machine":"a"}`, "out"},
		},
	}
	maps.Copy(r.signals, both)
	maps.Copy(r.updates, both)
	return r
}

// receivers has a row for each type of workflow, and for each way in which it runs.
func receivers() []receiver {
	union := func(a, b map[string]message) map[string]message {
		a = maps.Clone(a)
		maps.Copy(a, b)
		return a
	}
	resume := map[string]message{api.SignalResume: {`{"reason":"r"}`, "by"}}
	operation := union(resume, map[string]message{api.SignalReport: {`{"group":"w","members":[{"id":"a"}]}`, "full"}})
	withNodes := union(operation, map[string]message{api.SignalNode: {`{"machine":"a","parked":true}`, "note"}})
	control := union(resume, map[string]message{
		api.SignalPause: {`{"reason":"r"}`, "by"}, api.SignalApprove: {`{"node":"a"}`, "requestID"}, api.SignalSkipNode: {`{"node":"a"}`, "requestID"},
		api.SignalReplaceNode: {`{"node":"a"}`, "requestID"},
	})
	pause := map[string]message{api.SignalPause: control[api.SignalPause]}
	lock, spec, named, node := cluster.LifecycleID("demo"), jsonText(demoSpec()), `{"cluster":"demo"}`, `{"cluster":"demo","node":"a"}`
	ref := `{"cluster":` + jsonText(demoRef) + `}`
	standing := api.SendNoticesInput{Cluster: "demo", State: &api.SendNoticesState{Notices: plan.Notices{All: []plan.TrackedNotice{{Subject: "s"}}}}}
	return []receiver{
		groupReceiver(),
		{kind: api.TypeProvisionCluster, id: lock, input: spec, field: "kind", signals: operation},
		{kind: api.TypeApplyCluster, id: lock, input: spec, field: "prune", signals: operation, answers: map[string]any{"GetRecord": cluster.Record{}}},
		{
			kind: api.TypeApplyCluster, id: lock, input: spec, field: "prune", signals: union(withNodes, control), updates: control,
			answers: map[string]any{"GetRecord": cluster.Record{Ref: demoRef, Phase: cluster.PhaseReady}, "CompareCloud": nil},
		},
		{kind: api.TypeRollingUpgrade, id: lock, input: named, field: "planOnly", signals: union(withNodes, control), updates: control},
		{kind: api.TypeDeleteCluster, id: lock, input: `{"name":"demo"}`, field: "uid", signals: operation},
		{kind: api.TypeReleaseCluster, id: lock, input: `{"name":"demo"}`, field: "uid", signals: operation},
		{kind: api.TypeImportCluster, id: lock, input: `{"cluster":{"metadata":{"name":"demo"}},"uid":"u","key":"k"}`, field: "uid", signals: operation},
		{kind: api.TypeRecoverCluster, id: lock, input: `{"cluster":"demo","key":"k"}`, field: "key", signals: operation},
		{kind: api.TypeRollbackNode, id: lock, input: node, field: "node", signals: withNodes},
		{kind: api.TypeReplaceNode, id: lock, input: node, field: "node", signals: operation},
		{kind: api.TypeRestoreCluster, id: lock, input: `{"cluster":"demo","snapshot":{"key":"k"}}`, field: "snapshot", signals: operation},
		{kind: api.TypeRotateSecrets, id: lock, input: named, field: "oldTokens", signals: union(operation, pause), updates: pause},
		{kind: api.TypePlanCluster, id: "any", input: named, field: "prune", signals: operation},
		{
			kind: api.TypeUpgradeNode, id: cluster.NodeWorkID("demo", "a"), field: "work", signals: resume,
			input: `{"ref":{"name":"demo"},"target":{"node":{"name":"a"}}}`,
		},
		{kind: api.TypeHoldImage, id: cluster.ImageID("", "a", ""), input: `{"account":"a"}`, field: "release", signals: resume},
		{
			kind: api.TypeSendNotices, id: cluster.NoticesID("demo"), input: jsonText(standing), field: "test",
			signals: map[string]message{api.SignalNotices: {`{"subject":"s","at":"2000-01-01T00:00:01Z"}`, "deleted"}},
			answers: map[string]any{"FindReceivers": notify.FindReceiversResult{Receivers: []cluster.Receiver{{Kind: "webhook"}}}},
		},
		{kind: api.TypeRepairNodes, id: cluster.RepairID("demo"), input: ref, field: "timing"},
		{kind: api.TypeSweepOrphans, id: cluster.SweepID("demo"), input: ref, field: "settings"},
		{kind: api.TypeFollowSource, id: cluster.GitSourceID("s"), input: `{"source":"s"}`, field: "source"},
		{kind: api.TypeCheckAccount, id: "any", input: `{"name":"demo"}`, field: "spec"},
		{kind: api.TypeCheckDrift, id: "any", input: named, field: "cluster"},
		{kind: api.TypeSnapshotCluster, id: "any", input: named, field: "cluster"},
		{kind: api.TypeBackupCluster, id: "any", input: named, field: "cluster"},
		{kind: api.TypeMonitorNodes, id: api.MonitorID(api.TaskQueue), input: `{"heartbeat":1000000000}`, field: "read"},
		{kind: api.TypeExpireBackups, id: "any", input: `{}`},
	}
}

// workflowNames notes the registered types of workflows.
type workflowNames struct {
	worker.WorkflowRegistry
	worker.ActivityRegistry
	kinds []string
}

func (*workflowNames) RegisterActivity(any) {}

func (w *workflowNames) RegisterWorkflowWithOptions(_ any, o workflow.RegisterOptions) {
	w.kinds = append(w.kinds, o.Name)
}

// TestEveryMessageIsUnderstoodOrRefused takes every input, signal and update of every workflow. One without a row fails it.
func TestEveryMessageIsUnderstoodOrRefused(t *testing.T) {
	var all workflowNames
	workflows.Register(&all, runbook.Activities{})
	for _, kind := range all.kinds {
		if !slices.ContainsFunc(receivers(), func(r receiver) bool { return r.kind == kind }) {
			t.Errorf("%s has no row", kind)
		}
	}
	for _, r := range receivers() {
		t.Run(r.kind, func(t *testing.T) {
			own := r.signals
			r.signals = map[string]message{api.SignalWait: {`{"id":"a","saw":"b"}`, "what"}} // which every workflow takes
			maps.Copy(r.signals, own)
			quiet := r.run(t, payloadOf(r.input))
			if quiet.err != nil || len(quiet.Effects) == 0 {
				t.Fatalf("it does not begin: %v", quiet.err)
			}
			rows := [][]string{slices.Sorted(maps.Keys(r.signals)), slices.Sorted(maps.Keys(r.updates))}
			if diff := cmp.Diff(rows, [][]string{quiet.signals, quiet.updates}); diff != "" {
				t.Errorf("signals and updates (-rows +registered):\n%s", diff)
			}
			t.Run("input", r.checkInput)
			t.Run("unknown signal", func(t *testing.T) { r.checkUnknown(t, quiet) })
			for name, m := range r.signals {
				t.Run("signal "+name, func(t *testing.T) { r.checkMessage(t, quiet, name, m, signalled) })
			}
			for name, m := range r.updates {
				t.Run("update "+name, func(t *testing.T) { r.checkMessage(t, quiet, name, m, updated) })
			}
		})
	}
}

func wantSame(t *testing.T, what string, want, got outcome) {
	t.Helper()
	diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(outcome{}), cmpopts.EquateEmpty())
	if diff != "" || runbook.KindOf(got.err) != runbook.KindOf(want.err) {
		t.Errorf("%s: %v (-want +got):\n%s", what, got.err, diff)
	}
}

func (r receiver) checkInput(t *testing.T) {
	r.byHand = true
	inputs := map[string][]any{"several": append(payloadOf(r.input), hidden), "encoding": {[]byte(hidden)}}
	for word, text := range (message{r.input, r.field}).spoiled() {
		inputs[word] = payloadOf(text)
	}
	for word, input := range inputs {
		got := r.run(t, input)
		cause := runbook.MessageOf(got.err)
		if runbook.KindOf(got.err) != fault.Invalid || !strings.Contains(cause, word) || strings.Contains(cause, hidden) || len(got.Effects) > 0 {
			t.Errorf("%s: %q after %q", input, cause, got.Effects)
		}
	}
	wantSame(t, "no input", r.run(t, payloadOf("{}")), r.run(t, nil))
}

func (r receiver) checkUnknown(t *testing.T, quiet outcome) {
	got := r.run(t, payloadOf(r.input), signalled("Pause\x1b[2J\n", jsonText(hidden)))
	if len(got.Refused) != 1 || got.Refused[0].Signal != `Pause\x1b[2J\n` {
		t.Fatalf("refused: %q", got.Refused)
	}
	taken := []string{api.SignalWait} // it is not for people
	if _, list, ok := strings.Cut(got.Refused[0].Cause, "; it takes "); ok {
		taken = append(taken, strings.Split(list, ", ")...)
	}
	slices.Sort(taken)
	if !slices.Equal(taken, quiet.signals) {
		t.Errorf("it is registered with %q, and listens for %q", taken, quiet.signals)
	}
	got.Refused = nil
	wantSame(t, "after it", quiet, got)
}

// checkMessage requires that a bad message leaves its cause and nothing else, whatever follows it.
func (r receiver) checkMessage(t *testing.T, quiet outcome, name string, m message, send func(name, text string) delivery) {
	after := func(texts ...string) outcome {
		var all []delivery
		for _, text := range texts {
			all = append(all, send(name, text))
		}
		return r.run(t, payloadOf(r.input), all...)
	}
	good, empty := after(m.good), after("{}")
	wantSame(t, "no payload", empty, after(""))
	wantSame(t, "a field of a newer release", good, after(jsonText(api.OwnMessage{Message: json.RawMessage(plus(m.good, map[string]any{"newer": 1}))})))
	if text := fmt.Sprint(good.Refused, good.Answers); strings.Contains(text, "must be") || strings.Contains(text, "unknown field") {
		t.Errorf("%s is not understood: %s", m.good, text)
	}
	for word, bad := range m.spoiled() {
		for _, tc := range []struct {
			texts []string
			want  outcome
		}{{[]string{bad}, quiet}, {[]string{bad, m.good}, good}, {[]string{bad, "{}"}, empty}} {
			got, cause := after(tc.texts...), ""
			if commandsAsk := got.State[api.QueryProgress] != nil || got.State[api.QueryGroup] != nil; commandsAsk && got.shown != len(got.Refused) {
				t.Errorf("%s: commands would show %d of %q", tc.texts, got.shown, got.Refused)
			}
			switch {
			case len(got.Refused) > 0 && got.Refused[0].Signal == name:
				cause, got.Refused = got.Refused[0].Cause, got.Refused[1:]
			case len(got.Answers) > 0 && strings.HasPrefix(got.Answers[0], string(fault.Invalid)):
				cause, got.Answers = got.Answers[0], got.Answers[1:]
			}
			if cause == "" || !strings.Contains(cause, word) || strings.Contains(cause, hidden) {
				t.Errorf("%s: the cause is %q", tc.texts, cause)
			}
			wantSame(t, strings.Join(tc.texts, ", then "), tc.want, got)
		}
	}
}

func TestRefusalsAreBoundedAndCarriedOn(t *testing.T) {
	r := groupReceiver()
	long := strings.Repeat("x", 5000)
	var flood []delivery
	for i := range 50 {
		flood = append(flood, signalled(api.SignalPause, fmt.Sprintf(`{"requestID":"%d%s","%s":1}`, i, long, long)))
	}
	first := r.run(t, payloadOf(r.input), append(flood, signalled(long, ""), func(env *testsuite.TestWorkflowEnvironment, _ *outcome) {
		env.SetContinueAsNewSuggested(true)
	})...)
	if size := len(jsonText(first.Refused)); len(first.Refused) != 20 || size > 15_000 || !strings.HasPrefix(first.Refused[18].RequestID, "49x") {
		t.Fatalf("%d refusals in %d bytes", len(first.Refused), size)
	}
	next, ok := errors.AsType[*workflow.ContinueAsNewError](first.err)
	if !ok {
		t.Fatalf("it has not continued as new: %v", first.err)
	}
	r.prepare = func(env *testsuite.TestWorkflowEnvironment) { env.SetContinuedExecutionRunID("first") }
	if diff := cmp.Diff(first.Refused, r.run(t, argumentsOf(next)).Refused); diff != "" {
		t.Errorf("in the next run (-want +got):\n%s", diff)
	}
}

func TestInputsOfNewerReleasesAreTaken(t *testing.T) {
	r := groupReceiver()
	newer := json.RawMessage(plus(r.input, map[string]any{"newer": 1}))
	if got := r.run(t, []any{api.OwnMessage{Message: newer}}); got.err != nil {
		t.Errorf("from a provider: %v", got.err)
	}
	r.prepare = func(env *testsuite.TestWorkflowEnvironment) { env.SetContinuedExecutionRunID("first") }
	if got := r.run(t, []any{newer}); got.err != nil {
		t.Errorf("from the run before: %v", got.err)
	}
	r.kind, r.id = api.TypeDeleteCluster, cluster.LifecycleID("demo")
	if got := r.run(t, payloadOf(`{"name":"demo","planOnly":true}`)); runbook.KindOf(got.err) != fault.Invalid {
		t.Errorf("a deletion that Temporal repeats: %v", got.err)
	}
	if got := r.run(t, []any{api.OwnMessage{Message: json.RawMessage(`{"name":"demo","planOnly":true}`)}}); runbook.KindOf(got.err) != fault.Invalid {
		t.Errorf("a deletion with the mark: %v", got.err)
	}
}

func TestGroupEndsOnlyForItsCluster(t *testing.T) {
	for _, tc := range []struct {
		payload          string
		standalone, ends bool
	}{
		{payload: ""},
		{payload: `{}`},
		{payload: `{"cluster":{"name":"demo"}}`},
		{payload: `{"cluster":{"name":"demo","uid":"u2"}}`},
		{payload: `{"cluster":{"name":"demo","uid":"u1"}}`, ends: true},
		{payload: `{}`, standalone: true, ends: true},
		{payload: `{"cluster":{"name":"demo","uid":"u2"}}`, standalone: true},
		{payload: `{"cluster":{"name":"demo"}}`, standalone: true, ends: true},
		{payload: `{"cluster":{"name":"other"}}`, standalone: true},
		{payload: `{"cluster":{"name":"other","uid":"u1"}}`},
	} {
		r := groupReceiver()
		if tc.standalone {
			r.input = plus(r.input, map[string]any{"standalone": api.Standalone{}})
		}
		got := r.run(t, payloadOf(r.input), signalled(api.SignalEnd, tc.payload))
		if ends := got.State[api.QueryGroup]["ending"] == true; ends != tc.ends || (got.shown == 1) == ends {
			t.Errorf("%+v: ends %t, refused %q", tc, ends, got.Refused)
		}
	}
}

func TestSignalsForAnotherUIDAreListed(t *testing.T) {
	r := groupReceiver()
	for _, name := range []string{api.SignalAsk, api.SignalAttach} {
		if got := r.run(t, payloadOf(r.input), signalled(name, `{"cluster":{"name":"demo","uid":"u2"}}`)); got.shown != 1 {
			t.Errorf("%s: refused %q", name, got.Refused)
		}
	}
}

func TestUpdateWithTwoPayloadsIsRefused(t *testing.T) {
	r := groupReceiver()
	var refusal error
	r.run(t, payloadOf(r.input), func(env *testsuite.TestWorkflowEnvironment, _ *outcome) {
		env.UpdateWorkflow(api.SignalPause, "a", &testsuite.TestUpdateCallback{
			OnAccept: func() {}, OnReject: func(err error) { refusal = err }, OnComplete: func(any, error) {},
		}, json.RawMessage(`{}`), json.RawMessage(`{"dryRun":true}`))
	})
	if runbook.KindOf(refusal) != fault.Invalid {
		t.Errorf("the refusal is %v", refusal)
	}
}

func TestDeletionIsForOneUID(t *testing.T) {
	r := receiver{
		kind: api.TypeDeleteCluster, id: cluster.LifecycleID("demo"),
		answers: map[string]any{"GetRecord": cluster.Record{Ref: demoRef, Phase: cluster.PhaseReady}},
	}
	for uid, want := range map[string]fault.Kind{"": "", demoRef.UID: "", "earlier": fault.Conflict} {
		got := r.run(t, []any{api.DeleteInput{Name: "demo", UID: uid}})
		if onlyRead := len(got.Effects) == 1; runbook.KindOf(got.err) != want || onlyRead != (want != "") {
			t.Errorf("uid %q: %v after %q", uid, got.err, got.Effects)
		}
	}
}

// Messages are read after the codec, and the refusals reach the next run through it.
func TestMessagesWithEncryptedPayloads(t *testing.T) {
	key, err := codec.ParseKey(secrets.NewValue([]byte(base64.StdEncoding.EncodeToString(make([]byte, 32)))))
	if err != nil {
		t.Fatal(err)
	}
	encrypted, err := codec.DataConverter([]codec.Key{key})
	if err != nil {
		t.Fatal(err)
	}
	r := groupReceiver()
	r.prepare = func(env *testsuite.TestWorkflowEnvironment) { env.SetDataConverter(encrypted) }
	got := r.run(t, payloadOf(r.input), signalled(api.SignalPause, `{"dryRun":1}`), signalled(api.SignalResume, ""), updated(api.SignalPause, `{}`),
		func(env *testsuite.TestWorkflowEnvironment, _ *outcome) { env.SetContinueAsNewSuggested(true) })
	next, ok := errors.AsType[*workflow.ContinueAsNewError](got.err)
	if !ok {
		t.Fatalf("it has not continued as new: %v", got.err)
	}
	var in api.GroupInput
	var refused []api.RefusedSignal
	if err := encrypted.FromPayloads(next.Input, &in, &refused); err != nil || len(refused) != 1 || len(in.State.Requests) != 2 {
		t.Errorf("refused %q, answers %q: %v", refused, got.Answers, err)
	}
	if strings.Contains(next.Input.String(), "dryRun") {
		t.Error("the refusals are not encrypted")
	}
}
