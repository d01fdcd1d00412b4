package aws

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Marks of the vendor's controllers.
const (
	// tagService is on the load balancers and target groups of the cloud controller manager, beside clusterTag.
	tagService = "kubernetes.io/service-name"
	// tagControllerCluster has the name of the cluster on all that the AWS Load Balancer Controller makes.
	tagControllerCluster = "elbv2.k8s.aws/cluster"
)

// serviceGroup matches the names of the cloud controller manager's security groups, which have only clusterTag: those of classic load
// balancers, and those of network load balancers (its GetSecurityGroupNameForNLB).
var serviceGroup = regexp.MustCompile(`^k8s-(elb-a[0-9a-f]{31}|[a-z0-9]{1,8}-[a-z0-9]{1,8}-[0-9a-f]{10})$`)

// balancerPart is a load balancer, a target group or a security group.
type balancerPart struct {
	kind, id, name, vpc, host string
	tags                      map[string]string
	// users are the ids of the load balancers that use it.
	users []string
	// groups are those of a load balancer, and rules those of a security group.
	groups []string
	rules  []types.IpPermission
}

func (b balancerPart) isBalancer() bool { return b.kind == kindLoadBalancer || b.kind == kindClassic }

// madeFor reports whether a controller of a cluster with this name made it. Ichor's own resources have clusterTag, too.
func (b balancerPart) madeFor(name string) bool {
	ofService := b.tags[tagService] != "" || b.kind == kindSecurityGroup && serviceGroup.MatchString(b.name)
	return b.tags[tagCluster] == "" && (b.tags[tagControllerCluster] == name || ofService && b.tags[clusterTag(name)] == "owned")
}

// object returns the listed object of a load balancer, "" if there is none. The cloud controller manager names it after the uid of
// the Service (DefaultLoadBalancerName of k8s.io/cloud-provider); the other controller shows it only in the object's status.
func (b balancerPart) object(listed []cluster.BalancerObject) string {
	for _, l := range listed {
		name := "a" + strings.ReplaceAll(l.UID, "-", "")
		hasHost := slices.ContainsFunc(l.Hosts, func(h string) bool { return strings.EqualFold(h, b.host) })
		if b.isBalancer() && (l.UID != "" && b.name == name[:min(len(name), 32)] || b.tags[tagControllerCluster] != "" && hasHost) {
			return l.Object
		}
	}
	return ""
}

// FindBalancers implements cloud.Cleaner. Controllers tag with the name of their cluster, and names repeat. So the tags are proof only
// in a VPC that Ichor has created for the cluster and that no namesake uses. In others a load balancer has to be that of a listed
// object, and a target group or security group that of such a load balancer.
func (p *Provider) FindBalancers(ctx context.Context, req cloud.FindBalancersRequest) ([]cluster.ControllerResource, error) {
	ctx = httpcall.WithReadRetries(ctx)
	var vpcs []string
	if req.Existing != nil {
		vpcs = []string{req.Existing.Network}
	} else {
		own, err := p.endpoint.network.vpcs().List(ctx, req.Owner)
		if err != nil {
			return nil, err
		}
		for _, v := range own {
			vpcs = append(vpcs, v.ID)
		}
	}
	if len(vpcs) == 0 {
		return nil, nil
	}
	parts, err := p.balancerParts(ctx, req.Owner, vpcs)
	if err != nil {
		return nil, err
	}
	return confirmParts(req, parts), nil
}

// confirmParts decides about the parts in a cluster's VPC. Load balancers come first among them.
func confirmParts(req cloud.FindBalancersRequest, parts []balancerPart) []cluster.ControllerResource {
	ref := req.Owner.Cluster
	shared := req.Existing != nil || slices.ContainsFunc(parts, func(b balancerPart) bool {
		return b.tags[tagCluster] != "" && b.tags[tagCluster] != ref.UID && b.tags[clusterTag(ref.Name)] != ""
	})
	var out []cluster.ControllerResource
	goes := map[string]bool{}
	for _, b := range parts {
		r := cluster.ControllerResource{Kind: b.kind, ID: b.id, Name: b.name}
		object := b.object(req.Listed)
		if object != "" {
			r.Name = object
		}
		switch {
		case b.madeFor(ref.Name):
			proven := !shared || object != "" || len(b.users) > 0 || slices.Contains(req.Confirmed, b.id)
			r.Stays = b.stays(ref, parts, goes, proven)
		case !shared && b.isBalancer() && b.tags[tagCluster] == "":
			r.Stays = "it is in the cluster's VPC, but has no tags of its controllers"
		default:
			continue
		}
		goes[b.id] = r.Stays == ""
		out = append(out, r)
	}
	return out
}

// stays says why a part with the tags of the cluster's controllers is not deleted; empty if it is. goes has the load balancers that are.
func (b balancerPart) stays(ref cluster.Ref, parts []balancerPart, goes map[string]bool, proven bool) string {
	if !proven {
		return "no listed object refers to it, and another cluster with the name " + ref.Name + " may use the VPC"
	}
	for _, user := range b.users {
		if !goes[user] {
			return "the load balancer " + user + " uses it"
		}
	}
	for _, o := range parts {
		if o.id != b.id && o.tags[tagCluster] != ref.UID && len(rulesFrom(o.rules, b.id)) > 0 {
			return "a rule of the security group " + o.id + " names it"
		}
	}
	return ""
}
