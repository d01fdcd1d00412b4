package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// Paths of OpenStack's APIs in devcloud's log.
const (
	neutronPath = "/network/v2.0/"
	octaviaPath = "/load-balancer/*/lbaas/"
)

var onOpenStack = cloudModel{
	provider: "openstack", section: openStackName, title: "Compared with OpenTofu on OpenStack",
	machine: onCloudscale.machine, balancer: onCloudscale.balancer,
	create: "/compute/v2.1/servers", member: "PUT " + octaviaPath + "pools/*/members",
	remove: route{http.MethodDelete, "/compute/v2.1/servers/*"},
	infrastructure: func(o observed) []step {
		return []step{
			// The image is a small file, so its import counts as done when it is accepted.
			o.asked("image", "/image/v2/images"),
			o.asked(stepImage, "/image/v2/images/*/import", "image"),
			o.asked("network", neutronPath+"networks"),
			o.asked(stepSubnet, neutronPath+"subnets", "network"),
			o.asked("security group", neutronPath+"security-groups"),
			o.asked("floating IP", neutronPath+"floatingips"),
			o.asked(stepBalancer, octaviaPath+"loadbalancers", stepSubnet),
			{name: stepActive, needs: []string{stepBalancer}, done: o.when(o.on.balancer.running, "")},
			o.asked(stepListener, octaviaPath+"listeners", stepActive),
			o.asked(stepPool, octaviaPath+"pools", stepActive),
		}
	},
	machineNeeds: []string{stepImage, stepSubnet, "security group", "floating IP"}, memberNeeds: []string{stepPool},
	poll: 2 * time.Second, settle: 30 * time.Second, absence: time.Minute,
}

const openStackNotes = `%s. Runs alternate between Ichor and %s.
Each tool creates the same cluster in an empty project of [a real OpenStack](../../testsuite/openstack/README.md) on the same host, with simulated machines.
Times are medians, measured from the start of a command. To reproduce them, run ` + "`make bench ONLY=openstack`" + `.

OpenTofu uses [this configuration](../../testsuite/bench/peer/openstack/cluster.tf), with at most ten operations at once. ` + "`talosctl`" + ` generates
the machine configs and bootstraps etcd, and the command does not wait for the nodes.%s
The critical path is that of Ichor's runs. It leaves out the router and the floating IPs of machines, except for the router's interface in a deletion.
Floating IPs are most of the difference: on this host Neutron needs about a second for each, and handles one at a time.`

// peersOnOpenStack is the comparison on the OpenStack that openstack.Variable names.
func peersOnOpenStack(ctx context.Context, s settings) (string, error) {
	if _, err := openstack.Attach(""); err != nil {
		return "", err
	}
	if s.speed != 1 {
		return "", errors.New("a real OpenStack runs in real time: leave out -speed")
	}
	s.project = &openstack.ProjectOptions{}
	return peers(ctx, s)
}

// whenProjectEmpty returns when nothing is left in the project. Listing all costs OpenStack a second, so that waits for the network to go.
func (s *system) whenProjectEmpty(ctx context.Context) error {
	return until(ctx, 5*pollInterval, "the project is empty", func(ctx context.Context) (bool, error) {
		networks, err := openstack.List[struct{}](ctx, s.OpenStack.Client(), neutronPath+"networks?project_id="+s.OpenStack.ID, "networks")
		if err != nil || len(networks) > 0 {
			return false, err
		}
		left, err := s.OpenStack.Resources(ctx)
		return err == nil && len(left) == 0, err
	})
}

// runningServers reads the machines from the timeline, since lists would slow OpenStack down.
func (s *system) runningServers(ctx context.Context) (running []stack.Resource, err error) {
	var timeline []action
	err = s.Cloud(ctx, http.MethodGet, "/_devcloud/timeline", nil, &timeline)
	for _, a := range timeline {
		if a.Name == onOpenStack.machine.running {
			running = append(running, stack.Resource{Cloud: onOpenStack.provider, ID: a.Subject})
		}
	}
	return running, err
}

// withCriticalPath takes a lap of Ichor on OpenStack, after which the cluster has a shape, and adds the critical path.
func (s *system) withCriticalPath(ctx context.Context, phase string, sh shape, take func() (lap, error)) (lap, error) {
	w, began := newObserver(onOpenStack, s, sh), time.Now()
	watch, steps := w.watch, creation
	switch phase {
	case phaseGrow:
		steps = growth
	case phaseDestroy:
		watch, steps = s.whenAllGone, deletionOnOpenStack
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	seen := make(chan error, 1)
	go func() { seen <- watch(ctx) }()
	l, err := take()
	if err != nil {
		return l, err
	}
	if err := errors.Join(<-seen, w.readPast(ctx), s.Cloud(ctx, http.MethodGet, "/_devcloud/requests", nil, &w.requests)); err != nil {
		return l, err
	}
	w.timeline = slices.DeleteFunc(w.timeline, func(a action) bool { return a.Time.Before(began) })
	w.requests = slices.DeleteFunc(w.requests, func(r request) bool { return r.Time.Before(began) })
	all, err := steps(w.observed)
	if err != nil {
		return l, err
	}
	parts, err := timeSteps(all)
	if err != nil {
		return l, err
	}
	fmt.Fprint(os.Stderr, explain(parts, began, began.Add(l.Reached)))
	l.Critical, _ = criticalPath(parts)
	return l, nil
}

// whenAllGone returns when the timeline has the end of the load balancer and of each machine. devcloud may see that after Ichor.
func (s *system) whenAllGone(ctx context.Context) error {
	return until(ctx, 5*pollInterval, "the timeline is complete", func(ctx context.Context) (bool, error) {
		o := observed{on: onOpenStack}
		err := s.Cloud(ctx, http.MethodGet, "/_devcloud/timeline", nil, &o.timeline)
		stays := func(a action) bool {
			return a.Name == o.on.machine.created && o.when(o.on.machine.gone, a.Subject).IsZero()
		}
		return !o.when(o.on.balancer.gone, "").IsZero() && !slices.ContainsFunc(o.timeline, stays), err
	})
}

// growth are the steps of new workers, which need nothing but their own machines.
func growth(o observed) (steps []step, err error) {
	o.on.machineNeeds = nil
	added := o.servers()
	if len(added) == 0 {
		return nil, errors.New("no machine was created")
	}
	steps = o.machineSteps(added)
	for _, s := range added {
		steps = append(steps, step{name: stepReady(s.name), needs: []string{stepBoots(s.name)}, done: o.ready[s.name]})
	}
	return steps, nil
}

// deletionOnOpenStack adds the network, which Neutron keeps while a server, the load balancer or the router has a port in it.
func deletionOnOpenStack(o observed) ([]step, error) {
	steps, err := deletion(o)
	needs := []string{"router interface"}
	for _, s := range steps {
		if strings.HasSuffix(s.name, " is gone") {
			needs = append(needs, s.name)
		}
	}
	return append(steps,
		o.asked(needs[0], "PUT "+neutronPath+"routers/*/remove_router_interface"),
		o.asked("network", "DELETE "+neutronPath+"networks/*", needs...)), err
}
