package manifestact

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// IsolatePodsInput names a cluster.
type IsolatePodsInput struct {
	Ref cluster.Ref `json:"ref"`
}

// IsolatePodsResult names the DaemonSets whose node affinity does not fit the admission policy.
type IsolatePodsResult struct {
	// Misplaced are those that PlaceDaemonSets would change, as namespace/name.
	Misplaced []string `json:"misplaced,omitempty"`
	// Refused has the reasons why others cannot be changed. Their pods that run on control planes stay there; only new ones are refused.
	Refused []string `json:"refused,omitempty"`
}

// IsolatePods gives a cluster what its record says about pods and is not part of machine configs: the admission policies for roles and control
// planes, and the cloud's own limit on the metadata service. It restarts no pod. Safe to repeat. Errors: NotYet when the time is over.
func (a *Manifests) IsolatePods(ctx context.Context, in IsolatePodsInput) (out IsolatePodsResult, _ error) {
	api, rec, err := a.Kube.API(ctx, in.Ref)
	if err == nil {
		err = GivePodsRoles(ctx, api, rec, a.Timing)
	}
	if err != nil {
		return out, err
	}
	err = a.withReservation(ctx, rec, "apply the admission policy for control planes", func(ctx context.Context, security *cluster.PodSecurity) error {
		if err := api.ReserveControlPlanes(ctx, security); err != nil {
			return err
		}
		misplaced, refused, err := api.MisplacedDaemonSets(ctx, security)
		out = IsolatePodsResult{Misplaced: wire.FirstOf(misplaced, wire.MostNames), Refused: wire.FirstOf(refused, wire.MostNames)}
		return err
	})
	if err != nil || rec.Spec.Network.PodMetadata == "" {
		return out, err
	}
	p, _, err := a.Clouds.Open(ctx, rec.Spec.Cloud)
	limiter, limits := p.(cloud.MetadataLimiter)
	if !limits {
		return out, err
	}
	return out, attempt.Poll(ctx, "limit the metadata service", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		return true, "", limiter.LimitMetadata(ctx, cloud.Owner{Cluster: rec.Ref}, rec.Spec.Network.DeniesMetadata())
	})
}

// PlaceDaemonSets gives DaemonSets the node affinity that the admission policy for control planes asks for, which restarts their pods on all
// nodes. Safe to repeat. Errors: NotYet when the time is over.
func (a *Manifests) PlaceDaemonSets(ctx context.Context, in IsolatePodsInput) (IsolatePodsResult, error) {
	api, rec, err := a.Kube.API(ctx, in.Ref)
	if err != nil {
		return IsolatePodsResult{}, err
	}
	return a.place(ctx, api, rec)
}

func (a *Manifests) place(ctx context.Context, api activities.KubeAPI, rec cluster.Record) (out IsolatePodsResult, _ error) {
	err := a.withReservation(ctx, rec, "keep DaemonSets off control planes", func(ctx context.Context, security *cluster.PodSecurity) error {
		refused, err := api.PlaceDaemonSets(ctx, security)
		out.Refused = wire.FirstOf(refused, wire.MostNames)
		return err
	})
	return out, err
}

// withReservation repeats a call, with ReservedBy of the control planes, until it succeeds. A cluster that lacks the protection gets none.
func (a *Manifests) withReservation(ctx context.Context, rec cluster.Record, what string, call func(context.Context, *cluster.PodSecurity) error) error {
	if rec.Spec.ControlPlane.Namespaces == "" {
		return nil
	}
	security, err := a.reservation(ctx, rec)
	if err != nil {
		return err
	}
	return attempt.Poll(ctx, what, a.Timing.Poll, func(ctx context.Context) (bool, string, error) { return true, "", call(ctx, security) })
}

// reservation is ReservedBy for all control planes; nil if one of them is for all pods.
func (a *Manifests) reservation(ctx context.Context, rec cluster.Record) (out *cluster.PodSecurity, _ error) {
	r, _, err := activities.OpenRenderer(ctx, a.Store, a.Configs, rec.Ref, nil)
	if err != nil {
		return nil, err
	}
	kinds, err := r.Kinds(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range kinds {
		if k.Role != cluster.RoleControlPlane {
			continue
		}
		config, err := r.Sample(ctx, k)
		if err != nil {
			return nil, err
		}
		if out, err = ReservedBy(a.Configs, rec.Spec, config); out == nil {
			return nil, err
		}
	}
	return out, nil
}

// ReservedBy returns the Pod Security of a control plane's config, or nil if it is for all pods, as one without its taint is.
func ReservedBy(configs activities.MachineConfigs, spec cluster.Spec, config secrets.Value) (*cluster.PodSecurity, error) {
	if spec.ControlPlane.Namespaces == cluster.NamespacesAll {
		return nil, nil
	}
	node, err := configs.NodeSettings(config)
	if err != nil || !slices.ContainsFunc(node.Taints, func(t cluster.Taint) bool { return t.Key == cluster.ControlPlaneRole }) {
		return nil, err
	}
	return &node.PodSecurity, nil
}
