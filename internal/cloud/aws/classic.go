package aws

import (
	"context"
	"strconv"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/aws/query"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// kindClassic is what the cloud controller manager makes by default. Its id is its name.
const kindClassic = "classic-load-balancer"

// callClassic makes one call to the API of classic load balancers. That is an older version of the API of the others, with the same
// URL and the same names in policies.
func (a *account) callClassic(ctx context.Context, r httpcall.Request, out any, parameters ...string) error {
	o := a.elb.Options()
	at, err := o.EndpointResolverV2.ResolveEndpoint(ctx, elb.EndpointParameters{
		Region: sdk.String(a.region), Endpoint: o.BaseEndpoint,
		UseFIPS:      sdk.Bool(o.EndpointOptions.UseFIPSEndpoint == sdk.FIPSEndpointStateEnabled),
		UseDualStack: sdk.Bool(o.EndpointOptions.UseDualStackEndpoint == sdk.DualStackEndpointStateEnabled),
	})
	if err != nil {
		return fault.Wrap(fault.Invalid, r.Op, err)
	}
	c := query.Client{
		Service: "elasticloadbalancing", Version: "2012-06-01", HTTP: a.http, Credentials: a.credentials, URL: at.URI.String(), Region: a.region,
	}
	return a.calls.Call(ctx, r, func(ctx context.Context) error { return c.Do(ctx, out, r.Action, parameters...) })
}

func (a *account) allClassic(ctx context.Context) ([]balancerPart, error) {
	var out []balancerPart
	for marker := ""; ; {
		var page struct {
			Balancers []struct {
				Name   string   `xml:"LoadBalancerName"`
				Host   string   `xml:"DNSName"`
				VPC    string   `xml:"VPCId"`
				Groups []string `xml:"SecurityGroups>member"`
			} `xml:"DescribeLoadBalancersResult>LoadBalancerDescriptions>member"`
			Next string `xml:"DescribeLoadBalancersResult>NextMarker"`
		}
		r := httpcall.Request{Op: "list classic load balancers", Action: "DescribeLoadBalancers"}
		if err := a.callClassic(ctx, r, &page, "Marker", marker); err != nil {
			return nil, err
		}
		for _, b := range page.Balancers {
			out = append(out, balancerPart{kind: kindClassic, id: b.Name, name: b.Name, vpc: b.VPC, host: b.Host, groups: b.Groups})
		}
		if marker = page.Next; marker == "" {
			return out, nil
		}
	}
}

func (a *account) classicTags(ctx context.Context, names []string) (map[string]map[string]string, error) {
	var parameters []string
	for i, name := range names {
		parameters = append(parameters, "LoadBalancerNames.member."+strconv.Itoa(i+1), name)
	}
	var answer struct {
		Balancers []struct {
			Name string                        `xml:"LoadBalancerName"`
			Tags []struct{ Key, Value string } `xml:"Tags>member"`
		} `xml:"DescribeTagsResult>TagDescriptions>member"`
	}
	err := a.callClassic(ctx, httpcall.Request{Op: "read tags of classic load balancers", Action: "DescribeTags"}, &answer, parameters...)
	out := map[string]map[string]string{}
	for _, b := range answer.Balancers {
		out[b.Name] = map[string]string{}
		for _, t := range b.Tags {
			out[b.Name][t.Key] = t.Value
		}
	}
	return out, err
}

// deleteClassic succeeds also if there is no such load balancer, as the API does.
func (a *account) deleteClassic(ctx context.Context, what, name string) error {
	return a.callClassic(ctx, httpcall.Request{Op: "delete " + what, Action: "DeleteLoadBalancer", Verb: httpcall.Remove}, nil, "LoadBalancerName", name)
}
