package watch

import (
	"testing"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestOnlyModelsAreObserved(t *testing.T) {
	models := Models{SizeDigest: "b", Flavor: "own", Except: []string{"former"}}
	var got *Observed
	for _, n := range []struct {
		member, flavor string
		memory         int64
	}{{"former", "own", 100}, {"adopted", "other", 200}, {"unlabelled", "", 400}, {"new", "own", 300}} {
		size := cluster.NodeResources{MilliCPU: 2000, MemoryBytes: n.memory, StorageBytes: n.memory, Pods: 110}
		seen := live.KubeNode{Ready: true, Capacity: size, Allocatable: size, Labels: map[string]string{cloudact.FlavorLabel: n.flavor}}
		got = models.least(got, n.member, seen)
	}
	if got.Capacity.MemoryBytes != 300 || got.SizeDigest != "b" {
		t.Errorf("observed %+v", got)
	}
}
