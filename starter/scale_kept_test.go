package starter

import (
	"errors"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestKeptMachinesHideNoOtherError(t *testing.T) {
	g, s := runs.GroupName{Cluster: "demo", Group: "workers"}, api.GroupStatus{Target: 2, Members: []api.GroupMember{{KeptForVolumes: "it has local volumes"}}}
	const kept = "keeps 2 machines: it has local volumes"
	if err := withKept(g, s, 2, nil); err != nil {
		t.Errorf("a group of the requested size: %v", err)
	}
	if err := withKept(g, s, 1, nil); err == nil || !strings.Contains(err.Error(), kept) {
		t.Errorf("without another error: %v", err)
	}
	if err := withKept(g, s, 1, report.FailRun("", "no quota")); err == nil || !strings.Contains(err.Error(), kept) ||
		!strings.Contains(err.Error(), "no quota") {
		t.Errorf("with a failed machine: %v", err)
	}
	ended := fault.New(fault.NotFound, "watch group", "it has ended")
	if err := withKept(g, s, 1, ended); !errors.Is(err, ended) {
		t.Errorf("after the group has ended: %v", err)
	}
}
