// Command ichor-demo shows Ichor on one machine: it starts a simulated cloud with a real Kubernetes API, runs
// ichor up, and creates a cluster of examples. It can have the real Cluster Autoscaler scale the
// cluster, upgrade it with a workload, change its file many times, or change a fleet of clusters in waves.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/stack"
)

func main() { stack.Main("demo", run) }

// demo has the settings of a demonstration and the system that it runs on.
type demo struct {
	daemon
	spec string
	// scarce is the type of machines for which one zone has no capacity, or empty.
	scarce string
}

// examples are the clusters of the demonstrations, by cloud.
var examples = map[string]map[string]string{
	"cloudscale": {
		"up": "demo.yaml", "autoscale": "autoscale.yaml", "upgrade": "upgrade/demo.yaml", "apply": "upgrade/demo.yaml", "disaster": "upgrade/demo.yaml",
	},
	"aws": {
		"up": "aws/demo.yaml", "autoscale": "aws/autoscale.yaml", "upgrade": "aws/upgrade.yaml", "apply": "aws/upgrade.yaml", "disaster": "aws/upgrade.yaml",
	},
	"openstack": {"up": "openstack/demo.yaml"},
}

const usage = "usage: ichor-demo up|autoscale|upgrade|apply|disaster|fleet|kill-worker|down|serve [flags]; ichor-demo up --help lists the flags"

func run(ctx context.Context, args []string) error {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return errors.New(usage)
	}
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	d := demo{daemon: daemon{root: root, dir: filepath.Join(root, ".demo")}}
	fs := flag.NewFlagSet("ichor-demo "+args[0], flag.ContinueOnError)
	fs.Float64Var(&d.speed, "speed", 20, "how many times faster than real time the cloud runs")
	fs.StringVar(&d.cloud, "cloud", "cloudscale", "the provider of the cluster: cloudscale, aws, or with up also machines or openstack")
	fs.StringVar(&d.spec, "spec", "", "the cluster to provision; by default the example for the cloud")
	bins := cmp.Or(os.Getenv("ICHOR_BIN"), filepath.Join(root, "bin"))
	fs.StringVar(&d.bins, "bin", bins, "folder with the programs")
	fs.StringVar(&d.worker, "worker", "", "the program of the worker; by default ichor-worker in the folder with the programs")
	fs.BoolVar(&d.building, "building", false, "begin while Kubernetes is still being compiled")
	fs.StringVar(&d.dir, "dir", d.dir, "folder for all state")
	fs.BoolVar(&d.tied, "tied", false, "end the system with this process, however that ends; up then stays until it is told to end")
	if err := fs.Parse(args[1:]); err != nil {
		return err
	}
	if d.dir, err = filepath.Abs(d.dir); err != nil {
		return err
	}
	if err := d.choose(args[0]); err != nil {
		return err
	}
	switch args[0] {
	case "up":
		return d.up(ctx)
	case "autoscale":
		return d.autoscale(ctx)
	case "upgrade":
		return d.upgrade(ctx)
	case "apply":
		return d.apply(ctx)
	case "disaster":
		return d.disaster(ctx)
	case "fleet":
		return d.fleet(ctx)
	case "kill-worker":
		return d.killWorker()
	case "down":
		return d.down()
	case "serve":
		if d.cloud == stack.OpenStack.Name {
			return d.besideOpenStack(ctx, d.serve)
		}
		return d.serve(ctx)
	}
	return fmt.Errorf("unknown command %q; %s", args[0], usage)
}

// choose completes the settings for a command on the cloud, or refuses it.
func (d *demo) choose(command string) error {
	shown, ok := examples[d.cloud]
	onlyUp := d.cloud == stack.OpenStack.Name || d.cloud == ownMachines && d.spec == ""
	if !ok && !onlyUp || onlyUp && command != "up" && command != "serve" {
		return fmt.Errorf("this demonstration runs on cloudscale and aws, not on %q; make demo also takes CLOUD=%s and CLOUD=openstack", d.cloud, ownMachines)
	}
	if d.cloud == "aws" {
		d.scarce = scarce[command]
	}
	if d.spec == "" {
		d.spec = filepath.Join("examples", filepath.FromSlash(shown[command]))
	}
	return nil
}

// up provisions the demo cluster. On a terminal, or if the system is tied to it, it waits for a signal and then stops
// everything. Otherwise it returns and leaves the system running.
func (d demo) up(ctx context.Context) error {
	started := time.Now()
	if d.cloud == stack.OpenStack.Name {
		fmt.Println("OpenStack is the real one: it takes about two minutes to start, and only its machines follow the speed factor.")
	}
	sys, err := d.start(ctx)
	if errors.Is(err, errRuns) {
		return err
	}
	if err != nil {
		return errors.Join(err, d.down())
	}
	if err := d.provision(ctx, sys); err != nil {
		if ctx.Err() != nil {
			return d.told()
		}
		return d.end(ctx, err)
	}
	if err := d.refused(ctx, sys); err != nil {
		return d.end(ctx, err)
	}
	fmt.Printf("\nA cluster from nothing in %s (cloud speed factor %g).\n", time.Since(started).Round(time.Second), d.speed)
	d.next(sys)
	if !isTerminal() && !d.tied {
		return nil
	}
	fmt.Println("\nCtrl-C stops everything; so does make demo-down from elsewhere.")
	select {
	case <-ctx.Done():
		return d.told()
	case <-sys.gone(ctx):
		return nil
	}
}

func (d demo) told() error {
	fmt.Println("\nStopping everything.")
	return d.down()
}

// provision makes the cluster of the example, or that of a pool, and shows its nodes.
func (d demo) provision(ctx context.Context, sys *system) error {
	if d.cloud == ownMachines {
		return d.fromAddresses(ctx, sys)
	}
	return d.create(ctx, sys, "apply", "-f", d.spec, "--yes")
}

// create makes the cluster with a command and shows its nodes.
func (d demo) create(ctx context.Context, sys *system, command ...string) error {
	fmt.Printf("Cloud runs %gx faster than real time; Temporal UI: %s\nConsole: %s\n\n", d.speed, sys.UI, sys.Console)
	if err := d.exhaust(ctx, sys); err != nil {
		return err
	}
	ichor := d.ichor
	if d.building { // firstbuild prints its progress between the lines
		ichor = d.plain
	}
	if err := ichor(ctx, sys, command...); err != nil {
		return err
	}
	return d.nodes(ctx, sys)
}

// session is a demonstration on a provisioned cluster; everything is stopped after
// it.
func (d demo) session(ctx context.Context, show func(*system) error) error {
	return d.alone(ctx, func(sys *system) error {
		if err := d.provision(ctx, sys); err != nil {
			return err
		}
		return show(sys)
	})
}

// alone is a demonstration on a system without clusters; everything is stopped after it.
func (d demo) alone(ctx context.Context, show func(*system) error) error {
	sys, err := d.start(ctx)
	if errors.Is(err, errRuns) {
		return err
	}
	if err == nil {
		err = show(sys)
	}
	return d.end(ctx, err)
}

// end stops everything. After a failure it keeps the state, and the system unless it is tied to this process.
func (d demo) end(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return errors.Join(err, d.down())
	}
	if d.tied {
		err = errors.Join(err, d.stop())
	}
	fmt.Fprintf(os.Stderr, "\nlogs are in %s until make demo-down\n", d.path("logs"))
	return err
}
