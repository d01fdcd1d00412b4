package aws_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

func TestCheckProfileOfControlPlanes(t *testing.T) {
	for name, tc := range map[string]struct {
		refusal faults.Fault
		want    string
	}{
		"missing": {
			faults.Fault{Status: http.StatusBadRequest, Code: "InvalidParameterValue", Body: "Invalid IAM Instance Profile name"},
			"the instance profile planes, which",
		},
		"not to be passed": {
			faults.Fault{Status: http.StatusForbidden, Code: "UnauthorizedOperation", Body: "not authorized to perform: iam:PassRole"},
			"add the role of the instance profile planes; AWS answered: try RunInstances: not authorized to perform: iam:PassRole",
		},
	} {
		cloudtest.Simulate(t, name, func(t *testing.T) {
			c := startCloud(t)
			tc.refusal.Route, tc.refusal.Effect, tc.refusal.Contains = ec2Path+"RunInstances", faults.Status, "IamInstanceProfile.Name=planes"
			if _, err := c.Injector.Add(tc.refusal); err != nil {
				t.Fatal(err)
			}
			planes := group("spec.controlPlane", "t3.medium", 1, 1)
			planes.Role = cluster.RoleControlPlane
			p := c.open(t, func(o *aws.Options) { o.InstanceProfile, o.ControlPlaneInstanceProfile = "ichor-nodes", "planes" })
			got, err := p.CheckAccount(t.Context(), cloud.Needs{Machines: []cloud.MachineNeeds{planes, group("spec.nodeGroups[0]", "t3.medium", 1, 1)}})
			if err != nil || len(got) != 1 || !strings.Contains(got[0].Text(), tc.want) {
				t.Errorf("got %+v, %v", got, err)
			}
		})
	}
}
