package source

import (
	"cmp"
	"context"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
)

// checkResults are the results of checks that have asked the gates.
var checkResults = map[cluster.GateState]gitops.CheckResult{
	cluster.GatesHold: gitops.CheckHolds, cluster.GatesFail: gitops.CheckFails, cluster.GatesRefused: gitops.CheckRefused,
}

// askGates checks a cluster once: its gates, its nodes and addons, and how much of its change reaches its nodes.
func (f waveFollower) askGates(ctx context.Context) gitops.RolloutCheck {
	v := f.Gates(ctx, f.rec.Ref, f.fleet.Waves.Gates)
	check := gitops.RolloutCheck{At: f.Now().UTC(), Result: cmp.Or(checkResults[v.State], gitops.CheckSilent), Detail: v.Message}
	if v.Groups == "" && check.Result != gitops.CheckHolds { // the Kubernetes API has not answered
		return check
	}
	gitops.JudgeNodes(&f.c.Rollout, &check, v.Faults)
	target := gitops.ChangeTarget{Nodes: v.Nodes}
	if len(f.rec.Spec.Addons) > 0 {
		addons := f.Addons(ctx, f.rec)
		for _, c := range addons.Failing(health.AddonHealthy) {
			target.UnhealthyAddons = append(target.UnhealthyAddons, c.Key)
		}
		if t := &f.c.Rollout; t.Begun {
			gitops.JudgeAddons(t, &check, health.WorseAddons(f.rec.AddonBaselines, strings.Fields(t.DegradedAddons), addons))
		}
	}
	switch missed, err := f.missedParts(ctx, target); {
	case err == nil:
		check.Groups, check.Missed = v.Groups, missed
	case check.Result == gitops.CheckHolds:
		check.Result, check.Detail = gitops.CheckSilent, "its change cannot be read: "+err.Error()
	}
	return check
}

// missedParts returns gitops.RolloutCheck.Missed. It is empty if the edits are not known: no other cluster has such a change.
func (f waveFollower) missedParts(ctx context.Context, in gitops.ChangeTarget) (string, error) {
	was, err := f.Store.StartingSpec(ctx, f.src, f.c.Name)
	if fault.Is(err, fault.NotFound, fault.Invalid) || err == nil && was.Digest() != f.c.Rollout.From {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	want, err := f.spec(ctx)
	if err != nil {
		return "", err
	}
	docs := documents{store: f.Store, known: map[string]decode.DocumentSettings{}}
	read := func(d cluster.Source) decode.DocumentSettings { return docs.settings(ctx, f.c.Name, d) }
	missed := gitops.MissedParts(docs.withPool(ctx, was), docs.withPool(ctx, want), in, read)
	return missed, docs.err
}

// withPool adds its pool to a spec.
func (d *documents) withPool(ctx context.Context, c cluster.Cluster) gitops.SpecAndPool {
	out := gitops.SpecAndPool{Spec: c.Spec}
	if pool := c.Spec.Cloud.Pool; c.Spec.Cloud.HasPool() && d.err == nil {
		body, err := d.store.Body(ctx, cluster.Ref{Name: c.Metadata.Name}, pool.Ref, pool.SHA256)
		if d.err = err; err == nil {
			out.Pool, d.err = decode.StoredPool(body.Reveal())
		}
	}
	return out
}
