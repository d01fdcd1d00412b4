package kube

import (
	"context"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// Kinds of RemovedFlag.
const (
	RemovedArg       = plan.OptionFlag
	RemovedGate      = plan.OptionFeatureGate
	RemovedAdmission = plan.OptionAdmissionPlugin
)

// RemovedFlags returns what of the given flags goes on the way from one Kubernetes
// version to another: flags, feature gates, also those of the kubelet's own
// configuration, and admission plugins, by what the releases know. go-kubernetes has a
// table of them, too; it names a feature gate that exists and lacks most of those that do
// not. The order is that of the steps, then of the input. A way that go-kubernetes does
// not know has no removals here; RemovedAPIs refuses it. Error: Invalid when a version
// cannot be read.
func RemovedFlags(_ context.Context, from, to string, flags []cluster.ComponentFlags) ([]cluster.RemovedFlag, error) {
	w, err := findUpgradePath("check for removed Kubernetes flags", from, to)
	if err != nil {
		return nil, err
	}
	var out []cluster.RemovedFlag
	for _, step := range w.steps {
		version := minorText(step.ToVersion())
		for _, f := range flags {
			for _, n := range plan.StartOptions(f.Args, f.FeatureGates) {
				if gone, _ := n.RemovedIn(f.Component); gone == version {
					out = append(out, cluster.RemovedFlag{Component: f.Component, Kind: n.Kind, Name: n.Name, Version: version})
				}
			}
		}
	}
	return out, nil
}
