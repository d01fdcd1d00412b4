package starter

import (
	"encoding/json"
	"net"
	"strings"
	"testing"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestPlanOfAReadyCluster: without Temporal the effects are known, and the numbers of machines are not.
func TestPlanOfAReadyCluster(t *testing.T) {
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	edit(t, file, "max: 6", "max: 8\n      labels: {example.com/a: b}", "replicas: 3", "replicas: 5", "cidr: 10.200.0.0/24", "cidr: 10.201.0.0/24")
	out, errOut := ichor(t, report.ExitInvalid, "plan", "-f", file, "--offline")
	opstest.WantText(t, errOut, `cluster "demo" cannot be changed in this way: 1 refused field`)
	opstest.WantText(t, out, "Changes:", "spec.controlPlane.replicas: 3 -> 5", "creates 2 machines",
		"refused: the network is set when the cluster is created",
		"spec.nodeGroups[general].labels is new: example.com/a=b", "changes nodes", "The numbers of machines are not known: --offline")
	out, _ = ichor(t, report.ExitInvalid, "plan", "-f", file, "--offline", "-o", "json")
	var p plancmd.Plan
	if err := json.Unmarshal([]byte(out), &p); err != nil || len(p.Changes) != 4 || len(p.Differences) != 4 || len(p.Unchangeable) != 1 {
		t.Errorf("%+v, %v", p, err)
	}
}

// TestSizeAtCreation: another count is no reason to refuse a file. The commands say that it has no effect.
func TestSizeAtCreation(t *testing.T) {
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	edit(t, file, "max: 6", "max: 6\n      count: 2")
	out, _ := ichor(t, report.ExitOK, "plan", "-f", file, "--offline")
	opstest.WantText(t, out, "spec.nodeGroups[general].count: 1 -> 2", "none: it is the size at creation; scale the group instead")
	_, errOut := ichor(t, report.ExitUnavailable, "upgrade", "demo", "-f", file)
	opstest.WantText(t, errOut, "spec.nodeGroups[general].count has no effect: it is the size at creation", "reach Temporal")
}

// TestPlanDuringAnOperation: a plan reads what the groups have saved. It takes no lock and needs no worker.
func TestPlanDuringAnOperation(t *testing.T) {
	s := startServer(t)
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	changeRecord(t, func(rec *cluster.Record) {
		rec.GroupWorkflows = append(rec.GroupWorkflows, cluster.GroupID("demo", "general"))
	})
	s.searchAttributes(t)
	stopWorker := s.groupWorker(t)
	for group, size := range map[string]int{cluster.ControlPlaneGroup: 3, "general": 2} {
		status := opstest.WorkerGroup("demo", group, size)
		if group == "general" {
			status.Members[0].CreatedWith = "flex-4-1, 50 GiB"
		}
		s.group(t, status)
		until(t, "the group has saved its state", func() bool { return s.ichor(t, "group", "demo/"+group).wait(t) == report.ExitOK })
	}
	until(t, "the plan counts the machines that an earlier change has left", func() bool {
		c := s.ichor(t, "plan", "-f", file)
		const want = ": flex-4-1, 50 GiB -> flex-8-4, 50 GiB\n    replaces 1 machine: an earlier change was stopped"
		return c.wait(t) == report.ExitOK && strings.Contains(c.out.String(), want)
	})
	edit(t, file, "name: general", "name: other")
	s.ichor(t, "plan", "-f", file).wants(t, report.ExitOK, "drains and deletes 2 machines: demo-general-aaaa0, demo-general-aaaa1",
		"start with 1 machine, but the removed ones have 2, so their pods may not fit")
	edit(t, file, "name: other", "name: general")
	if _, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID("demo"), TaskQueue: api.TaskQueue},
		api.TypeRollingUpgrade); err != nil {
		t.Fatal(err)
	}
	stopWorker()

	edit(t, file, "version: v1.13.5", "version: v1.14.1", "max: 6", "max: 1")
	s.ichor(t, "plan", "-f", file).wants(t, report.ExitOK, "drains and reboots 5 nodes",
		"drains and deletes 1 machine: the group has 2; ichor upgrade keeps them",
		"RollingUpgrade has been running since")
	c := s.ichor(t, "plan", "-f", file, "-o", "json")
	c.wants(t, report.ExitOK)
	var p plancmd.Plan
	if err := json.Unmarshal([]byte(c.out.String()), &p); err != nil || len(p.Changes) != 2 || p.Running == nil || p.Changes[0].Effect != plan.EffectReboot {
		t.Errorf("%+v, %v", p, err)
	}
}

// A plan does without a Temporal that never answers, and says so in the words by which other tests know that they must ask again.
func TestPlanWithASilentTemporal(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }() // it has accepted nothing
	recorded(t, specNamed(t, "demo"))
	s := &temporalServer{addr: l.Addr().String()}
	if out, _ := ichor(t, report.ExitOK, "plan", "-f", specNamed(t, "other"), "--address", s.addr); !s.wasLate(out) {
		t.Error(out)
	}
}
