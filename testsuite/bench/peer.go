package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The tools that make the same cluster, in the order of the table. OpenTofu runs as most people use it, and tuned.
const (
	toolIchor = "ichor"
	toolTofu  = "opentofu"
	toolTuned = "opentofu-tuned"
)

var peerTools = []string{toolIchor, toolTofu, toolTuned}

// The phases of a cluster, in their order.
const (
	phaseCreate  = "create"
	phaseGrow    = "grow"
	phaseDestroy = "destroy"
)

var phases = []string{phaseCreate, phaseGrow, phaseDestroy}

// peerShape is the cluster that both tools make, peerGrowth how many workers they add.
var peerShape = shape{controlPlanes: 3, workers: 10}

const peerGrowth = 10

// peerSettings are the flags of this section.
type peerSettings struct {
	tools     []string
	until     string
	providers string
	// tuned is how often a tuned OpenTofu runs, as often as the others if it is zero.
	tuned int
}

func (p *peerSettings) flags(fs *flag.FlagSet) {
	p.tools = peerTools
	fs.Func("tools", "tools to compare, comma-separated (default \""+strings.Join(peerTools, ",")+"\")", func(list string) (err error) {
		p.tools, err = each(list, oneOf("tools", peerTools))
		return err
	})
	fs.IntVar(&p.tuned, "tuned", 0, "runs of a tuned OpenTofu in the comparison (default as many as of the others)")
	p.until = phaseDestroy
	fs.Func("until", "last phase of the comparison: create, grow or destroy (default \"destroy\")", func(phase string) (err error) {
		p.until, err = oneOf("phases", phases)(phase)
		return err
	})
	fs.Func("providers", "folder with terraform-provider-NAME_vVERSION for cloudscale and talos, or for openstack; without it `tofu init` installs them",
		func(dir string) (err error) {
			p.providers, err = filepath.Abs(dir)
			return err
		})
}

// cloud is that of the comparison.
func (s settings) cloud() cloudModel {
	if s.project != nil {
		return onOpenStack
	}
	return onCloudscale
}

// runsOf is how often a tool runs.
func (s settings) runsOf(tool string) int {
	if tool == toolTuned && s.peer.tuned > 0 {
		return s.peer.tuned
	}
	return s.runs
}

// peerTool makes, changes and deletes the cluster of the comparison. Each function returns when its command has ended.
type peerTool interface {
	create(ctx context.Context) error
	grow(ctx context.Context, workers int) error
	destroy(ctx context.Context) error
}

// lap is how long a phase took from the start of its command.
type lap struct {
	// Reached is when the cluster was as wanted: all nodes ready, or nothing left in the account.
	Reached time.Duration
	// Ended is when the command ended.
	Ended time.Duration
	// Critical is the critical path, for Ichor on OpenStack.
	Critical time.Duration
}

// peerRun is one cluster of one tool.
type peerRun struct {
	Laps map[string]lap // by phase
	// Versions are those of OpenTofu and its providers.
	Versions string
}

func (r peerRun) String() string {
	var done []string
	for _, p := range phases {
		if l, ok := r.Laps[p]; ok {
			done = append(done, fmt.Sprintf("%s %s (command %s)", p, seconds(l.Reached), seconds(l.Ended)))
		}
	}
	return strings.Join(done, ", ")
}

// comparison is all runs of all tools.
type comparison map[string][]peerRun

// peers measures the tools in turn, each on a system of its own. Runs that the folder of -keep has are not repeated, so
// that a comparison can be continued.
func peers(ctx context.Context, s settings) (text string, err error) {
	if s.keep == "" {
		// State and logs stay after a failure.
		if s.keep, err = os.MkdirTemp("", "ichor-bench-peers-"); err != nil {
			return "", err
		}
		defer func() {
			if err != nil {
				err = fmt.Errorf("%w\nstate and logs are in %s", err, s.keep)
				return
			}
			err = os.RemoveAll(s.keep)
		}()
	}
	host := watchHost()
	all := comparison{}
	for i := range max(s.runs, s.peer.tuned) {
		for _, tool := range s.peer.tools {
			if i >= s.runsOf(tool) {
				continue
			}
			run, err := s.peerResult(ctx, tool, i+1)
			if err != nil {
				return "", fmt.Errorf("%s, run %d: %w", tool, i+1, err)
			}
			all[tool] = append(all[tool], run)
			fmt.Fprintf(os.Stderr, "%s, run %d of %d: %s\n", tool, i+1, s.runsOf(tool), run)
		}
	}
	return peersText(s, host(), all), nil
}

