package rotate

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// RestartClientsInput names the workloads to restart.
type RestartClientsInput struct {
	RotationInput
	Tier cluster.ClientTier `json:"tier,omitempty"`
	// Done are the workloads of the parts before.
	Done []live.WorkloadRef `json:"done,omitempty"`
}

// RestartClientsResult names workloads whose rollout has to be awaited.
type RestartClientsResult struct {
	Workloads []live.WorkloadRef `json:"workloads,omitempty"`
	// More says that the time was over after some restarts, while others waited for their disruption budgets.
	More bool `json:"more,omitempty"`
}

// RestartClients waits until pods of all namespaces are given the new authority of Kubernetes, and then restarts the workloads whose service
// account has permissions, since programs often read the authority only when they start. It waits for their disruption budgets. Safe to
// repeat: none restarts twice. Errors: NotYet, naming the workload and its budget, when the time is over.
func (a *Rotations) RestartClients(ctx context.Context, in RestartClientsInput) (RestartClientsResult, error) {
	out := RestartClientsResult{Workloads: slices.Clone(in.Done)}
	r, api, err := a.objects(ctx, in.RotationInput)
	if err != nil {
		return out, err
	}
	authority, err := a.Secrets.Authority(r.versions.New, cluster.KubernetesCA)
	if err != nil {
		return out, err
	}
	err = attempt.Poll(ctx, "restart workloads", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		call, cancel := attempt.Within(ctx, objectsTimeout)
		defer cancel()
		if err := api.RootPublished(call, authority); err != nil {
			return false, fault.MessageOf(err), err
		}
		restarted, err := api.RestartClients(call, r.Since, in.Tier, out.Workloads...)
		for _, w := range restarted {
			if !slices.Contains(out.Workloads, w) {
				out.Workloads = append(out.Workloads, w)
			}
		}
		if fault.Is(err, fault.NotYet) {
			return false, fault.MessageOf(err), attempt.Advise(fault.RemedyOf(err))
		}
		return err == nil, "restarting clients", err
	})
	if out.More = fault.Is(err, fault.NotYet) && len(out.Workloads) > len(in.Done); out.More {
		return out, nil
	}
	return out, err
}

// EvictOldPodsInput names DaemonSets that RestartClients has restarted.
type EvictOldPodsInput struct {
	RotationInput
	Workloads []live.WorkloadRef `json:"workloads,omitempty"`
}

// EvictOldPods speeds up the rollout of restarted DaemonSets, and returns when no old pod is left to evict. Safe to repeat. Errors: NotYet when
// the time is over.
func (a *Rotations) EvictOldPods(ctx context.Context, in EvictOldPodsInput) error {
	r, api, err := a.objects(ctx, in.RotationInput)
	if err != nil {
		return err
	}
	return attempt.Poll(ctx, "replace the CNI pods", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		left := 0
		for _, w := range in.Workloads {
			call, cancel := attempt.Within(ctx, objectsTimeout)
			n, err := api.EvictOldPods(call, w, r.Since)
			cancel()
			if err != nil {
				return false, activities.APISilent, err
			}
			left += n
		}
		if left > 0 && slices.Contains(in.Workloads, manifestact.KubeProxy) { // new agents of the CNI may need the rules that WaitRollout brings back so
			if all, _, err := a.Kube.API(ctx, in.Ref); err == nil {
				_ = manifestact.TouchAPIEndpoints(ctx, all) // WaitRollout follows, and reports a refusal
			}
		}
		return left == 0, fmt.Sprintf("%d old pods are left", left), nil
	})
}
