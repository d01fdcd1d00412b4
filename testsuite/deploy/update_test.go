//go:build systems

package deploy

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

// A worker of 0.8.0 fails its operations when it meets a record of a newer one.
func TestWorkersOfTwoReleasesNeverRunAtOnce(t *testing.T) {
	for _, file := range cases(t) {
		var strategy appsv1.DeploymentStrategyType
		for _, o := range of(render(t, "--values", file), "Deployment") {
			if o.GetLabels()["app.kubernetes.io/component"] == "worker" {
				strategy = typed[appsv1.Deployment](t, o).Spec.Strategy.Type
			}
		}
		if strategy != appsv1.RecreateDeploymentStrategyType {
			t.Errorf("%s: the workers have the strategy %q", caseName(file), strategy)
		}
	}
}
