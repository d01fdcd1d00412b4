package aws

import (
	"fmt"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"
)

func TestRules(t *testing.T) {
	want := wantedRules("sg-1", []string{"192.0.2.0/24", "10.0.0.0/16", "192.0.2.0/24", "2001:db8::/32"})
	if len(want) != 7 {
		t.Fatalf("%d rules: %+v", len(want), want)
	}
	add, revoke := diffRules(nil, want)
	if len(add) != len(want) || len(revoke) != 0 {
		t.Errorf("into an empty group: %+v, %+v", add, revoke)
	}
	// Rules are the same after the conversion for the API.
	have := rulesOf(permissions(want))
	if add, revoke := diffRules(have, want); len(add)+len(revoke) != 0 {
		t.Errorf("a complete group: %+v, %+v", add, revoke)
	}
	// The API groups the ranges of one port and keeps the descriptions.
	have = rulesOf([]types.IpPermission{
		{IpProtocol: sdk.String("-1"), UserIdGroupPairs: []types.UserIdGroupPair{{GroupId: sdk.String("sg-1"), Description: sdk.String(rulePrefix + "nodes")}}},
		{IpProtocol: sdk.String("tcp"), FromPort: sdk.Int32(6443), ToPort: sdk.Int32(6443), IpRanges: []types.IpRange{
			{CidrIp: sdk.String("10.0.0.0/16")},
			{CidrIp: sdk.String("198.51.100.0/24"), Description: sdk.String(rulePrefix + "Kubernetes API")},
			{CidrIp: sdk.String("203.0.113.0/24"), Description: sdk.String("by hand")},
		}},
	})
	add, revoke = diffRules(have, want)
	if diff := cmp.Diff([]rule{{"tcp", 6443, 0, "198.51.100.0/24", rulePrefix + "Kubernetes API"}}, revoke, cmp.AllowUnexported(rule{})); diff != "" {
		t.Errorf("revoked (-want +got):\n%s", diff)
	}
	var missing []string
	for _, a := range add {
		missing = append(missing, fmt.Sprint(a.from, " ", a.port))
	}
	if diff := cmp.Diff([]string{"10.0.0.0/16 50000", "192.0.2.0/24 6443", "192.0.2.0/24 50000", "2001:db8::/32 6443", "2001:db8::/32 50000"},
		missing); diff != "" {
		t.Errorf("added (-want +got):\n%s", diff)
	}
}
