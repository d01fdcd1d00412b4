package main

import (
	"cmp"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"
)

// action is one line of devcloud's timeline.
type action struct {
	Time    time.Time `json:"time"`
	Name    string    `json:"name"`
	Subject string    `json:"subject"`
	Message string    `json:"message"` // "action uuid name"
}

// request is one request to the cloud's API in devcloud's log.
type request struct {
	Time      time.Time `json:"time"`
	Method    string    `json:"method"`
	Path      string    `json:"path"`
	Status    int       `json:"status"`
	Millis    float64   `json:"millis"`
	UserAgent string    `json:"userAgent"`
}

func (r request) took() time.Duration { return time.Duration(r.Millis * float64(time.Millisecond)) }

// observed is what devcloud and the cluster's own API say about one cluster, while it is created or deleted.
type observed struct {
	on       cloudModel
	timeline []action
	requests []request
	// names are those of machines by id, for timelines without names.
	names map[string]string
	// machineAPI is when a machine's console said that its machine API runs, by machine id.
	machineAPI map[string]time.Time
	// voters is when etcd had one voter, two, and so on. The first one is its bootstrap.
	voters []time.Time
	// local is when the Kubernetes API answered at a control plane, kubernetes when it did through the endpoint.
	local, kubernetes time.Time
	// controller is when the workload of the cloud's controller was applied.
	controller time.Time
	// ready is when a node was first Ready, initialised and had its provider ID, by name.
	ready map[string]time.Time
}

// server is a machine in devcloud's timeline.
type server struct {
	id, name         string
	created, running time.Time
}

// Steps that both clouds have.
const (
	stepBalancer  = "load balancer"
	stepActive    = "load balancer runs"
	stepListener  = "listener"
	stepMember    = "first member of the endpoint"
	stepBootstrap = "bootstrap of etcd"
	stepLocal     = "Kubernetes API at a control plane"
	stepEndpoint  = "Kubernetes API at the endpoint"
	stepManifest  = "manifest of the cloud controller"
)

func stepCreate(machine string) string { return "create " + machine }
func stepRuns(machine string) string   { return machine + " runs" }
func stepBoots(machine string) string  { return "machine API of " + machine }
func stepReady(machine string) string  { return machine + " is ready" }
func stepVoter(n int) string           { return fmt.Sprintf("etcd voter %d", n) }

// creation are the steps of a new cluster, each with what it really needs:
//
//   - a machine: image, subnet and the address of the endpoint, which is in its machine config. Workers need no
//     control plane: their kubelets repeat until the API answers;
//   - the bootstrap of etcd: one control plane. The others join one after another, each when the one before votes;
//   - the endpoint: an API server, the load balancer and one member;
//   - a node: its machine, the endpoint, and the cloud's controller, which initialises it.
//
// Placement groups need nothing and are created beside the network, so no step waits for them.
func creation(o observed) ([]step, error) {
	control, workers, err := o.machines()
	if err != nil {
		return nil, err
	}
	steps := append(o.on.infrastructure(o), o.machineSteps(slices.Concat(control, workers))...)
	slices.SortStableFunc(control, func(a, b server) int { return o.machineAPI[a.id].Compare(o.machineAPI[b.id]) })
	first := control[0]
	if len(o.voters) < len(control) {
		return nil, fmt.Errorf("etcd had %d voters of %d", len(o.voters), len(control))
	}
	steps = append(steps,
		step{name: stepBootstrap, needs: []string{stepBoots(first.name)}, begun: o.voters[0], done: o.voters[0]},
		step{name: stepLocal, needs: []string{stepBootstrap}, done: o.local},
		o.asked(stepMember, o.on.member, append(o.on.memberNeeds, stepCreate(first.name))...),
		step{name: stepEndpoint, needs: []string{stepLocal, stepActive, stepListener, stepMember}, done: o.kubernetes},
		step{name: stepManifest, needs: []string{stepLocal}, begun: o.controller, done: o.controller})
	before := stepBootstrap
	for n := 1; n < len(control); n++ {
		steps = append(steps, step{name: stepVoter(n + 1), needs: []string{before, stepBoots(control[n].name)}, done: o.voters[n]})
		before = stepVoter(n + 1)
	}
	// The kubelet of a control plane starts when its etcd has joined.
	slices.SortStableFunc(control, func(a, b server) int { return o.ready[a.name].Compare(o.ready[b.name]) })
	for i, s := range slices.Concat(control, workers) {
		needs := []string{stepBoots(s.name), stepEndpoint, stepManifest}
		if i > 1 && i < len(control) {
			needs = append(needs, stepVoter(i))
		}
		steps = append(steps, step{name: stepReady(s.name), needs: needs, done: o.ready[s.name]})
	}
	return steps, nil
}

