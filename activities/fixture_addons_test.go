package activities

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// InstallRelease records a call. A chart "kind" waits in the first call, and "never" in all. "hook" has a hook that never ends, and
// "refused" is refused.
func (k fixtureKube) InstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]cluster.ObjectChange, error) {
	chart := string(r.Archive) + string(r.Manifest)
	if o.DryRun {
		return []cluster.ObjectChange{{Kind: "ConfigMap", Name: chart, Change: cluster.ChangeChanged}}, map[string]error{"refused": errRefusedChart}[chart]
	}
	if chart == "hook" {
		hook("a hook runs")
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return nil, k.write("addon", r.Name, func() error {
		call := fmt.Sprintf("%s=%s", r.Name, chart)
		if o.Prepare {
			call += " prepared"
		}
		seen := slices.Contains(k.applied, call)
		switch k.applied = append(k.applied, call); {
		case chart == "never" || chart == "kind" && !seen:
			return &fault.Error{Kind: fault.NotYet, Message: "its kind is not served yet"}
		case chart == "refused":
			return errRefusedChart
		}
		return k.kubeErr
	})
}

var errRefusedChart = fault.New(fault.Invalid, "apply", "refused")

// UninstallRelease records a call. It fails for the addon "stubborn".
func (k fixtureKube) UninstallRelease(_ context.Context, r cluster.Release, o cluster.ReleaseOptions, _ func(string)) ([]cluster.ObjectChange, error) {
	changes := []cluster.ObjectChange{{Kind: "ConfigMap", Name: r.Name, Change: cluster.ChangeDeleted}}
	if o.DryRun {
		return changes, nil
	}
	return changes, k.write("uninstall", r.Name, func() error {
		if k.pruned = append(k.pruned, "release "+r.Name); r.Name == "stubborn" {
			return errRefusedChart
		}
		return k.kubeErr
	})
}

// ReleaseManifest takes the chart for its objects.
func (fixtureKube) ReleaseManifest(_ context.Context, r cluster.Release) ([]byte, error) {
	return slices.Concat(r.Archive, r.Manifest), nil
}

func (k fixtureKube) CompareRelease(context.Context, cluster.Release) ([]cluster.ObjectChange, error) {
	return nil, k.kubeErr
}

// AddonHealth says that the addons whose manifest is "sick" are not healthy.
func (k fixtureKube) AddonHealth(_ context.Context, _ string, manifest []byte) ([]cluster.ObjectProblem, error) {
	if string(manifest) == "sick" {
		return []cluster.ObjectProblem{{Object: "Deployment a/b", Problem: "0 of 1 pods are available", Command: "kubectl -n a describe deployment b"}}, nil
	}
	return nil, k.kubeErr
}
