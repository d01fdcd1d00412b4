package workflows

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/manifestact"
	rotateact "github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/rotate"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// rotating is a fleet whose nodes have the phase of a rotation that the record had when their config was applied.
type rotating struct {
	*fakeFleet
	phases map[string]cluster.RotationPhase // by node
	begun  []string
	// breaks fails one call by its name, after some that are spared.
	breaks string
	spared int
	// until is when no running pod uses an old token any more, an hour after the start. took is how long the last run took.
	until time.Time
	took  time.Duration
	// boots is a machine that boots while the groups are read for the first time, and as long as it is stuck. An operator repairs it after hours.
	boots string
	stuck bool
	reads int
	// others are the Nodes that are no member of a group.
	others rotateact.FindOtherNodesResult
	// unlisted means that the Kubernetes API does not list the Nodes.
	unlisted bool
	// told has what people know after each update.
	told []string
}

func newRotating() *rotating {
	r := &rotating{fakeFleet: newFleet(3, 2, v14, v14), phases: map[string]cluster.RotationPhase{}}
	r.record.Pinned.Bundle, r.record.Pinned.Contract = "bundle", "v1.14"
	return r
}

// did notes a call, or fails it.
func (r *rotating) did(what string) error {
	r.log = append(r.log, what)
	if verb, _, _ := strings.Cut(what, " "); r.breaks == verb {
		if r.spared--; r.spared >= 0 {
			return nil
		}
		r.breaks = ""
		return fault.New(fault.Invalid, verb, "broken for once")
	}
	return nil
}

func (r *rotating) PlanRotation(_ context.Context, in rotateact.PlanRotationInput) (rotateact.PlanRotationResult, error) {
	out := rotateact.PlanRotationResult{Record: r.record, Secrets: in.Secrets}
	if len(in.Secrets) == 0 {
		out.Secrets, out.Left = []cluster.SecretName{cluster.TalosCA}, []plan.Refusal{{Field: "encryption-key", Reason: "one key"}}
	}
	return out, r.did("plan")
}

func (r *rotating) FindOtherNodes(_ context.Context, in rotateact.FindOtherNodesInput) (rotateact.FindOtherNodesResult, error) {
	if r.unlisted {
		return r.others, fault.New(fault.Unavailable, "list the nodes", "no answer")
	}
	if len(in.Members) != len(r.nodes) {
		return r.others, fault.New(fault.Internal, "find other nodes", "the members are %v", in.Members)
	}
	return r.others, nil
}

func (r *rotating) BeginRotation(_ context.Context, in rotateact.BeginRotationInput) (cluster.Record, error) {
	if r.record.Rotation == nil {
		r.record.Rotation = &cluster.Rotation{ID: in.ID, Secret: in.Secret, Old: "old", New: "new"}
		r.begun = append(r.begun, in.ID)
	}
	return r.record, r.did("begin " + string(in.Secret))
}

// AdvanceRotation refuses a phase while a node lacks the one before.
func (r *rotating) AdvanceRotation(_ context.Context, in rotateact.AdvanceRotationInput) (cluster.Record, error) {
	now := *r.record.Rotation
	next, ok := rotationplan.RecordStep(now, in.Step)
	if !ok || in.ID != now.ID {
		return r.record, fault.New(fault.Internal, "advance", "to %+v from %+v", in.Step, now)
	}
	for _, n := range r.nodes {
		if phase := r.recorded(n.Role); next != now && r.phases[n.Name] != phase {
			return r.record, fault.New(fault.Internal, "advance", "%s has %q, not %q", n.Name, r.phases[n.Name], phase)
		}
	}
	r.record.Rotation = &next
	return r.record, r.did(fmt.Sprintf("advance %s %s", in.Step.Role, in.Step.Phase))
}

func (r *rotating) recorded(role cluster.Role) cluster.RotationPhase {
	if role == cluster.RoleControlPlane {
		return r.record.Rotation.ControlPlanes
	}
	return r.record.Rotation.Workers
}

func (r *rotating) FinishRotation(_ context.Context, in rotateact.RotationInput) (cluster.Record, error) {
	if r.record.Rotation != nil && r.record.Rotation.ID == in.ID {
		r.record.Rotation = nil
		r.phases = map[string]cluster.RotationPhase{}
	}
	return r.record, r.did("finish")
}

func (r *rotating) ApplyMachineConfig(_ context.Context, in talosact.ApplyConfigInput) (talosact.ApplyConfigResult, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phases[in.Target.Node.Name] = r.recorded(in.Target.Role)
	return talosact.ApplyConfigResult{Changed: true}, r.did("apply " + in.Target.Node.Name)
}

