// Package access lists the rights that a request to AWS needs: one for each resource that it
// reads, changes or creates, with the condition keys that a policy can use, as in AWS' service
// authorization reference. A request that it does not know needs the right to everything,
// which no narrow policy grants.
package access

import (
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/roles"
)

// Rights looks up resources, because conditions of policies refer to their tags.
type Rights struct {
	Account *account.Account
	// Balanced returns the tags of a load balancer, target group or listener; false
	// if there is none.
	Balanced func(arn string) (map[string]string, bool)
	// Roles has the entities of IAM.
	Roles *roles.Service
	// Linked says whether the account has a role that belongs to a service.
	Linked func(service string) bool
}

// Prefixes of ARNs. Images and snapshots belong to no account.
const (
	ec2ARN   = "arn:aws:ec2:" + account.Region + ":" + account.AccountID + ":"
	mediaARN = "arn:aws:ec2:" + account.Region + "::"
	roleARN  = account.IAM + "role/"
	elbARN   = "arn:aws:elasticloadbalancing:" + account.Region + ":" + account.AccountID + ":"
	s3ARN    = "arn:aws:s3:::"
	quotaARN = "arn:aws:servicequotas:" + account.Region + ":" + account.AccountID + ":"
)

// arn returns the ARN of an EC2 resource; the id "*" stands for one that does not exist yet.
func arn(kind, id string) string {
	if kind == "image" || kind == "snapshot" {
		return mediaARN + kind + "/" + id
	}
	return ec2ARN + kind + "/" + id
}

// context has the values that the conditions of a policy compare, by condition key.
type context = map[string][]string

// requested returns the condition keys for the tags in a request.
func requested(tags map[string]string) context {
	out := prefixed("aws:RequestTag/", tags)
	if len(tags) > 0 {
		out["aws:TagKeys"] = slices.Sorted(maps.Keys(tags))
	}
	return out
}

func prefixed(prefix string, tags map[string]string) context {
	out := context{}
	for k, v := range tags {
		out[prefix+k] = []string{v}
	}
	return out
}

// on returns the right to act on a resource with these tags; there is false if it does not
// exist.
func on(action, resource string, request context, tags map[string]string, there bool) iam.Need {
	c := prefixed("aws:ResourceTag/", tags)
	maps.Copy(c, request)
	return iam.Need{Action: action, Resource: resource, Context: c, Missing: !there}
}

// onExisting returns the right to act on an existing EC2 resource.
func (r Rights) onExisting(action, id string, request context) iam.Need {
	kind, tags, ok := r.Account.Known(id)
	return on(action, arn(kind, id), request, tags, ok)
}

// onNew returns the rights to create a resource and to tag it.
func onNew(service, action, resource string, tags map[string]string) []iam.Need {
	out := []iam.Need{{Action: service + ":" + action, Resource: resource, Context: requested(tags)}}
	if len(tags) > 0 {
		out = append(out, tagging(service, action, resource, tags))
	}
	return out
}

// tagging returns the right to tag the resource that an action creates.
func tagging(service, action, resource string, tags map[string]string) iam.Need {
	verb := "CreateTags"
	if service == "elasticloadbalancing" {
		verb = "AddTags"
	}
	c := requested(tags)
	c[service+":CreateAction"] = []string{action}
	return iam.Need{Action: service + ":" + verb, Resource: resource, Context: c}
}

// serviceRole returns the right to create the service-linked role of a service, which AWS does
// when an account uses the service for the first time.
func (r Rights) serviceRole(service, name string) []iam.Need {
	if r.Linked(service) {
		return nil
	}
	return []iam.Need{{
		Action: "iam:CreateServiceLinkedRole", Resource: roleARN + "aws-service-role/" + service + "/" + name,
		Context: context{"iam:AWSServiceName": {service}},
	}}
}

func anything(action string) []iam.Need { return []iam.Need{{Action: action, Resource: "*"}} }

// reads reports whether an action only reads; such actions name no resources.
func reads(action string) bool { return strings.HasPrefix(action, "Describe") }
