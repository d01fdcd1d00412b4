package versionact

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preview"
)

// mergeChange returns the changed spec, and adds contradictions to problems. The config contract of
// the cluster is kept.
func mergeChange(rec cluster.Record, c wire.UpgradeChange, problems *activities.ProblemList) cluster.Spec {
	spec := rec.Spec
	if c.Spec != nil {
		spec = c.Spec.WithDefaults(rec.Spec.Cloud.Credentials, rec.Spec.Network.CIDR)
	}
	published := spec.Talos
	if c.TalosVersion != "" {
		spec.Talos.Version = c.TalosVersion
	}
	if c.KubernetesVersion != "" {
		spec.Kubernetes.Version = c.KubernetesVersion
	}
	if c.Addons != nil {
		spec.Addons = c.Addons
	}
	switch {
	case c.Schematic != "" && c.Extensions != nil:
		problems.Add("change.schematic", "a schematic already defines its extensions; set either schematic or extensions")
	case c.Schematic != "":
		spec.Talos = spec.Talos.WithImageOf(cluster.Talos{Schematic: c.Schematic})
	case c.Extensions != nil:
		spec.Talos.Schematic, spec.Talos.Extensions = "", slices.Clone(c.Extensions)
	}
	// A spec without a contract gets that of its version when it is published, which is no request
	// for another one.
	pinned := rec.Pinned.Contract
	if have := published.Contract; have != "" && have != pinned && have != cluster.MinorOf(published.Version) && have != rec.Spec.Talos.Contract {
		problems.Add("spec.talos.contract", "is %s for the life of the cluster; %s would generate other configs", pinned, have)
	}
	if pinned != "" {
		spec.Talos.Contract = pinned
	}
	return spec
}

// unchangeable lists the changes that no upgrade can make.
func unchangeable(was, want cluster.Spec) activities.ProblemList {
	var out activities.ProblemList
	was.Talos.Contract = want.Talos.Contract // mergeChange compares it with the pinned one
	for _, r := range plan.ImmutableChanges(was, want) {
		out.Add(r.Field, "%s", r.Reason)
	}
	return out
}

// renderedForAnother lists the addons whose charts were not checked for the minor version of Kubernetes that a cluster is to get.
func renderedForAnother(was, want cluster.Spec) activities.ProblemList {
	var out activities.ProblemList
	to := cluster.MinorOf(want.Kubernetes.Version)
	if to == cluster.MinorOf(was.Kubernetes.Version) {
		return nil // stages of an upgrade record a new version with the former addons
	}
	for i, a := range want.Addons {
		if is := a.Rendered.Kubernetes; is != "" && is != to {
			out.Add(fmt.Sprintf("spec.addons[%d]", i), "its chart was checked for Kubernetes %s, not for %s: write the new version into the spec that names "+
				"the chart, and run %s or %s", is, to, remedy.ApplyEdited(remedy.File), remedy.PublishSpec(remedy.File))
		}
	}
	return out
}

// unconsented lists the node groups that a change would delete without consent.
func unconsented(rec cluster.Record, want cluster.Spec, consented []string) activities.ProblemList {
	var out activities.ProblemList
	for _, name := range preview.RemovalsOf(rec, want, nil).Without(consented).GroupsToConfirm() {
		out.Add("spec.nodeGroups",
			"group %q is missing: to drain its nodes and delete its machines, approve this with removeGroups (ichor upgrade asks, or takes --yes)", name)
	}
	return out
}

// unresolved lists the patches and the changed secrets of a spec whose references this worker cannot read.
func (v *Versions) unresolved(ctx context.Context, was, want cluster.Spec) (activities.ProblemList, error) {
	out, err := activities.UnresolvedInPatches(ctx, v.Secrets, want)
	if err != nil {
		return nil, err
	}
	for i, s := range want.Secrets {
		if slices.Contains(was.Secrets, s) {
			continue
		}
		err := activities.SecretValues{Secrets: v.Secrets, Clouds: v.Clouds, Spec: want}.Check(ctx, s, nil)
		switch {
		case fault.Is(err, fault.Unavailable, fault.RateLimited):
			return nil, err
		case err != nil:
			out.Add(fmt.Sprintf("spec.secrets[%d].from", i), "%v", err)
		}
	}
	return out, nil
}

// refuseShared refuses a spec whose controllers share credentials without a consent. Changes without a spec go on, as do those that an earlier
// release has read, unless they change Secrets.
func (v *Versions) refuseShared(ctx context.Context, rec cluster.Record, c wire.UpgradeChange, want cluster.Spec) error {
	if c.Spec == nil || !want.HasIsolation() && len(plan.ChangedSecrets(rec.Spec.Secrets, want.Secrets)) == 0 {
		return nil
	}
	return activities.CredentialSharing{Store: v.Store, Secrets: v.Secrets, Clouds: v.Clouds}.Refuse(ctx, rec.Ref.Name, want)
}