func (r *rotating) ProveRotation(_ context.Context, in rotateact.ProveRotationInput) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if name := in.Target.Node.Name; r.phases[name] != in.Phase || (in.Target.Role == cluster.RoleControlPlane) != (in.Stable > 0) {
		return fault.New(fault.Internal, "prove", "%s has %q, not %q, stable %s", name, r.phases[name], in.Phase, in.Stable)
	}
	return r.did("prove " + in.Target.Node.Name)
}

func (r *rotating) RestartClients(_ context.Context, in rotateact.RestartClientsInput) (rotateact.RestartClientsResult, error) {
	return rotateact.RestartClientsResult{Workloads: []live.WorkloadRef{{Kind: "DaemonSet", Namespace: "kube-system", Name: string(in.Tier)}}},
		r.did("restart " + string(in.Tier))
}

func (r *rotating) EvictOldPods(_ context.Context, in rotateact.EvictOldPodsInput) error {
	return r.did("evict " + in.Workloads[0].Name)
}

func (r *rotating) WaitRollout(_ context.Context, in manifestact.WaitRolloutInput) error {
	return r.did("rollout " + in.Workloads[0].Name)
}

func (r *rotating) RenewTokens(context.Context, rotateact.RotationInput) (rotateact.RenewTokensResult, error) {
	return rotateact.RenewTokensResult{Until: r.until, Secrets: []string{"shop/robot"}}, r.did("renew")
}

func (r *rotating) EncryptSecrets(context.Context, rotateact.RotationInput) (rotateact.EncryptSecretsResult, error) {
	return rotateact.EncryptSecretsResult{Written: 7}, r.did("encrypt")
}

func (r *rotating) RevokeSecret(context.Context, rotateact.RotationInput) (rotateact.RevokeSecretResult, error) {
	return rotateact.RevokeSecretResult{OtherTokens: []string{"bootstrap-token-others"}}, r.did("revoke")
}

func (r *rotating) StoreSnapshot(context.Context, backup.StoreSnapshotInput) (wire.StoreSnapshotResult, error) {
	return wire.StoreSnapshotResult{Snapshot: wire.SnapshotResult{Key: "etcd/one"}}, r.did("snapshot")
}

func (r *rotating) TakeBackup(context.Context, backup.TakeBackupInput) (backup.TakeBackupResult, error) {
	return backup.TakeBackupResult{Backup: cluster.StoredBackup{Key: "backups/one"}}, r.did("snapshot")
}

func (r *rotating) CheckBackup(_ context.Context, in backup.CheckBackupInput) (backup.CheckBackupResult, error) {
	return backup.CheckBackupResult{Backup: cluster.StoredBackup{Proof: &cluster.BackupProof{}}}, r.did("check " + in.Key)
}

func (r *rotating) ReadGroup(ctx context.Context, in temporalact.ReadGroupInput) (activities.GroupState, error) {
	out, err := r.fakeFleet.ReadGroup(ctx, in)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, m := range out.Members {
		if m.Name != r.boots {
			continue
		}
		if r.reads++; r.reads < 3 || r.stuck {
			out.Members[i].Phase = string(api.MemberBooting)
		} else if r.reads == 3 {
			r.log = append(r.log, "joined "+m.Name)
		}
	}
	return out, err
}

func (r *rotating) PublishNotices(_ context.Context, u plan.NoticesUpdate) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	text := u.Outcome
	for _, n := range u.Notices {
		text += n.What
	}
	r.told = append(r.told, text)
	return nil
}

