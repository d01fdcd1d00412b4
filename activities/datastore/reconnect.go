package datastore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// KineInput names a control plane.
type KineInput struct {
	Ref  cluster.Ref         `json:"ref"`
	Node cluster.NodeAddress `json:"node"`
}

// running is the config that a control plane runs, with its settings of kine.
type running struct {
	activities.KineSettings
	config secrets.Value
	// staged says that the node has another config for its next boot.
	staged bool
}

func (d *Datastore) read(ctx context.Context, bundle secrets.Value, node cluster.NodeAddress) (out running, err error) {
	facts, err := activities.ReadFacts(ctx, d.Machines, bundle, wire.UpgradeTarget{Node: node})
	if err != nil {
		return out, err
	}
	if facts.Stage == activities.StageMaintenance {
		return out, fault.New(fault.Unsafe, "read the config of "+node.Name, "it waits for a config (maintenance mode)")
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	if out.config, err = d.Machines.Config(ctx, bundle, node.Address); err != nil {
		return out, err
	}
	out.staged = facts.NextConfigSHA256 != ""
	out.KineSettings, err = d.Databases.Configs.Of(out.config)
	return out, err
}

// RestartKine gives a control plane the recorded settings of kine, and changes nothing else in the config that it runs. That takes the place of
// a staged config, which would bring the former settings back at the next boot; the change that wants it stages it again. Safe to repeat.
// Errors: Unavailable when the node does not answer, or another one at its address.
func (d *Datastore) RestartKine(ctx context.Context, in KineInput) error {
	defer attempt.Heartbeat(ctx, "changing kine on "+in.Node.Name)()
	rec, bundle, err := activities.OpenCluster(ctx, d.Store, in.Ref)
	if err != nil {
		return err
	}
	want, err := d.Databases.Recorded(ctx, rec)
	if err != nil {
		return err
	}
	runs, err := d.read(ctx, bundle, in.Node)
	if err != nil || runs.Equal(want) && !runs.staged {
		return err
	}
	config, err := d.Databases.Configs.With(runs.config, want)
	if err != nil {
		return err
	}
	ctx, cancel := attempt.Within(ctx, 2*attempt.FactsTimeout)
	defer cancel()
	if err = d.Machines.Apply(ctx, bundle, in.Node.Address, config, false); fault.Is(err, fault.Ambiguous) {
		return fault.New(fault.Unavailable, "change kine on "+in.Node.Name, "%v", err) // the next attempt reads what it has
	}
	return err
}

// WaitKineInput names a control plane that has the recorded settings of kine.
type WaitKineInput struct {
	KineInput
	// Stable is for how long it must serve.
	Stable time.Duration `json:"stable"`
}

// WaitKine returns when the API server of a control plane works through a pod with the recorded settings. The former pod serves for a
// moment after a change, but the kubelet ends it before it starts the one that the mirror pod shows. Errors: NotYet when the time is over.
func (d *Datastore) WaitKine(ctx context.Context, in WaitKineInput) error {
	rec, bundle, err := activities.OpenCluster(ctx, d.Store, in.Ref)
	if err != nil {
		return err
	}
	base, err := activities.NewRenderer(d.Store, nil, rec, bundle).Base(ctx, cluster.RoleControlPlane)
	if err != nil {
		return err
	}
	want, err := d.Databases.Configs.Pod(base)
	if err != nil {
		return err
	}
	own, err := d.Kube.Kube.Open(ctx, rec, bundle, in.Node.Address)
	if err != nil {
		return err
	}
	endpoint, _, err := d.Kube.API(ctx, in.Ref)
	if err != nil {
		return err
	}
	hold := attempt.Stable{Need: in.Stable}
	err = attempt.Poll(ctx, "wait for kine on "+in.Node.Name, d.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		lacks, err := podLacks(ctx, own, in.Node.Name, want)
		if err != nil || lacks == "" && !d.Kube.Serves(ctx, rec, bundle, in.Node.Address) {
			lacks, _ = podLacks(ctx, endpoint, in.Node.Name, want) // another API server may know why
			lacks = cmp.Or(lacks, "its API server is not ready")
		}
		if lacks != "" {
			hold.Broken()
			return false, lacks, nil
		}
		done, saw := hold.Holds()
		return done, saw, nil
	})
	if err != nil || !rec.Spec.HasReplica() {
		return err
	}
	return attempt.Poll(ctx, "wait for an upload of "+in.Node.Name, d.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		return true, "", d.Databases.AwaitReplica(ctx, rec)
	})
}

// podLacks says why the mirror pod of a node is not the wanted one, or is not ready.
func podLacks(ctx context.Context, api activities.KubeAPI, node string, want live.SystemPod) (string, error) {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	pods, err := api.SystemPods(ctx, node)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(pods, func(p live.SystemPod) bool { return p.Static && p.Of == want.Of })
	if i < 0 {
		return "it has no pod " + want.Of, nil
	}
	for key, value := range want.Annotations {
		if pods[i].Annotations[key] != value {
			return "its pod " + want.Of + " has not started with the new settings", nil
		}
	}
	if pods[i].Lacks != "" {
		return "its pod " + want.Of + " " + pods[i].Lacks, nil
	}
	return "", nil
}

// RequireDatabaseInput names a ready cluster with kine.
type RequireDatabaseInput struct {
	Ref cluster.Ref `json:"ref"`
}

// RequireDatabase fails if the recorded database keeps the Kubernetes API from working, so that an operation names the cause before it
// begins. It changes nothing. Errors: Unsafe, with the reason Unhealthy.
func (d *Datastore) RequireDatabase(ctx context.Context, in RequireDatabaseInput) error {
	defer attempt.Heartbeat(ctx, "checking the database")()
	rec, bundle, err := activities.OpenCluster(ctx, d.Store, in.Ref)
	if err != nil {
		return err
	}
	if rec.RestoresReplica() {
		f := fault.New(fault.Unsafe, "", "%s", plan.FinishRestore(rec))
		f.Reason = fault.Unhealthy
		return f
	}
	cause := d.Databases.Outage(ctx, rec)
	if cause == nil || !activities.DatabaseFaultOf(cause).Stalls() && d.Kube.Serves(ctx, rec, bundle, "") {
		return nil
	}
	f := fault.New(fault.Unsafe, "", "the Kubernetes API needs its database, and nothing was changed: %v; bring the database back, or if it has a new URL, "+
		"first run: %s", cause, string(driftplan.RemedyApply)) // as text: it is not the first choice
	f.Reason = fault.Unhealthy
	return f
}
