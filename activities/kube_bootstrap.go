package activities

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// SyncBootstrapInput names the control planes to ask for their manifests, in this order.
type SyncBootstrapInput struct {
	Ref   cluster.Ref     `json:"ref"`
	Nodes []UpgradeTarget `json:"nodes"`
}

// SyncBootstrapResult names objects without their contents. Long lists are cut, and end with the
// number of the omitted names.
type SyncBootstrapResult struct {
	// Node rendered the manifests. It is empty when nothing was done because no control plane
	// has the config and the Talos version of the record; Reason says so.
	Node   string `json:"node,omitempty"`
	Reason string `json:"reason,omitempty"`

	Created   []string `json:"created,omitempty"`
	Changed   []string `json:"changed,omitempty"`
	Unchanged int      `json:"unchanged,omitempty"`
	// Kept are fields that another client than Talos has set, with its name.
	Kept []string `json:"kept,omitempty"`
	// These objects were not changed: Absent were deleted in the cluster, Foreign belong to another
	// tool, Left are not in the manifests.
	Absent  []string `json:"absent,omitempty"`
	Foreign []string `json:"foreign,omitempty"`
	Left    []string `json:"left,omitempty"`
	// Workloads are those whose rollout has to be awaited.
	Workloads []cluster.WorkloadRef `json:"workloads,omitempty"`
}

// WaitRolloutInput names workloads.
type WaitRolloutInput struct {
	Ref       cluster.Ref           `json:"ref"`
	Workloads []cluster.WorkloadRef `json:"workloads"`
}

// mostNames limits each list of names in a result.
const mostNames = 50

