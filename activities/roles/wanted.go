package roles

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preset"
)

// desiredRoles are the roles that a cluster is to have of its own, and the pods that use them. The first role is that of control planes.
type desiredRoles struct {
	roles []cloud.Role
	pods  []cluster.PodRole
}

// wanted returns the roles for a record. A controller gets that of its service account if the API servers sign with the cluster's issuer, and else
// that of control planes. It keeps its role while objects of its addon are left.
func wanted(rec cluster.Record) (w desiredRoles) {
	nodes := cluster.ServiceAccount{Policies: rec.Spec.IAM.NodePolicies}
	w.roles = []cloud.Role{{Machines: cluster.RoleControlPlane, ServiceAccount: nodes}, {Machines: cluster.RoleWorker, ServiceAccount: nodes}}
	for _, a := range rec.Spec.Addons {
		if container := preset.Controller(a); container != "" {
			pod := cluster.PodRole{Namespace: a.Namespace, Addon: a.Name, Preset: a.Rendered.Preset, Container: container}
			if rec.Roles.Signs {
				pod.Name = a.Rendered.ServiceAccount
			}
			w.pods = append(w.pods, pod)
		}
	}
	for _, p := range rec.Roles.Pods {
		left := func(f cluster.FormerAddon) bool { return f.Name == p.Addon }
		if _, has := rec.Spec.Addon(p.Addon); p.Addon != "" && !has && (p.Kept || slices.ContainsFunc(rec.Former.Addons, left)) {
			if !rec.Roles.Signs {
				p.Name = ""
			}
			w.pods = append(w.pods, p)
		}
	}
	if rec.Roles.Signs {
		for _, s := range rec.Spec.IAM.ServiceAccounts {
			w.roles, w.pods = append(w.roles, cloud.Role{ServiceAccount: s}), append(w.pods, cluster.PodRole{Namespace: s.Namespace, Name: s.Name})
		}
	}
	for _, p := range w.pods {
		if w.roleOf(p) < 0 {
			w.roles = append(w.roles, cloud.Role{ServiceAccount: cluster.ServiceAccount{Namespace: p.Namespace, Name: p.Name}})
		}
		if role := &w.roles[w.roleOf(p)]; p.Preset != "" {
			role.Presets = append(role.Presets, p.Preset)
		}
	}
	return w
}

// roleOf returns the index of the role of some pods, or -1.
func (w desiredRoles) roleOf(p cluster.PodRole) int {
	if p.Name == "" {
		return 0
	}
	return slices.IndexFunc(w.roles, func(r cloud.Role) bool { return r.Namespace == p.Namespace && r.Name == p.Name })
}

func (w desiredRoles) has(p cluster.PodRole) bool {
	return slices.ContainsFunc(w.pods, func(o cluster.PodRole) bool { o.Role = p.Role; return o == p })
}

// recorded returns what a record is to have when these roles exist.
func (w desiredRoles) recorded(rec cluster.Record, made cloud.RolesResult) cluster.Roles {
	hasVolumes := rec.Phase == cluster.PhaseReady || rec.Recovery != nil
	out := cluster.Roles{
		Machines: cluster.MachinesOwn, ControlPlanes: made.IDs[0], Lacks: rec.Roles.Lacks,
		Claiming: rec.Roles.Claiming || hasVolumes && rec.Roles.Machines != cluster.MachinesOwn,
	}
	for _, p := range w.pods {
		p.Role = made.IDs[w.roleOf(p)]
		out.Pods = append(out.Pods, p)
	}
	if rec.Roles.Signs {
		out.Web = made.Web
	} else if rec.Spec.IAM.Roles == cluster.RolesServiceAccounts { // a corrective change and an unfinished creation change no issuer
		out.Lacks = cmp.Or(out.Lacks, "the cluster does not use its OIDC issuer yet, so service accounts have no roles until the next apply")
	}
	return out
}

// dueControllers returns the addons with permissions in the cloud that are not as the record says.
func dueControllers(rec cluster.Record) (out []string) {
	for _, a := range rec.Spec.Addons {
		if preset.Controller(a) != "" && rec.LacksAddon(a.Name) {
			out = append(out, a.Name)
		}
	}
	return out
}

// lacking returns the warnings for what a cluster has less than its spec says.
func lacking(rec cluster.Record) (out []string) {
	if rec.Roles.Lacks != "" {
		out = append(out, rec.Roles.Lacks)
	}
	if len(rec.Spec.IAM.ServiceAccounts) > 0 && plan.Newer("v1.36.0", rec.Spec.Kubernetes.Version) {
		out = append(out, "before Kubernetes v1.36, pods do not get the roles of their service accounts by themselves; "+
			"upgrade it, or give them the token and the variables that the reference of the cloud lists")
	}
	return out
}
