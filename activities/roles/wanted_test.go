package roles

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// The admission policy would give its pods a token volume without a name, so that none could be created.
func TestAControllerInManifestsOutlivesTheIssuer(t *testing.T) {
	const driver = "aws-ebs-csi-driver"
	kept := cluster.PodRole{Namespace: "kube-system", Name: "ebs", Addon: driver, Preset: driver, Kept: true}
	got := wanted(cluster.Record{Roles: cluster.Roles{Pods: []cluster.PodRole{kept}}})
	if len(got.pods) != 1 || got.pods[0].Name != "" || !slices.Contains(got.roles[0].Presets, driver) {
		t.Errorf("it is to use the role of control planes: %+v", got)
	}
}
