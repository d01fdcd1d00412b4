package aws

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// policies are those of nodes, of control planes, and of presets by their names.
//
//go:embed policies/*.json
var policies embed.FS

// partition is where ARNs and principals of an account are.
type partition struct{ name, account, region string }

// caller returns the partition of the credentials.
func (a *account) caller(ctx context.Context) (partition, error) {
	const op = "read account"
	out, err := read(ctx, a.calls, op, a.sts.GetCallerIdentity, &sts.GetCallerIdentityInput{})
	if err != nil {
		return partition{}, err
	}
	who, _ := arn.Parse(sdk.ToString(out.Arn)) // only roles need its partition
	if sdk.ToString(out.Account) == "" {
		return partition{}, fault.New(fault.Internal, op, "the answer has no account")
	}
	return partition{name: who.Partition, account: *out.Account, region: a.region}, nil
}

func (p partition) arn(resource string) string {
	return arn.ARN{Partition: p.name, Service: "iam", AccountID: p.account, Resource: resource}.String()
}

// boundary limits all roles that the worker creates. Only the account's administrators can change it.
func (p partition) boundary() string { return p.arn("policy/ichor-boundary") }

// issuerHost is the issuer as IAM names it in ARNs and conditions.
func (p partition) issuerHost(owner cluster.Ref) string {
	return strings.TrimPrefix(catalog.AWSIssuer(owner.UID, p.region), "https://")
}

func (p partition) provider(owner cluster.Ref) string {
	return p.arn("oidc-provider/" + p.issuerHost(owner))
}

// rolePath is that of a cluster's roles and instance profiles.
func rolePath(owner cluster.Ref) string { return "/ichor/" + owner.UID + "/" }

// roleName has at most the 64 characters that IAM allows, and is unique in the account.
func roleName(owner cluster.Ref, purpose string) string {
	readable := "ichor-" + owner.Name + "-" + strings.ReplaceAll(purpose, "/", ".")
	return fmt.Sprintf("%.51s-%.12s", readable, cloud.Fingerprint("role", owner.UID, purpose))
}

// machineRoleName is the name of the role of some machines, and of its instance profile.
func machineRoleName(owner cluster.Ref, role cluster.Role) string {
	if role == cluster.RoleControlPlane {
		return roleName(owner, "control-planes")
	}
	return roleName(owner, "workers")
}

// roleSpec is a role as IAM is to have it.
type roleSpec struct {
	name, description, trust string
	profile                  bool
	inline                   map[string]string // documents by name
	attached                 []string
}

type object = map[string]any

func document(statements ...object) string {
	text, _ := json.Marshal(object{"Version": "2012-10-17", "Statement": statements}) // it has only strings
	return string(text)
}

// roleSpec returns what IAM needs of a role. Errors: Internal for a preset without a policy.
func (p partition) roleSpec(owner cluster.Ref, r cloud.Role) (roleSpec, error) {
	out := roleSpec{profile: r.Machines != "", inline: map[string]string{}, attached: r.Policies}
	files := r.Presets
	if out.profile {
		service := "ec2.amazonaws.com"
		if p.name == "aws-cn" {
			service += ".cn"
		}
		out.name, out.description = machineRoleName(owner, r.Machines), "Machines of cluster "+owner.Name
		out.trust = document(object{"Effect": "Allow", "Principal": object{"Service": service}, "Action": "sts:AssumeRole"})
		if files = append(slices.Clip(files), "nodes"); r.Machines == cluster.RoleControlPlane {
			files = append(files, "control-planes")
		}
	} else {
		host := p.issuerHost(owner)
		out.name, out.description = roleName(owner, r.String()), "Service account "+r.String()+" of cluster "+owner.Name
		out.trust = document(object{
			"Effect": "Allow", "Principal": object{"Federated": p.provider(owner)}, "Action": "sts:AssumeRoleWithWebIdentity",
			"Condition": object{"StringEquals": object{host + ":sub": "system:serviceaccount:" + r.Namespace + ":" + r.Name, host + ":aud": audience}},
		})
	}
	names := strings.NewReplacer("PARTITION", p.name, "CLUSTER_NAME", owner.Name, "CLUSTER_UID", owner.UID)
	for _, name := range files {
		var compact bytes.Buffer
		text, err := policies.ReadFile("policies/" + name + ".json")
		if err != nil || json.Compact(&compact, text) != nil {
			return out, fault.New(fault.Internal, "plan role "+out.name, "there is no policy for %s", name)
		}
		out.inline[name] = names.Replace(compact.String())
	}
	var allowed []object
	for _, a := range r.Allow {
		allowed = append(allowed, object{"Effect": "Allow", "Action": a.Actions, "Resource": a.Resources})
	}
	if len(allowed) > 0 {
		out.inline["spec"] = document(allowed...)
	}
	return out, nil
}

