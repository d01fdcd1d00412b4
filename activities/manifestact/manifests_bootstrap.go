package manifestact

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// SyncBootstrapInput names the control planes to ask for their manifests, in this order.
type SyncBootstrapInput struct {
	Ref   cluster.Ref          `json:"ref"`
	Nodes []wire.UpgradeTarget `json:"nodes"`
}

// WaitRolloutInput names workloads.
type WaitRolloutInput struct {
	Ref       cluster.Ref        `json:"ref"`
	Workloads []live.WorkloadRef `json:"workloads"`
}

// SyncBootstrapManifests applies the manifests that Talos renders (kube-proxy, CoreDNS, flannel,
// roles), as a control plane with the config and version of the record has them: Talos itself
// only creates such objects, and never updates them. It keeps fields that another client has set,
// and deletes nothing. Safe to repeat. Errors: Invalid or Conflict, naming the objects that the API
// refuses, after all others were applied; NotYet while the node has not rendered its config;
// Unavailable when no control plane answers.
func (a *Manifests) SyncBootstrapManifests(ctx context.Context, in SyncBootstrapInput) (wire.SyncBootstrapResult, error) {
	defer attempt.Heartbeat(ctx, "applying bootstrap manifests")()
	var out wire.SyncBootstrapResult
	api, _, err := a.Kube.API(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	manifest, node, why, err := CurrentBootstrap(ctx, a.Store, a.Configs, a.Machines, in)
	if err != nil || node == "" {
		out.Reason = why
		return out, err
	}
	changes, err := api.Bootstrap(ctx, manifest.Reveal(), live.BootstrapOptions{})
	if err != nil {
		return out, err
	}
	out.Node = node
	for _, c := range changes {
		out.Add(c)
	}
	for _, list := range []*[]string{&out.Created, &out.Changed, &out.Kept, &out.Absent, &out.Foreign, &out.Left} {
		*list = wire.FirstOf(*list, wire.MostNames)
	}
	return out, nil
}

// CurrentBootstrap returns the manifests of the first control plane that has the config and version of the
// record: one that an upgrade skipped renders those of the old version. If there is none, why has the
// reason.
func CurrentBootstrap(
	ctx context.Context, store activities.Store, configs activities.MachineConfigs, m activities.Machines, in SyncBootstrapInput,
) (manifest secrets.Value, node, why string, err error) {
	r, bundle, err := activities.OpenRenderer(ctx, store, configs, in.Ref, nil)
	if err != nil {
		return manifest, "", "", err
	}
	var silent error
	var behind []string
	for _, t := range in.Nodes {
		f, err := activities.ReadFacts(ctx, m, bundle, t)
		if err != nil {
			silent = fault.New(fault.KindOf(err), "ask "+t.Node.Name, "%v", err)
			continue
		}
		config, _, err := r.Config(ctx, t.Role, t.Group, t.Node.Name, cluster.Components{})
		if err != nil {
			return manifest, "", "", err
		}
		want, err := r.Fit(ctx, m, t.Node.Address, f.ConfigSHA256, config)
		if err != nil {
			silent = fault.New(fault.KindOf(err), "ask "+t.Node.Name, "%v", err)
			continue
		}
		if f.ConfigSHA256 != want.SHA256 || f.Version != r.Rec.Pinned.TalosVersion {
			behind = append(behind, t.Node.Name)
			continue
		}
		manifest, err = RenderedManifests(ctx, m, bundle, t)
		return manifest, t.Node.Name, "", err
	}
	if silent != nil {
		return manifest, "", "", silent
	}
	return manifest, "", "no control plane has the record's config and Talos: " + strings.Join(behind, ", "), nil
}

// RenderedManifests returns the manifests of one control plane.
func RenderedManifests(ctx context.Context, m activities.Machines, bundle secrets.Value, t wire.UpgradeTarget) (secrets.Value, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	return m.BootstrapManifests(ctx, bundle, t.Node.Address)
}

// WaitRollout returns when all pods of the workloads have the latest version and are available,
// except pods of DaemonSets on nodes that are not Ready. Workloads that do not exist are ignored.
// Errors: NotYet, naming each workload and what it lacks, when the time is over.
func (a *Manifests) WaitRollout(ctx context.Context, in WaitRolloutInput) error {
	late, finished := 0, false
	var untouched error // why the last change of the endpoints is missing
	err := attempt.Poll(ctx, "wait for the rollout of bootstrap manifests", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		api, _, err := a.Kube.API(ctx, in.Ref)
		if err != nil {
			return false, activities.APISilent, err
		}
		var lacking []string
		for _, w := range in.Workloads {
			err := rolledOut(ctx, api, w)
			switch {
			case fault.Is(err, fault.NotYet):
				lacking = append(lacking, fmt.Sprintf("%s: %s", w, fault.MessageOf(err)))
			case err != nil:
				return false, activities.APISilent, err
			}
		}
		finished = len(lacking) == 0
		if slices.Contains(in.Workloads, KubeProxy) {
			switch untouched = TouchAPIEndpoints(ctx, api); {
			case fault.Is(untouched, fault.NotFound):
				untouched = nil
			case finished && (untouched == nil || fault.Is(untouched, fault.Unavailable, fault.RateLimited, fault.Ambiguous)):
				late++
				return late > lateTouches, "kube-proxy writes its rules", nil
			case untouched != nil: // most clusters do without, so it is only shown
				lacking = slices.Insert(lacking, 0, untouched.Error())
			}
		}
		return finished, strings.Join(wire.FirstOf(lacking, wire.MostNames), "; "), nil
	})
	if finished && fault.Is(err, fault.NotYet) { // the time has ended after the rollout
		untouched, err = err, nil
	}
	if untouched != nil {
		activity.GetLogger(ctx).Warn("the EndpointSlice kubernetes lacks an annotation, so kube-proxy may lack its rules", "error", untouched)
	}
	return err
}

// KubeProxy is the DaemonSet that Talos renders for kube-proxy.
var KubeProxy = live.WorkloadRef{Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-proxy"}

// lateTouches follow the rollout of kube-proxy, whose pods are available before they have written their rules.
const lateTouches = 10

// TouchAPIEndpoints helps a kube-proxy whose predecessor saw the endpoint of an API server go, and not return. In nftables mode
// that has emptied the endpoint's chain, and Kubernetes 1.33 and 1.34 leave it empty until the endpoints change after the start.
func TouchAPIEndpoints(ctx context.Context, api activities.KubeAPI) error {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	return api.TouchAPIEndpoints(ctx)
}

func rolledOut(ctx context.Context, api activities.KubeAPI, w live.WorkloadRef) error {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	return api.RolledOut(ctx, w)
}
