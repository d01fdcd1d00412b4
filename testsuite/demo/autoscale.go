package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/ichor-project/ichor/testsuite/autoscaler/pair"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// autoscale provisions a cluster without workers, and creates and deletes pods, so that the real Cluster Autoscaler
// scales the group to its maximum and back. All pods exist before the autoscaler starts, so that it makes one decision.
// It stops everything in the end.
func (d demo) autoscale(ctx context.Context) error {
	return d.session(ctx, func(sys *system) error {
		_, api, err := d.api()
		if err != nil {
			return err
		}
		if err := d.ask(ctx, api); err != nil {
			return err
		}
		fmt.Printf("Watch the group: %s/namespaces/default/workflows/cluster%%2Fdemo%%2Fgroup%%2F%s\n\n", sys.UI, group)
		started := time.Now()
		both, err := d.pair(ctx, sys, pair.Shortened...)
		for _, p := range both {
			defer func() { _ = p.Stop() }() // it is told to end; how it does says nothing
		}
		if err != nil {
			return err
		}
		say(started, "the Cluster Autoscaler runs")
		return d.show(ctx, sys, api, started)
	})
}

// group is the workload's node group, whose maximum size is too small for podsWanted pods of half a core.
const (
	group      = "worker"
	podsWanted = 50
)

// pair starts the provider and the autoscaler.
func (d demo) pair(ctx context.Context, sys *system, flags ...string) ([]*proc.Process, error) {
	return pair.Start(ctx, pair.Options{Bin: d.bins, Dir: d.dir, Env: sys.Env, Cluster: "demo", Kubeconfig: d.path("kubeconfig"), Flags: flags})
}

// scene is the state of the group and its pods at one time.
type scene struct {
	Running, Pods                         int
	Target, Ready, Creating, Leaving, Bad int
	Nodes                                 int
}

func (s scene) String() string {
	return fmt.Sprintf("pods %2d of %2d running   target %d   ready %d   coming %d   leaving %d   failed %d   nodes %d",
		s.Running, s.Pods, s.Target, s.Ready, s.Creating, s.Leaving, s.Bad, s.Nodes)
}

// status reads the group by Ichor's command line.
func (d demo) status(ctx context.Context, sys *system, out any) error {
	b, err := d.output(ctx, sys, "group", "demo/"+group, "-o", "json")
	if err != nil {
		return err
	}
	return json.Unmarshal(b, out)
}

func say(started time.Time, format string, args ...any) {
	fmt.Printf("%9s  %s\n", strconv.FormatFloat(time.Since(started).Seconds(), 'f', 1, 64)+"s", fmt.Sprintf(format, args...))
}