// machineSteps are the steps of machines until their machine APIs run. All are created at the same time.
func (o observed) machineSteps(group []server) (steps []step) {
	took := o.median(http.MethodPost, o.on.create)
	for _, s := range group {
		steps = append(steps,
			step{name: stepCreate(s.name), needs: o.on.machineNeeds, begun: s.created.Add(-took), done: s.created},
			step{name: stepRuns(s.name), needs: []string{stepCreate(s.name)}, done: s.running},
			step{name: stepBoots(s.name), needs: []string{stepRuns(s.name)}, done: o.machineAPI[s.id]})
	}
	return steps
}

// deletion are the steps of the deletion of a cluster: machines and load balancer at once, and then what the
// cloud does not delete while they exist.
func deletion(o observed) ([]step, error) {
	var steps []step
	var before []string
	took := o.median(o.on.remove.method, o.on.remove.path)
	for _, kind := range []stages{o.on.machine, o.on.balancer} {
		for _, a := range o.timeline {
			if a.Name != kind.deleted {
				continue
			}
			name := cmp.Or(o.names[a.Subject], a.Subject)
			request, end := "delete "+name, name+" is gone"
			steps = append(steps,
				step{name: request, begun: a.Time.Add(-took), done: a.Time},
				step{name: end, needs: []string{request}, done: o.when(kind.gone, a.Subject)})
			if o.on.freeAtOnce {
				end = request
			}
			before = append(before, end)
		}
	}
	if len(before) == 0 {
		return nil, fmt.Errorf("no machine was deleted")
	}
	for _, level := range o.on.deletedLast {
		var names []string
		for _, a := range o.timeline {
			if slices.Contains(level, a.Name) {
				name := a.Name + " " + a.Subject
				steps = append(steps, step{name: name, needs: before, begun: a.Time.Add(-took), done: a.Time})
				names = append(names, name)
			}
		}
		if len(names) == 0 {
			return nil, fmt.Errorf("%s: not seen", strings.Join(level, ", "))
		}
		before = names
	}
	return steps, nil
}

// machines returns the control planes and the workers in the order of their creation.
func (o observed) machines() (control, workers []server, err error) {
	for _, s := range o.servers() {
		if isControlPlane(s.name) {
			control = append(control, s)
		} else {
			workers = append(workers, s)
		}
	}
	if len(control) == 0 || len(workers) == 0 {
		return nil, nil, fmt.Errorf("saw %d control planes and %d workers being created", len(control), len(workers))
	}
	return control, workers, nil
}

// servers are all machines in the order of their creation.
func (o observed) servers() (all []server) {
	for _, a := range o.timeline {
		if a.Name == o.on.machine.created {
			fields := strings.Fields(a.Message)
			name := cmp.Or(o.names[a.Subject], fields[len(fields)-1])
			all = append(all, server{id: a.Subject, name: name, created: a.Time, running: o.when(o.on.machine.running, a.Subject)})
		}
	}
	return all
}

// asked is a step of the first successful request for a path, which may have wildcards, and follows the method unless that is POST.
func (o observed) asked(name, pattern string, needs ...string) step {
	s, method := step{name: name, needs: needs}, http.MethodPost
	if before, after, ok := strings.Cut(pattern, " "); ok {
		method, pattern = before, after
	}
	if i := slices.IndexFunc(o.requests, func(r request) bool { return r.succeeded(method, pattern) }); i >= 0 {
		s.begun, s.done = o.requests[i].Time, o.requests[i].Time.Add(o.requests[i].took())
	}
	return s
}

func (r request) succeeded(method, pattern string) bool {
	ok, err := path.Match(pattern, strings.TrimSuffix(r.Path, "/"))
	return ok && err == nil && r.Method == method && r.Status < 300
}

// when is the time of the first action of a name on a subject, or on any if that is empty. It is zero if there
// was none.
func (o observed) when(name, subject string) time.Time {
	for _, a := range o.timeline {
		if a.Name == name && (subject == "" || a.Subject == subject) {
			return a.Time
		}
	}
	return time.Time{}
}

// median is how long successful requests to a path took; zero if there were none.
func (o observed) median(method, pattern string) time.Duration {
	var took []time.Duration
	for _, r := range o.requests {
		if r.succeeded(method, pattern) {
			took = append(took, r.took())
		}
	}
	return median(took)
}
