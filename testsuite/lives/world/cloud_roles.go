package world

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Faults of an account on AWS.
const (
	RolesRefused  Fault = "the worker may not create roles"
	RolesAway     Fault = "IAM does not answer"
	IssuerRefused Fault = "the account forbids a public issuer"
	NoSharedRole  Fault = "the worker has no instance profile"
)

// SharedRole is that of the worker's instance profile.
const SharedRole = "ichor-nodes"

// iamState has the policies of roles by their names, and the key sets of issuers by the uids of their clusters.
type iamState struct {
	policies map[string][]string
	issuers  map[string]string
}

// Roles returns the policies of all roles that have some. The name of a cluster's role begins with that of the cluster.
func (w *World) Roles() map[string][]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := maps.Clone(w.iam.policies)
	maps.DeleteFunc(out, func(_ string, policies []string) bool { return len(policies) == 0 })
	return out
}

// IssuerKeys returns the key set that the cloud trusts for a cluster; empty if there is none.
func (w *World) IssuerKeys(ref cluster.Ref) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.iam.issuers[ref.UID]
}

// withRoles is an account on AWS.
type withRoles struct{ account }

var _ cloud.OwnRoles = withRoles{}

func roleName(owner cluster.Ref, purpose string) string { return owner.Name + "/" + purpose }

// roleOf returns the role of a machine for a value of cluster.Roles.Machines.
func roleOf(owner cluster.Ref, role cluster.Role, machines string) string {
	switch {
	case machines == cluster.MachinesOwn:
		return roleName(owner, string(role))
	case machines == cluster.MachinesControlPlanes && role == cluster.RoleWorker:
		return ""
	}
	return SharedRole
}

// allowed carries out a request that needs the policy for roles. It is a write only if it changes something.
func (a withRoles) allowed(ctx context.Context, same func() bool, change func()) error {
	var done bool
	err := a.read(ctx, func() error {
		if a.w.faults[RolesAway] {
			return fault.New(fault.Unavailable, "call IAM", "no answer")
		}
		if done = same(); a.w.faults[RolesRefused] {
			return fault.New(fault.Unauthorized, "call IAM", "access is denied; %s", remedy.AllowOwnRoles())
		}
		return nil
	})
	if err != nil || done {
		return err
	}
	return a.write(ctx, func() error { change(); return nil })
}

func (a withRoles) CheckRoles(ctx context.Context) error {
	return a.allowed(ctx, func() bool { return true }, nil)
}

func (a withRoles) EnsureRoles(ctx context.Context, owner cluster.Ref, roles []cloud.Role, prune bool) (out cloud.RolesResult, _ error) {
	out.Web = cluster.WebIdentity{Issuer: catalog.AWSIssuer(owner.UID, "eu-central-1"), RoleVariable: "AWS_ROLE_ARN"}
	wanted := map[string][]string{}
	for _, r := range roles {
		name := roleName(owner, string(r.Machines))
		if r.Machines == "" {
			name = roleName(owner, r.String())
		}
		out.IDs, wanted[name] = append(out.IDs, name), slices.Concat([]string{"base"}, r.Presets, r.Policies)
	}
	next := func() map[string][]string {
		all := maps.Clone(a.w.iam.policies)
		maps.DeleteFunc(all, func(name string, _ []string) bool { return prune && strings.HasPrefix(name, roleName(owner, "")) })
		for name, policies := range wanted {
			all[name] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all[name], policies))))
		}
		return all
	}
	return out, a.allowed(ctx, func() bool { return fmt.Sprint(next()) == fmt.Sprint(a.w.iam.policies) }, func() { a.w.iam.policies = next() })
}

func (a withRoles) EnsureIssuer(ctx context.Context, owner cluster.Ref, keys []byte) error {
	if a.w.has(IssuerRefused) {
		return fault.New(fault.Invalid, "publish the bucket", "the account forbids public buckets")
	}
	return a.allowed(ctx, func() bool { return a.w.iam.issuers[owner.UID] == string(keys) }, func() { a.w.iam.issuers[owner.UID] = string(keys) })
}

func (a withRoles) DeleteIssuer(ctx context.Context, owner cluster.Ref) error {
	return a.allowed(ctx, func() bool { return a.w.iam.issuers[owner.UID] == "" }, func() { delete(a.w.iam.issuers, owner.UID) })
}

func (a withRoles) AssignRoles(ctx context.Context, owner cluster.Ref, machines string) error {
	wrong := func() []*machine {
		return slices.DeleteFunc(a.w.existing(), func(m *machine) bool { return m.cluster() != owner || m.built.Role == roleOf(owner, m.Role, machines) })
	}
	var none bool
	if err := a.read(ctx, func() error { none = len(wrong()) == 0; return nil }); err != nil || none {
		return err
	}
	return a.allowed(ctx, func() bool { return false }, func() {
		for _, m := range wrong() {
			m.built.Role = roleOf(owner, m.Role, machines)
		}
	})
}

func (a withRoles) ClaimVolumes(ctx context.Context, _ cluster.Ref, _ []string) error {
	return a.CheckRoles(ctx)
}

func (a withRoles) ControlPlaneRole(ctx context.Context) (string, error) {
	if a.w.has(NoSharedRole) {
		return "", fault.New(fault.Invalid, "find the role of machines", "the worker names no instance profile")
	}
	return SharedRole, a.read(ctx, func() error { return nil })
}

func (a withRoles) MachineRoles(ctx context.Context) ([]string, error) {
	role, err := a.ControlPlaneRole(ctx)
	return []string{role}, err
}

func (a withRoles) HasPolicy(ctx context.Context, role, policy string) (has bool, err error) {
	err = a.read(ctx, func() error { has = slices.Contains(a.w.iam.policies[role], policy); return nil })
	return has, err
}

func (a withRoles) AttachPolicy(ctx context.Context, role, policy string) error {
	return a.write(ctx, func() error {
		a.w.iam.policies[role] = slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(a.w.iam.policies[role]), policy))))
		return nil
	})
}

func (a withRoles) DetachPolicy(ctx context.Context, role, policy string) error {
	return a.write(ctx, func() error {
		a.w.iam.policies[role] = slices.DeleteFunc(slices.Clone(a.w.iam.policies[role]), func(p string) bool { return p == policy })
		return nil
	})
}

// GivePodsRoles implements activities.KubeAPI.
func (k kubeAPI) GivePodsRoles(ctx context.Context, _ cluster.Roles) error { return k.Ready(ctx) }

var signsWithIssuer = regexp.MustCompile(`service-account-issuer:\s+- (https://ichor-oidc-\S+)`)

// Signs returns the OIDC issuer that the API server of a config names in its tokens; empty if that is the endpoint.
func Signs(config string) string {
	if found := signsWithIssuer.FindStringSubmatch(config); found != nil {
		return found[1]
	}
	return ""
}

// checkIssuer notes a config with which an API server would make tokens that another one refuses.
func (w *World) checkIssuer(m *machine, c *config) {
	issuer := Signs(c.text)
	for _, o := range w.existing() {
		if issuer != "" && o != m && o.cluster() == m.cluster() && o.controlPlane() && o.up() && !strings.Contains(o.active.text, issuer) {
			w.violate(m, "%s refuses its tokens", o.Name)
		}
	}
}
