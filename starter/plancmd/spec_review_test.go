package plancmd

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/starter/cli"
)

func TestUntestedTalosIsNotedWhenAClusterGetsIt(t *testing.T) {
	with := func(version string) cluster.Spec { return cluster.Spec{Talos: cluster.Talos{Version: version}} }
	for name, tc := range map[string]struct {
		rec      cluster.Record
		version  string
		warnings int
	}{
		"created with a tested one": {version: "v1.13.5"},
		"created":                   {version: "v1.14.1", warnings: 1},
		"created again":             {cluster.Record{Phase: cluster.PhaseDeleted, Spec: with("v1.14.1")}, "v1.14.1", 1},
		"moved":                     {cluster.Record{Phase: cluster.PhaseReady, Spec: with("v1.13.5")}, "v1.14.1", 1},
		"patched":                   {cluster.Record{Phase: cluster.PhaseReady, Spec: with("v1.14.0")}, "v1.14.1", 0},
		"no version is given":       {rec: cluster.Record{Phase: cluster.PhaseReady, Spec: with("v1.14.0")}},
	} {
		if got := ReviewSpec(cli.Loaded{Cluster: cluster.Cluster{Spec: with(tc.version)}}, tc.rec, []string{"v1.13"}); len(got.Warnings) != tc.warnings {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
