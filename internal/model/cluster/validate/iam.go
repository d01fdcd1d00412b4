package validate

import (
	"cmp"
	"regexp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Limits of IAM. The first is AWS' default quota for a role; the second keeps records small.
const (
	maxPolicies        = 10
	maxServiceAccounts = 100
)

var (
	policyARN   = regexp.MustCompile(`^arn:[a-z-]+:iam::(aws|[0-9]{12}):policy/[\w+=,.@/-]+$`)
	iamAction   = regexp.MustCompile(`^[a-zA-Z0-9-]+:[a-zA-Z0-9*?]+$`)
	iamResource = regexp.MustCompile(`^(\*|arn:[^:]+:[^:]+:[^:]*:[^:]*:.+)$`)
)

func checkIAM(i cluster.IAM, p *input.Problems) {
	switch {
	case i.Roles != "" && i.Roles != cluster.RolesShared && !i.WantsOwn():
		p.Add("spec.iam.roles", "must be serviceAccounts, controlPlanes or shared")
	case len(i.ServiceAccounts) > 0 && cmp.Or(i.Roles, cluster.RolesServiceAccounts) != cluster.RolesServiceAccounts:
		p.Add("spec.iam.serviceAccounts", "need the cluster's OIDC issuer; remove spec.iam.roles")
	case len(i.NodePolicies) > 0 && i.Roles == cluster.RolesShared:
		p.Add("spec.iam.nodePolicies", "would also reach other clusters through shared roles; remove spec.iam.roles")
	case len(i.ServiceAccounts) > maxServiceAccounts:
		p.Add("spec.iam.serviceAccounts", "has %d entries, and the limit is %d", len(i.ServiceAccounts), maxServiceAccounts)
	}
	checkPolicies("spec.iam.nodePolicies", i.NodePolicies, p)
	seen := map[string]bool{}
	for n, s := range i.ServiceAccounts {
		field := input.Indexed("spec.iam.serviceAccounts", n)
		if seen[s.String()] {
			p.Add(field, "names %s again; give it one entry", s)
		}
		seen[s.String()] = true
		checkServiceAccount(s, field, p)
	}
}

func checkServiceAccount(s cluster.ServiceAccount, field string, p *input.Problems) {
	if why := BadLabel(s.Namespace, 63); why != "" {
		p.Add(field+".namespace", "%s", why)
	}
	if why := badSubdomain(s.Name); why != "" {
		p.Add(field+".name", "%s", why)
	}
	checkPolicies(field+".policies", s.Policies, p)
	for n, a := range s.Allow {
		each := func(name string, list []string, form *regexp.Regexp, example string) {
			at := input.Indexed(field+".allow", n) + name
			if len(list) == 0 {
				p.Add(at, "is required, for example [%s]", example)
			}
			for k, text := range list {
				if !form.MatchString(text) {
					p.Add(input.Indexed(at, k), "must have the form of %s", example)
				}
			}
		}
		each(".actions", a.Actions, iamAction, "s3:GetObject")
		each(".resources", a.Resources, iamResource, `"arn:aws:s3:::BUCKET/*"`)
	}
}

func checkPolicies(field string, arns []string, p *input.Problems) {
	if len(arns) > maxPolicies {
		p.Add(field, "has %d entries, and a role takes %d", len(arns), maxPolicies)
	}
	for n, arn := range arns {
		if !policyARN.MatchString(arn) {
			p.Add(input.Indexed(field, n), "must be the ARN of a managed policy, for example arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess")
		}
	}
}
