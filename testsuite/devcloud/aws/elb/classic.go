package elb

import (
	"maps"
	"slices"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// classicPrefix and a name are the ARN of a classic load balancer.
const classicPrefix = "arn:aws:elasticloadbalancing:" + account.Region + ":" + account.AccountID + ":loadbalancer/"

// AddClassic creates a classic load balancer, as a cloud controller manager does. It occupies its subnet and its security groups, and
// forwards nothing.
func (s *Service) AddClassic(name, subnet string, groups []string, tags map[string]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, err := s.account.Network.CreateInterface(account.InterfaceSpec{Subnet: subnet, Groups: groups, Description: "ELB " + name})
	if err != nil {
		return err
	}
	s.classic = append(s.classic, &balancer{
		arn: classicPrefix + name, name: name, vpc: i.VPC, groups: groups, tags: maps.Clone(tags), address: i.Loopback,
		interfaces: []zoneInterface{{subnet, i.Zone, i.ID}},
	})
	return nil
}

// classicServer answers the requests of the API's first version.
func (s *Service) classicServer() *query.Server {
	out := &query.Server{
		Protocol: query.Query, Version: "2012-06-01", Namespace: "http://elasticloadbalancing.amazonaws.com/doc/2012-06-01/",
		Actions: map[string]query.Action{}, Log: s.log,
	}
	on(s, out, "DescribeLoadBalancers", s.describeClassic)
	on(s, out, "DescribeTags", s.describeClassicTags)
	on(s, out, "DeleteLoadBalancer", s.deleteClassic)
	return out
}

// classicNamed returns nil if there is none.
func (s *Service) classicNamed(name string) *balancer {
	if i := slices.IndexFunc(s.classic, func(b *balancer) bool { return b.name == name }); i >= 0 {
		return s.classic[i]
	}
	return nil
}

type classicXML struct {
	LoadBalancerName string   `xml:"LoadBalancerName"`
	DNSName          string   `xml:"DNSName"`
	VPCID            string   `xml:"VPCId"`
	SecurityGroups   []string `xml:"SecurityGroups>member"`
}

type classicPage struct {
	Balancers  []classicXML `xml:"LoadBalancerDescriptions>member"`
	NextMarker string       `xml:"NextMarker,omitempty"`
}

func (s *Service) describeClassic(_ faults.Override, in struct{ Marker string }) (classicPage, error) {
	part, next, err := encoded(s.classic, func(b *balancer) string { return b.name }, nil, in.Marker,
		func(b *balancer) classicXML { return classicXML{b.name, b.address.String(), b.vpc, b.groups} })
	return classicPage{part, next}, err
}

type classicTags struct {
	LoadBalancerName string      `xml:"LoadBalancerName"`
	Tags             []attribute `xml:"Tags>member"`
}

type classicTagsXML struct {
	TagDescriptions []classicTags `xml:"TagDescriptions>member"`
}

func (s *Service) describeClassicTags(_ faults.Override, in struct{ LoadBalancerNames []string }) (out classicTagsXML, err error) {
	if n := len(in.LoadBalancerNames); n == 0 || n > maxDescribed {
		return out, invalid("1 to %d load balancer names must be specified", maxDescribed)
	}
	for _, name := range in.LoadBalancerNames {
		b := s.classicNamed(name)
		if b == nil {
			return out, query.Refuse("LoadBalancerNotFound", "There is no ACTIVE Load Balancer named '%s'", name)
		}
		out.TagDescriptions = append(out.TagDescriptions, classicTags{name, toXML(b.tags).Attributes})
	}
	return out, nil
}

// deleteClassic succeeds if there is none. The interfaces stay for a while.
func (s *Service) deleteClassic(_ faults.Override, in struct{ LoadBalancerName string }) (none, error) {
	if b := s.classicNamed(in.LoadBalancerName); b != nil {
		s.classic = slices.DeleteFunc(s.classic, func(o *balancer) bool { return o == b })
		s.account.Note("DeleteLoadBalancer", b.arn)
		s.later(s.lat.Release, func() { s.release(b) })
	}
	return none{}, nil
}