func (r *rotating) run(t *testing.T, in api.RotateInput) (api.RotateResult, error) {
	t.Helper()
	announcing := runbook.Announcing(rotate.RotateSecrets)
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := repairEnv(t, r.fakeFleet, announcing)
		s := &slots{fakeFleet: r.fakeFleet}
		for name, fn := range map[string]any{
			"OpenAccount": s.OpenAccount, "PlanRotation": r.PlanRotation, "BeginRotation": r.BeginRotation, "AdvanceRotation": r.AdvanceRotation,
			"FinishRotation": r.FinishRotation, "ApplyMachineConfig": r.ApplyMachineConfig, "ProveRotation": r.ProveRotation,
			"RestartClients": r.RestartClients, "RenewTokens": r.RenewTokens, "EncryptSecrets": r.EncryptSecrets, "StoreSnapshot": r.StoreSnapshot,
			"TakeBackup": r.TakeBackup, "CheckBackup": r.CheckBackup, "RevokeSecret": r.RevokeSecret,
			"EvictOldPods": r.EvictOldPods, "WaitRollout": r.WaitRollout, "FindOtherNodes": r.FindOtherNodes,
			"ReadGroup": r.ReadGroup, "PublishNotices": r.PublishNotices,
		} {
			env.RegisterActivityWithOptions(fn, activity.RegisterOptions{Name: name})
		}
		in.Cluster = "demo"
		began := env.Now()
		if r.stuck {
			env.RegisterDelayedCallback(func() {
				r.mu.Lock()
				r.stuck = false
				r.log = append(r.log, "resume")
				r.mu.Unlock()
				env.SignalWorkflow(api.SignalResume, nil)
			}, 12*time.Hour)
		}
		r.until = began.Add(time.Hour)
		env.ExecuteWorkflow(announcing, in)
		r.took = env.Now().Sub(began)
		return env
	})
	return came[api.RotateResult](t, env)
}

// steps are the entries of the log that begin with one of these words.
func (r *rotating) steps(verbs ...string) []string {
	var out []string
	for _, e := range r.log {
		if verb, _, _ := strings.Cut(e, " "); slices.Contains(verbs, verb) {
			out = append(out, e)
		}
	}
	return out
}

// A phase is recorded before the first node has it, and proven on all nodes before the next one. Control planes change one by one.
func TestRotateTalosAuthority(t *testing.T) {
	r := newRotating()
	out, err := r.run(t, api.RotateInput{})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"snapshot",
		"advance controlplane accept", "advance worker accept", "advance controlplane use", "advance worker use",
		"advance controlplane drop", "advance worker drop",
		"snapshot",
	}
	if got := r.steps("advance", "snapshot", "restart", "renew", "encrypt"); !slices.Equal(got, want) {
		t.Errorf("steps %q", got)
	}
	first := r.log[slices.Index(r.log, want[1])+1:]
	planes := []string{
		"apply demo-cp-00", "prove demo-cp-00", "apply demo-cp-01", "prove demo-cp-01", "apply demo-cp-02", "prove demo-cp-02", "advance worker accept",
	}
	if !slices.Equal(first[:len(planes)], planes) {
		t.Errorf("control planes: %q", first[:len(planes)])
	}
	if out.Nodes != 5 || !slices.Equal(out.Secrets, []cluster.SecretName{cluster.TalosCA}) || len(out.Kept) != 1 || len(out.Snapshots) != 2 ||
		!strings.Contains(out.Message, "ichor talosconfig demo") || !strings.Contains(out.Message, "encryption-key (one key)") {
		t.Errorf("%+v", out)
	}
	if r.record.Rotation != nil {
		t.Errorf("the record keeps %+v", r.record.Rotation)
	}
}

// What a secret has made is replaced after all control planes use the new one, and before the old one is dropped.
func TestRotateReplacesWhatTheOldOneMade(t *testing.T) {
	for secret, does := range map[cluster.SecretName]string{
		cluster.KubernetesCA: "restart others", cluster.ServiceAccountKey: "renew", cluster.EncryptionKey: "encrypt",
	} {
		r := newRotating()
		out, err := r.run(t, api.RotateInput{Secrets: []cluster.SecretName{secret}})
		if err != nil {
			t.Fatal(secret, err)
		}
		used, dropped := r.index("advance controlplane use"), r.index("advance controlplane drop")
		if at := r.index(does); at < used || at > dropped || used < 0 {
			t.Errorf("%s: %s came %d., after %d and before %d wanted", secret, does, at, used, dropped)
		}
		if restarts := secret != cluster.EncryptionKey; (len(out.Restarted) > 0) != restarts {
			t.Errorf("%s: restarted %v", secret, out.Restarted)
		}
		if workers := secret == cluster.KubernetesCA; (out.Nodes == 5) != workers || (r.index("apply demo-worker-00") >= 0) != workers {
			t.Errorf("%s: %d nodes, %q", secret, out.Nodes, r.log)
		}
	}
}

// Tokens of the former key are accepted as long as pods may use them, or as long as the input says.
func TestRotateWaitsForTokens(t *testing.T) {
	for name, tc := range map[string]struct {
		given *cluster.Duration
		least time.Duration
		most  time.Duration
	}{
		"as long as pods need": {nil, 55 * time.Minute, 2 * time.Hour},
		"as told":              {new(cluster.Duration(5 * time.Second)), 0, 30 * time.Minute},
	} {
		r := newRotating()
		if _, err := r.run(t, api.RotateInput{Secrets: []cluster.SecretName{cluster.ServiceAccountKey}, OldTokens: tc.given}); err != nil {
			t.Fatal(name, err)
		}
		if r.took < tc.least || r.took > tc.most {
			t.Errorf("%s: took %s", name, r.took)
		}
	}
}

