package cluster

import (
	"cmp"
	"regexp"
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

// Limits of IAM. The first is AWS' default quota for a role; the second keeps records small.
const (
	maxPolicies        = 10
	maxServiceAccounts = 100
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

var (
	policyARN   = regexp.MustCompile(`^arn:[a-z-]+:iam::(aws|[0-9]{12}):policy/[\w+=,.@/-]+$`)
	iamAction   = regexp.MustCompile(`^[a-zA-Z0-9-]+:[a-zA-Z0-9*?]+$`)
	iamResource = regexp.MustCompile(`^(\*|arn:[^:]+:[^:]+:[^:]*:[^:]*:.+)$`)
)

func (i IAM) validate(p *Problems) {
	switch {
	case i.Roles != "" && i.Roles != RolesShared && !i.WantsOwn():
		p.Add("spec.iam.roles", "must be serviceAccounts, controlPlanes or shared")
	case len(i.ServiceAccounts) > 0 && cmp.Or(i.Roles, RolesServiceAccounts) != RolesServiceAccounts:
		p.Add("spec.iam.serviceAccounts", "need the cluster's OIDC issuer; remove spec.iam.roles")
	case len(i.NodePolicies) > 0 && i.Roles == RolesShared:
		p.Add("spec.iam.nodePolicies", "would also reach other clusters through shared roles; remove spec.iam.roles")
	case len(i.ServiceAccounts) > maxServiceAccounts:
		p.Add("spec.iam.serviceAccounts", "has %d entries, and the limit is %d", len(i.ServiceAccounts), maxServiceAccounts)
	}
	validatePolicies("spec.iam.nodePolicies", i.NodePolicies, p)
	seen := map[string]bool{}
	for n, s := range i.ServiceAccounts {
		field := Indexed("spec.iam.serviceAccounts", n)
		if seen[s.String()] {
			p.Add(field, "names %s again; give it one entry", s)
		}
		seen[s.String()] = true
		s.validate(field, p)
	}
}

func (s ServiceAccount) validate(field string, p *Problems) {
	if why := BadLabel(s.Namespace, 63); why != "" {
		p.Add(field+".namespace", "%s", why)
	}
	if why := badSubdomain(s.Name); why != "" {
		p.Add(field+".name", "%s", why)
	}
	validatePolicies(field+".policies", s.Policies, p)
	for n, a := range s.Allow {
		each := func(name string, list []string, form *regexp.Regexp, example string) {
			at := Indexed(field+".allow", n) + name
			if len(list) == 0 {
				p.Add(at, "is required, for example [%s]", example)
			}
			for k, text := range list {
				if !form.MatchString(text) {
					p.Add(Indexed(at, k), "must have the form of %s", example)
				}
			}
		}
		each(".actions", a.Actions, iamAction, "s3:GetObject")
		each(".resources", a.Resources, iamResource, `"arn:aws:s3:::BUCKET/*"`)
	}
}

func validatePolicies(field string, arns []string, p *Problems) {
	if len(arns) > maxPolicies {
		p.Add(field, "has %d entries, and a role takes %d", len(arns), maxPolicies)
	}
	for n, arn := range arns {
		if !policyARN.MatchString(arn) {
			p.Add(Indexed(field, n), "must be the ARN of a managed policy, for example arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess")
		}
	}
}
