package main

import (
	"context"
	"fmt"
	"time"
)

// poolCreation is what TestPoolAtSize of testsuite/lives reports.
type poolCreation struct {
	ControlPlanes, Workers int
	Times                  struct{ Install, Reboot, Services, Voter, Leader time.Duration }
	Took, CriticalPath     time.Duration
}

// importCost is what TestImportAtSize of testsuite/lives reports.
type importCost struct {
	Nodes              int
	Processor          time.Duration
	Allocated, History int
}

// ownMachines measures the creation of clusters on a pool, and imports.
func ownMachines(ctx context.Context, s settings) (string, error) {
	host := watchHost()
	var pools []poolCreation
	for _, machines := range s.pools {
		one, err := simulate[poolCreation](ctx, "TestPoolAtSize", "MACHINES", machines)
		if err != nil {
			return "", err
		}
		pools = append(pools, one)
	}
	imports := make([][]importCost, len(s.imports))
	for range s.runs { // the sizes alternate, so that a load on the host meets all
		for i, nodes := range s.imports {
			one, err := simulate[importCost](ctx, "TestImportAtSize", "NODES", nodes)
			if err != nil {
				return "", err
			}
			imports[i] = append(imports[i], one)
		}
	}
	args := fmt.Sprintf("-only machines -pools %s -imports %s -runs %d", listed(s.pools), listed(s.imports), s.runs)
	return introduction("Own machines and imports", args, host(), simulatedText) + poolsText(pools) + importsText(imports), nil
}

func poolsText(all []poolCreation) string {
	t := newTable(all, func(c poolCreation) string {
		return fmt.Sprintf("%d control planes, %d workers", c.ControlPlanes, c.Workers)
	})
	t.row("Provisioned in", func(c poolCreation) string { return seconds(c.Took) })
	t.row("– critical path", func(c poolCreation) string { return seconds(c.CriticalPath) })
	t.row("– **ratio**", func(c poolCreation) string { return fmt.Sprintf("**%.2f**", operation{c.Took, c.CriticalPath}.ratio()) })
	times := all[0].Times
	return fmt.Sprintf(`A cluster is created on blank machines in maintenance mode, with the default waits. The time is from the start of `+"`ichor apply`"+` to the end
of its workflow, when all nodes are Ready and all members of etcd vote. It shows Ichor's waits and the order of its steps. Computing and the
store take no simulated time, and a task of Temporal only milliseconds, so a real installation needs some seconds more.

On the critical path, all machines get their configs at once, install Talos (%s) and reboot (%s). etcd is bootstrapped at that moment. The other control
planes become voters one by one (%s each), while kubelets and API servers start (%s) and leaders keep their leases (%s). These durations are the
[simulator's estimates](../../testsuite/lives/world/doc.go), not measurements of real machines.

`, times.Install, times.Reboot, times.Voter, times.Services, times.Leader) + t.String()
}

// importsText has a column for the runs of each size.
func importsText(all [][]importCost) string {
	t := newTable(all, func(runs []importCost) string { return fmt.Sprintf("%d nodes", runs[0].Nodes) })
	cost := func(name, format string, figure func(importCost) float64) {
		t.row(name, func(runs []importCost) string { return fmt.Sprintf(format, of(runs, figure)) })
		t.row("– **ratio to the first size**", func(runs []importCost) string { return fmt.Sprintf("**%.1f**", of(runs, figure)/of(all[0], figure)) })
	}
	cost("CPU time", "%.2f s", func(c importCost) float64 { return c.Processor.Seconds() })
	cost("Memory allocated in all", "%.0f MB", func(c importCost) float64 { return float64(c.Allocated) / 1e6 })
	cost("Workflow histories", "%.0f KB", func(c importCost) float64 { return float64(c.History) / 1e3 })
	return "Both steps of `ichor import` take over a cluster of talosctl, in which each node has its own host name and static address.\n" +
		"The figures are medians for the commands, the worker and the simulators together. Only the CPU time depends on the host.\n\n" + t.String()
}