// After a failure in any step the same command continues with the secret that was made first.
func TestRotateContinues(t *testing.T) {
	for _, at := range []string{"begin", "advance", "apply", "prove", "restart", "revoke", "finish"} {
		t.Run(at, func(t *testing.T) {
			r := newRotating()
			r.breaks = at
			in := api.RotateInput{Secrets: []cluster.SecretName{cluster.KubernetesCA}}
			_, err := r.run(t, in)
			if err == nil || !strings.Contains(err.Error(), "broken for once") {
				t.Fatalf("it was not broken: %v", err)
			}
			if r.record.Rotation != nil && at != "begin" && !strings.Contains(err.Error(), "ichor rotate demo kubernetes-ca") {
				t.Errorf("it does not say how to continue: %v", err)
			}
			if _, err := r.run(t, in); err != nil {
				t.Fatal(err)
			}
			if r.record.Rotation != nil || at != "finish" && len(r.begun) != 1 {
				t.Errorf("begun %v, left %+v", r.begun, r.record.Rotation)
			}
		})
	}
}

// When all is replaced, a snapshot that fails is no reason to replace it once more. After a failure in between, the command for the rest does not
// name what is replaced.
func TestRotateReplacesNothingTwice(t *testing.T) {
	r := newRotating()
	r.breaks, r.spared = "snapshot", 1
	out, err := r.run(t, api.RotateInput{})
	if err != nil || len(out.Snapshots) != 1 || len(out.Secrets) != 1 {
		t.Errorf("%+v, %v", out, err)
	}
	r = newRotating()
	r.breaks = "encrypt"
	_, err = r.run(t, api.RotateInput{Secrets: []cluster.SecretName{cluster.TalosCA, cluster.EncryptionKey}})
	if err == nil || !strings.HasSuffix(runbook.MessageOf(err), "to continue: ichor rotate demo encryption-key") {
		t.Errorf("%v", err)
	}
}

// A machine that does not join is left to an operator, and the rotation goes on when it has joined.
func TestRotateTellsOfMachinesThatDoNotJoin(t *testing.T) {
	r := newRotating()
	r.boots, r.stuck = "demo-worker-01", true
	if _, err := r.run(t, api.RotateInput{}); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(r.told, func(text string) bool { return strings.Contains(text, "demo-worker-01 did not join") }) {
		t.Errorf("told %q", r.told)
	}
}

// A machine that boots may have the config of the phase before, so it is awaited and changed, too.
func TestRotateWaitsForBootingMachines(t *testing.T) {
	r := newRotating()
	r.boots = "demo-worker-01"
	if _, err := r.run(t, api.RotateInput{}); err != nil {
		t.Fatal(err)
	}
	if at := r.index("joined demo-worker-01"); at < 0 || at > r.index("apply demo-cp-00") {
		t.Errorf("%q", r.log)
	}
}

// People are told that a rotation has begun and what its result is, and nothing of one that is refused.
func TestRotateTellsPeople(t *testing.T) {
	r := newRotating()
	out, err := r.run(t, api.RotateInput{})
	if want := []string{"secrets are being replaced: talos-ca", out.Message}; err != nil || !slices.Equal(r.told, want) {
		t.Errorf("told %q, want %q, %v", r.told, want, err)
	}
	r = newRotating()
	r.breaks = "plan"
	if _, err := r.run(t, api.RotateInput{}); err == nil || len(r.told) > 0 {
		t.Errorf("told %q, %v", r.told, err)
	}
}

func TestRotateRefused(t *testing.T) {
	for _, tc := range []struct {
		in   api.RotateInput
		do   func(*rotating)
		want string
	}{
		{api.RotateInput{OldTokens: new(cluster.Duration(-time.Second))}, nil, "must not be negative"},
		{api.RotateInput{}, func(r *rotating) { r.breaks = "plan" }, "broken for once"},
		{api.RotateInput{}, func(r *rotating) { r.breaks = "snapshot" }, "broken for once"},
	} {
		r := newRotating()
		if tc.do != nil {
			tc.do(r)
		}
		_, err := r.run(t, tc.in)
		if runbook.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), tc.want) || len(r.begun) > 0 {
			t.Errorf("want %q: %v, begun %v", tc.want, err, r.begun)
		}
	}
}
