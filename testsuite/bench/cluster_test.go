package main

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestShaped(t *testing.T) {
	root, err := stack.Root()
	if err != nil {
		t.Fatal(err)
	}
	c, err := stack.Named(onAWS.provider)
	if err != nil {
		t.Fatal(err)
	}
	demo, err := c.Spec(root, clusterName)
	if err != nil {
		t.Fatal(err)
	}
	s := shaped(demo, shape{3, 50}).Spec
	if len(s.NodeGroups) != 1 || *s.NodeGroups[0].Count != 50 || s.ControlPlane.Replicas != 3 || len(s.NodeGroups[0].Zones) != 3 ||
		!slices.Equal(s.Talos.Extensions, []string{"siderolabs/ecr-credential-provider"}) || s.OnFailure != cluster.OnFailureKeep {
		t.Errorf("%+v", s)
	}
}

func TestByProduct(t *testing.T) {
	for agent, want := range map[string]bool{
		"ichor": true, "cloudscale-cloud-controller-manager/1": false,
		"aws-sdk-go-v2/1.41.0 ua/2.1 os/linux lang/go#1.26.8 kubernetes/v1.36.0 api/ec2#1.279.1": false,
	} {
		for _, path := range []string{"/v1/servers", ec2Path + "RunInstances"} {
			if got := byProduct(request{Path: path, UserAgent: agent}); got != want {
				t.Errorf("%s by %s: %t", path, agent, got)
			}
		}
	}
	if byProduct(request{Path: "/_devcloud/state"}) {
		t.Error("a request to devcloud itself counts as the product's")
	}
}

func TestParse(t *testing.T) {
	s, err := parse([]string{"-shapes", "1+2,3+50"})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]shape{{1, 2}, {3, 50}}, s.shapes, cmp.AllowUnexported(shape{})); diff != "" {
		t.Errorf("shapes (-want +got):\n%s", diff)
	}
	for _, bad := range []string{"3", "3+", "0+1", "3+x", "", "3+1,"} {
		if _, err := parse([]string{"-shapes", bad}); err == nil {
			t.Errorf("shapes %q are accepted", bad)
		}
	}
}