// peerResult returns what an earlier comparison measured, or measures it. A run that failed is repeated.
func (s settings) peerResult(ctx context.Context, tool string, number int) (run peerRun, err error) {
	name := fmt.Sprintf("%s-%d", tool, number)
	if s.project != nil {
		name = openStackName + "-" + name
	}
	file := filepath.Join(s.keep, name+".json")
	if data, err := os.ReadFile(file); err == nil {
		err = json.Unmarshal(data, &run)
		if _, ok := run.Laps[s.peer.until]; ok || err != nil {
			return run, err
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		return run, err
	}
	if err := os.RemoveAll(filepath.Join(s.keep, name)); err != nil {
		return run, err
	}
	if run, err = s.measurePeer(ctx, tool, name); err != nil {
		return run, err
	}
	data, err := json.Marshal(run)
	if err != nil {
		return run, err
	}
	return run, os.WriteFile(file, data, 0o600)
}

// measurePeer takes a tool through the phases.
func (s settings) measurePeer(ctx context.Context, tool, name string) (run peerRun, err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	sys, err := s.begin(ctx, name, s.speed, waits(s.speed, s.cloud()))
	if err != nil {
		return run, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	spec, err := peerSpec(s.cloud())
	if err != nil {
		return run, err
	}
	if err := sys.buildImage(ctx, spec); err != nil {
		return run, err
	}
	var t peerTool = ichor{sys, spec}
	switch tuned := tool == toolTuned; {
	case tool == toolIchor:
	case s.project != nil:
		t, run.Versions, err = s.startTofuOnOpenStack(ctx, sys, spec, tuned)
	default:
		t, run.Versions, err = sys.startTofu(ctx, s.peer.providers, "peer", tuned, tofuVariables(spec, sys.FactoryURL, !tuned))
	}
	if err != nil {
		return run, err
	}
	run.Laps = map[string]lap{}
	grown := shape{peerShape.controlPlanes, peerShape.workers + peerGrowth}
	for _, p := range []struct {
		name             string
		shape            shape
		command, reached func(context.Context) error
	}{
		{phaseCreate, peerShape, t.create, sys.whenReady(peerShape)},
		{phaseGrow, grown, func(ctx context.Context) error { return t.grow(ctx, grown.workers) }, sys.whenReady(grown)},
		{phaseDestroy, shape{}, t.destroy, sys.whenEmpty},
	} {
		take := func() (lap, error) { return takeLap(ctx, p.command, p.reached) }
		if s.project != nil && tool == toolIchor {
			run.Laps[p.name], err = sys.withCriticalPath(ctx, p.name, p.shape, take)
		} else {
			run.Laps[p.name], err = take()
		}
		if err != nil {
			return run, fmt.Errorf("%s: %w", p.name, err)
		}
		if p.name == s.peer.until {
			break
		}
	}
	return run, nil
}

var peerImage = imagefactory.Target{Platform: "openstack", Arch: "amd64", Format: "qcow2"}

// buildImage has the factory build the image, as it has for every later cluster. Ichor does that itself before an
// import; OpenTofu's first import fails.
func (s *system) buildImage(ctx context.Context, c cluster.Cluster) error {
	factory := imagefactory.Factory{URL: s.FactoryURL}
	schematic, err := factory.EnsureSchematic(ctx, c.Spec.Talos.Extensions)
	if err != nil {
		return err
	}
	return factory.BuildImage(ctx, factory.AssetURL(schematic, c.Spec.Talos.Version, peerImage))
}

// takeLap runs a command and waits for its effect, which may come before or after its end.
func takeLap(ctx context.Context, command, reached func(context.Context) error) (l lap, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	begin := time.Now()
	seen := make(chan error, 1)
	go func() {
		err := reached(ctx)
		l.Reached = time.Since(begin)
		seen <- err
	}()
	if err := command(ctx); err != nil {
		cancel()
		return lap{}, errors.Join(err, <-seen)
	}
	l.Ended = time.Since(begin)
	err = <-seen
	return l, err
}

// devcloudConfig waits for devcloud's own credentials, which exist for every tool from the start of the first API server on.
func (s *system) devcloudConfig(ctx context.Context) (*rest.Config, error) {
	var files []string
	err := until(ctx, pollInterval, "the cluster has an API server", func(context.Context) (found bool, err error) {
		files, err = filepath.Glob(filepath.Join(s.dir, "devcloud", "etcd-*", "kubeconfig"))
		return len(files) > 0, err
	})
	if err != nil {
		return nil, err
	}
	return clientcmd.BuildConfigFromFlags("", files[0])
}

// whenReady returns when as many nodes are ready as a shape has.
func (s *system) whenReady(sh shape) func(context.Context) error {
	return func(ctx context.Context) error {
		config, err := s.devcloudConfig(ctx)
		if err != nil {
			return err
		}
		api, err := kubernetes.NewForConfig(config)
		if err != nil {
			return err
		}
		w := newObserver(onCloudscale, s, sh)
		return until(ctx, pollInterval, "all nodes are ready", func(ctx context.Context) (bool, error) { return w.watchNodes(ctx, api) })
	}
}

// whenEmpty returns when nothing is left in the account.
func (s *system) whenEmpty(ctx context.Context) error {
	if s.OpenStack != nil {
		return s.whenProjectEmpty(ctx)
	}
	return until(ctx, pollInterval, "the account is empty", func(ctx context.Context) (bool, error) {
		var state struct{ Count int }
		err := s.Cloud(ctx, http.MethodGet, "/_devcloud/state", nil, &state)
		return err == nil && state.Count == 0, err
	})
}

// peerSpec is the cluster that both tools make.
func peerSpec(on cloudModel) (c cluster.Cluster, err error) {
	root, err := stack.Root()
	if err != nil {
		return c, err
	}
	example, err := stack.Named(on.provider)
	if err != nil {
		return c, err
	}
	if c, err = example.Spec(root, clusterName); err != nil {
		return c, err
	}
	c = shaped(c, peerShape)
	c.Spec.NodeGroups[0].Max += peerGrowth
	return c, nil
}

// ichor makes the cluster by the product's commands.
type ichor struct {
	*system
	spec cluster.Cluster
}

func (i ichor) run(ctx context.Context, args ...string) error {
	r, err := i.Ichor(ctx, args...)
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("ichor %s: %s", args[0], r)
	}
	return err
}

func (i ichor) create(ctx context.Context) error {
	file, err := i.WriteSpec(i.spec)
	if err != nil {
		return err
	}
	return i.run(ctx, "provision", "-f", file)
}

func (i ichor) grow(ctx context.Context, workers int) error {
	return i.run(ctx, "scale", clusterName+"/"+i.spec.Spec.NodeGroups[0].Name, "--to", strconv.Itoa(workers), "--wait")
}

func (i ichor) destroy(ctx context.Context) error { return i.run(ctx, "delete", clusterName, "--yes") }
