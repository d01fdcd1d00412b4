package cluster

import (
	"cmp"
	"encoding/json"
	"slices"
)

// IAM says which roles of the cloud account the cluster's machines and service accounts have, on AWS.
type IAM struct {
	// Roles is "serviceAccounts" (default) for roles of this cluster, which service
	// accounts assume by its OIDC issuer; "controlPlanes" for such roles without an
	// issuer; or "shared" for the worker's instance profiles.
	Roles string `json:"roles,omitempty" jsonschema:"enum=serviceAccounts,enum=controlPlanes,enum=shared"`
	// NodePolicies are the ARNs of managed policies for the roles of all nodes.
	NodePolicies []string `json:"nodePolicies,omitempty" jsonschema:"maxItems=10"`
	// ServiceAccounts get a role each.
	ServiceAccounts []ServiceAccount `json:"serviceAccounts,omitempty" jsonschema:"maxItems=100"`
}

// ServiceAccount is a Kubernetes service account with the permissions of its role.
type ServiceAccount struct {
	// Namespace of the service account.
	Namespace string `json:"namespace"`
	// Name of the service account, which Ichor does not create.
	Name string `json:"name"`
	// Policies are the ARNs of managed policies.
	Policies []string `json:"policies,omitempty" jsonschema:"maxItems=10"`
	// Allow are the statements of an inline policy.
	Allow []Permission `json:"allow,omitempty"`
}

// Permission allows actions on resources.
type Permission struct {
	// Actions are those of IAM, for example "s3:GetObject".
	Actions []string `json:"actions" jsonschema:"minItems=1"`
	// Resources are ARNs, which may have wildcards, or "*".
	Resources []string `json:"resources" text:"free" jsonschema:"minItems=1"`
}

// Values of IAM.Roles. A recorded spec without one is of a cluster with shared roles.
const (
	RolesServiceAccounts = "serviceAccounts"
	RolesControlPlanes   = "controlPlanes"
	RolesShared          = "shared"
)

// IsSet reports whether a spec has any of these settings.
func (i IAM) IsSet() bool { return i.Roles != "" || i.Grants() }

// Grants reports whether the spec asks for permissions that only the cluster's own roles can have.
func (i IAM) Grants() bool { return len(i.NodePolicies)+len(i.ServiceAccounts) > 0 }

// WantsOwn reports whether the cluster is to have roles of its own.
func (i IAM) WantsOwn() bool { return i.Roles == RolesServiceAccounts || i.Roles == RolesControlPlanes }

func (s ServiceAccount) String() string { return s.Namespace + "/" + s.Name }

func (i IAM) normalise() IAM {
	if i.Grants() {
		i.Roles = cmp.Or(i.Roles, RolesServiceAccounts)
	}
	i.NodePolicies, i.ServiceAccounts = slices.Compact(slices.Sorted(slices.Values(i.NodePolicies))), copyList(i.ServiceAccounts)
	for n := range i.ServiceAccounts {
		s := &i.ServiceAccounts[n]
		s.Policies, s.Allow = slices.Compact(slices.Sorted(slices.Values(s.Policies))), copyList(s.Allow)
	}
	slices.SortStableFunc(i.ServiceAccounts, func(a, b ServiceAccount) int { return cmp.Compare(a.String(), b.String()) })
	return i
}

// Roles are those that a cluster has in its cloud account. They may be less than its spec wants.
type Roles struct {
	// MayExist and Issuer say that roles of the cluster, and its OIDC issuer, may exist. They are set before the first create.
	MayExist bool `json:"made,omitempty"`
	Issuer   bool `json:"issuer,omitempty"`
	// Signs says that the cloud trusts the issuer, so that the API servers name it in new tokens. All of them accept it before.
	Signs bool `json:"signs,omitempty"`
	// Machines is MachinesOwn or MachinesControlPlanes; empty if all machines have the worker's roles.
	Machines string `json:"machines,omitempty"`
	// ControlPlanes is the role of control planes, if Machines is set and it is known. The cluster needs no policy on another shared role.
	ControlPlanes string `json:"controlPlanes,omitempty"`
	// Web is how pods assume a role; zero if they cannot.
	Web  WebIdentity `json:"web,omitzero"`
	Pods []PodRole   `json:"pods,omitempty"`
	// Claiming says that volumes may lack the tag by which the cluster's own roles reach them.
	Claiming bool `json:"claiming,omitempty"`
	// Lacks says why the cluster has less than its spec wants, and what to do.
	Lacks string `json:"lacks,omitempty"`
}