// SyncBootstrapManifests applies the manifests that Talos renders (kube-proxy, CoreDNS, flannel,
// roles), as a control plane with the config and version of the record has them: Talos itself
// only creates such objects, and never updates them. It keeps fields that another client has set,
// and deletes nothing. Safe to repeat. Errors: Invalid or Conflict, naming the objects that the API
// refuses, after all others were applied; NotYet while the node has not rendered its config;
// Unavailable when no control plane answers.
func (a *Manifests) SyncBootstrapManifests(ctx context.Context, in SyncBootstrapInput) (SyncBootstrapResult, error) {
	defer heartbeat(ctx, "applying bootstrap manifests")()
	var out SyncBootstrapResult
	api, _, err := a.Kube.api(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	manifest, node, why, err := currentBootstrap(ctx, a.Store, a.Configs, a.Machines, in)
	if err != nil || node == "" {
		out.Reason = why
		return out, err
	}
	changes, err := api.Bootstrap(ctx, manifest.Reveal(), cluster.BootstrapOptions{})
	if err != nil {
		return out, err
	}
	out.Node = node
	for _, c := range changes {
		out.add(c)
	}
	for _, list := range []*[]string{&out.Created, &out.Changed, &out.Kept, &out.Absent, &out.Foreign, &out.Left} {
		*list = firstOf(*list, mostNames)
	}
	return out, nil
}

func (r *SyncBootstrapResult) add(c cluster.ObjectChange) {
	name := c.String()
	switch c.Change {
	case cluster.ChangeCreated:
		r.Created = append(r.Created, name)
	case cluster.ChangeChanged:
		r.Changed = append(r.Changed, name)
	case cluster.ChangeAbsent:
		r.Absent = append(r.Absent, name)
	case cluster.ChangeForeign:
		r.Foreign = append(r.Foreign, name)
	case cluster.ChangeLeft:
		r.Left = append(r.Left, name)
	default:
		r.Unchanged++
	}
	for _, field := range c.Kept {
		r.Kept = append(r.Kept, name+": "+field)
	}
	ours := c.Change == cluster.ChangeCreated || c.Change == cluster.ChangeChanged || c.Change == cluster.ChangeUnchanged
	if ours && (c.Kind == "Deployment" || c.Kind == "DaemonSet") && strings.HasPrefix(c.APIVersion, "apps/") {
		r.Workloads = append(r.Workloads, cluster.WorkloadRef{Kind: c.Kind, Namespace: c.Namespace, Name: c.Name})
	}
}

// currentBootstrap returns the manifests of the first control plane that has the config and version of the
// record: one that an upgrade skipped renders those of the old version. If there is none, why has the
// reason.
func currentBootstrap(
	ctx context.Context, store Store, configs MachineConfigs, m Machines, in SyncBootstrapInput,
) (manifest secrets.Value, node, why string, err error) {
	r, bundle, err := openRenderer(ctx, store, configs, in.Ref, nil)
	if err != nil {
		return manifest, "", "", err
	}
	var silent error
	var behind []string
	for _, t := range in.Nodes {
		f, err := facts(ctx, m, bundle, t)
		if err != nil {
			silent = fault.New(fault.KindOf(err), "ask "+t.Node.Name, "%v", err)
			continue
		}
		config, _, err := r.config(ctx, t.Role, t.Group, t.Node.Name, cluster.Components{})
		if err != nil {
			return manifest, "", "", err
		}
		want, err := r.fit(ctx, m, t.Node.Address, f.ConfigSHA256, config)
		if err != nil {
			silent = fault.New(fault.KindOf(err), "ask "+t.Node.Name, "%v", err)
			continue
		}
		if f.ConfigSHA256 != want.sha256 || f.Version != r.rec.Pinned.TalosVersion {
			behind = append(behind, t.Node.Name)
			continue
		}
		manifest, err = rendered(ctx, m, bundle, t)
		return manifest, t.Node.Name, "", err
	}
	if silent != nil {
		return manifest, "", "", silent
	}
	return manifest, "", "no control plane has the record's config and Talos: " + strings.Join(behind, ", "), nil
}

// rendered returns the manifests of one control plane.
func rendered(ctx context.Context, m Machines, bundle secrets.Value, t UpgradeTarget) (secrets.Value, error) {
	ctx, cancel := within(ctx, factsTimeout)
	defer cancel()
	return m.BootstrapManifests(ctx, bundle, t.Node.Address)
}

// WaitRollout returns when all pods of the workloads have the latest version and are available,
// except pods of DaemonSets on nodes that are not Ready. Workloads that do not exist are ignored.
// Errors: NotYet, naming each workload and what it lacks, when the time is over.
func (a *Manifests) WaitRollout(ctx context.Context, in WaitRolloutInput) error {
	late, finished := 0, false
	var untouched error // why the last change of the endpoints is missing
	err := poll(ctx, "wait for the rollout of bootstrap manifests", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		api, _, err := a.Kube.api(ctx, in.Ref)
		if err != nil {
			return false, apiSilent, err
		}
		var lacking []string
		for _, w := range in.Workloads {
			err := rolledOut(ctx, api, w)
			switch {
			case fault.Is(err, fault.NotYet):
				lacking = append(lacking, fmt.Sprintf("%s: %s", w, reasonOf(err)))
			case err != nil:
				return false, apiSilent, err
			}
		}
		finished = len(lacking) == 0
		if slices.Contains(in.Workloads, kubeProxy) {
			switch untouched = touchAPIEndpoints(ctx, api); {
			case fault.Is(untouched, fault.NotFound):
				untouched = nil
			case finished && (untouched == nil || fault.Is(untouched, fault.Unavailable, fault.RateLimited, fault.Ambiguous)):
				late++
				return late > lateTouches, "kube-proxy writes its rules", nil
			case untouched != nil: // most clusters do without, so it is only shown
				lacking = slices.Insert(lacking, 0, untouched.Error())
			}
		}
		return finished, strings.Join(firstOf(lacking, mostNames), "; "), nil
	})
	if finished && fault.Is(err, fault.NotYet) { // the time has ended after the rollout
		untouched, err = err, nil
	}
	if untouched != nil {
		activity.GetLogger(ctx).Warn("the EndpointSlice kubernetes lacks an annotation, so kube-proxy may lack its rules", "error", untouched)
	}
	return err
}

var kubeProxy = cluster.WorkloadRef{Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-proxy"}

// lateTouches follow the rollout of kube-proxy, whose pods are available before they have written their rules.
const lateTouches = 10

// touchAPIEndpoints helps a kube-proxy whose predecessor saw the endpoint of an API server go, and not return. In nftables mode
// that has emptied the endpoint's chain, and Kubernetes 1.33 and 1.34 leave it empty until the endpoints change after the start.
func touchAPIEndpoints(ctx context.Context, api KubeAPI) error {
	ctx, cancel := within(ctx, nodeTimeout)
	defer cancel()
	return api.TouchAPIEndpoints(ctx)
}

func rolledOut(ctx context.Context, api KubeAPI, w cluster.WorkloadRef) error {
	ctx, cancel := within(ctx, nodeTimeout)
	defer cancel()
	return api.RolledOut(ctx, w)
}

// reasonOf returns the message of an error without the attempted operation.
func reasonOf(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Message != "" {
		return f.Message
	}
	return err.Error()
}

// firstOf returns the beginning of a list, and as its last element the number of omitted ones.
func firstOf(list []string, most int) []string {
	if len(list) <= most {
		return list
	}
	return append(slices.Clone(list[:most]), fmt.Sprintf("and %d more", len(list)-most))
}