// readPolicy returns the document of a managed policy.
func (a *account) readPolicy(ctx context.Context, arn string) (string, error) {
	op := "read the policy " + lastPart(arn)
	var got struct {
		Version  string `xml:"GetPolicyResult>Policy>DefaultVersionId"`
		Document string `xml:"GetPolicyVersionResult>PolicyVersion>Document"`
	}
	err := a.callIAM(ctx, httpcall.Read, op, &got, "GetPolicy", "PolicyArn", arn)
	if err == nil {
		err = a.callIAM(ctx, httpcall.Read, op, &got, "GetPolicyVersion", "PolicyArn", arn, "VersionId", got.Version)
	}
	text, _ := url.PathUnescape(got.Document) // what cannot be read allows nothing
	return text, err
}

// oneOrMore is a list that policies may write as its only element.
type oneOrMore[T any] []T

// UnmarshalJSON implements json.Unmarshaler.
func (l *oneOrMore[T]) UnmarshalJSON(text []byte) error {
	if !bytes.HasPrefix(text, []byte("[")) {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	return json.Unmarshal(text, (*[]T)(l))
}

// allowedActions returns the patterns of actions that a policy allows on some resource.
func allowedActions(document string) (out []string) {
	var policy struct {
		Statement oneOrMore[struct {
			Effect            string
			Action, NotAction oneOrMore[string]
		}]
	}
	_ = json.Unmarshal([]byte(document), &policy) // IAM has accepted it
	for _, s := range policy.Statement {
		if s.Effect != "Allow" {
			continue
		}
		if out = append(out, s.Action...); len(s.NotAction) > 0 {
			out = append(out, "*")
		}
	}
	return out
}

// mostActions limits those that a warning names.
const mostActions = 5

// beyondBoundary names the actions of each role that the boundary does not have. Pods would be refused them with no word of the cause.
func (r *ownRoles) beyondBoundary(ctx context.Context, in partition, roles []roleSpec) (out []string, _ error) {
	boundary, err := r.readPolicy(ctx, in.boundary())
	if err != nil {
		return nil, err
	}
	bounds := allowedActions(boundary)
	within := func(action string) bool {
		return slices.ContainsFunc(bounds, func(bound string) bool { return matches(bound, action) || matches(action, bound) })
	}
	for _, role := range roles {
		var actions []string
		for _, text := range role.inline {
			actions = append(actions, allowedActions(text)...)
		}
		for _, arn := range role.attached {
			text, err := r.readPolicy(ctx, arn)
			if err != nil && !notReadable(err) {
				return nil, err
			}
			actions = append(actions, allowedActions(text)...)
		}
		lacks := slices.Compact(slices.Sorted(slices.Values(slices.DeleteFunc(actions, within))))
		if n := len(lacks) - mostActions; n > 0 {
			lacks = append(lacks[:mostActions], fmt.Sprintf("%d more", n))
		}
		if len(lacks) > 0 {
			out = append(out, fmt.Sprintf("the permissions boundary keeps role %s from %s; %s", role.name, strings.Join(lacks, ", "), remedy.WidenBoundary()))
		}
	}
	return out, nil
}

func matches(pattern, action string) bool {
	ok, _ := path.Match(strings.ToLower(pattern), strings.ToLower(action)) // actions have no other wildcards than * and ?
	return ok
}