// Values of Roles.Machines.
const (
	// MachinesOwn have roles of their cluster.
	MachinesOwn = "own"
	// MachinesControlPlanes have the worker's roles, except that worker nodes never have that of control planes.
	MachinesControlPlanes = "controlPlanes"
)

// WebIdentity is what the cloud's SDKs need in a pod to exchange a token of its service account for a role.
type WebIdentity struct {
	Issuer   string `json:"issuer"`
	Audience string `json:"audience"`
	// Volume has the token, as the file "token" in Folder.
	Volume string `json:"volume"`
	Folder string `json:"folder"`
	// RoleVariable gets the role. Env are the other variables.
	RoleVariable string `json:"roleVariable"`
	Env          []Tag  `json:"env"`
}

// PodRole is the role of the pods of a service account.
type PodRole struct {
	Namespace string `json:"namespace"`
	// Name is empty for a controller that has the role of its control plane.
	Name string `json:"name,omitempty"`
	Role string `json:"role"`
	// Addon, Preset and Container are set for the controller of a preset.
	Addon     string `json:"addon,omitempty"`
	Preset    string `json:"preset,omitempty"`
	Container string `json:"container,omitempty"`
	// Kept says that manifests have taken over the addon's objects. Nothing says when these need the role no more.
	Kept bool `json:"kept,omitempty"`
}

// Needs reports whether a policy on a shared role may reach the cluster's controllers.
func (r Roles) Needs(role string) bool { return r.ControlPlanes == "" || r.ControlPlanes == role }

// tokenSeconds is the lifetime of the token, which the kubelet renews. A rotation of the service account key waits that long.
const tokenSeconds = 3600

// TokenVolume returns the pod's volume with the token, and its mount.
func (w WebIdentity) TokenVolume() (volume, mount map[string]any) {
	token := map[string]any{"serviceAccountToken": map[string]any{"audience": w.Audience, "expirationSeconds": tokenSeconds, "path": "token"}}
	return map[string]any{"name": w.Volume, "projected": map[string]any{"sources": []any{token}}},
		map[string]any{"name": w.Volume, "mountPath": w.Folder, "readOnly": true}
}

// RoleAnnotation has the role of a controller, so that its pods are replaced when that changes: SDKs keep credentials for an hour.
const RoleAnnotation = "ichor.dev/role"

// PatchOf returns the strategic merge patch that gives the Deployment of an addon its role, to follow other patches; empty if it has none.
func (r Roles) PatchOf(addon string) string {
	i := slices.IndexFunc(r.Pods, func(p PodRole) bool { return p.Addon == addon })
	if i < 0 {
		return ""
	}
	role := r.Pods[i]
	template := map[string]any{"metadata": map[string]any{"annotations": map[string]string{RoleAnnotation: role.Role}}}
	if role.Name != "" {
		env := []map[string]string{{"name": r.Web.RoleVariable, "value": role.Role}}
		for _, v := range r.Web.Env {
			env = append(env, map[string]string{"name": v.Key, "value": v.Value})
		}
		volume, mount := r.Web.TokenVolume()
		container := map[string]any{"name": role.Container, "env": env, "volumeMounts": []any{mount}}
		template["spec"] = map[string]any{"volumes": []any{volume}, "containers": []any{container}}
	}
	patch, _ := json.Marshal(map[string]any{ // it has only strings, numbers and booleans
		"apiVersion": "apps/v1", "kind": "Deployment", "metadata": map[string]string{"name": "controller"}, "spec": map[string]any{"template": template},
	})
	return "\n---\n" + string(patch) + "\n"
}
