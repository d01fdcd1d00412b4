package cloudact_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// endingCloud carries out deletions after some reads, and refuses those of resources in use.
type endingCloud struct {
	cloud.Provider // panics where a test expects no call
	cloud.Infrastructure

	mu        sync.Mutex
	machines  []cloud.Machine
	resources []cloud.Resource
	// checks is how many more reads show a machine or resource after its deletion.
	checks map[string]int
	// errs are returned by the next deletions of an id.
	errs map[string][]error
	// log has the deletions that the cloud accepted, and refused those that it refused.
	log, refused []string
}

const checksUntilGone = 3

func (e *endingCloud) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return e, "A", nil
}

func (*endingCloud) Capabilities() cloud.Capabilities {
	return cloud.Capabilities{Poll: 4 * time.Millisecond, Settle: time.Minute}
}

// delete returns whether something is gone.
func (e *endingCloud) delete(id string, exists bool, usedBy string) (bool, error) {
	if !exists {
		return true, nil
	}
	if errs := e.errs[id]; len(errs) > 0 {
		e.errs[id] = errs[1:]
		return false, errs[0]
	}
	if _, ending := e.checks[id]; ending {
		return false, nil
	}
	if usedBy != "" {
		e.refused = append(e.refused, id)
		return false, fault.New(fault.Conflict, "delete", "%s is in use by %s", id, usedBy)
	}
	e.log = append(e.log, id)
	e.checks[id] = checksUntilGone
	return false, nil
}

// advance removes what has been shown often enough.
func (e *endingCloud) advance() {
	gone := func(id string) bool {
		n, ending := e.checks[id]
		if ending {
			e.checks[id] = n - 1
		}
		return ending && n == 0
	}
	e.machines = slices.DeleteFunc(e.machines, func(m cloud.Machine) bool { return gone(m.Ref.Cloud) })
	e.resources = slices.DeleteFunc(e.resources, func(r cloud.Resource) bool { return gone(r.ID) })
}

func (e *endingCloud) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.advance()
	out := slices.Clone(e.machines)
	for i := range out {
		if _, ending := e.checks[out[i].Ref.Cloud]; ending {
			out[i].State = cloud.MachineDeleting
		}
	}
	return out, nil
}

func (e *endingCloud) DeleteMachine(_ context.Context, ref cloud.MachineRef) (bool, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.advance()
	return e.delete(ref.Cloud, slices.ContainsFunc(e.machines, func(m cloud.Machine) bool { return m.Ref == ref }), "")
}

func (e *endingCloud) ListResources(context.Context, cloud.Owner) ([]cloud.Resource, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.resources), nil
}

// uses are the kinds that keep others in use. Machines are one of them.
var uses = map[string][]string{
	"network": {"machine", "subnet", "balancer"}, "subnet": {"machine", "balancer"}, "group": {"machine"}, "targets": {"balancer"},
}

func (e *endingCloud) DeleteResource(_ context.Context, r cloud.Resource) (bool, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.advance()
	usedBy := ""
	for _, o := range e.resources {
		if _, ending := e.checks[o.ID]; !ending && slices.Contains(uses[r.Kind], o.Kind) {
			usedBy = o.ID
		}
	}
	if len(e.machines) > 0 && slices.Contains(uses[r.Kind], "machine") {
		usedBy = "a machine"
	}
	return e.delete(r.ID, slices.ContainsFunc(e.resources, func(o cloud.Resource) bool { return o.ID == r.ID }), usedBy)
}

// newEndingCloud has machines 0 to n-1 and a network with a load balancer.
func newEndingCloud(n int) *endingCloud {
	e := &endingCloud{checks: map[string]int{}, errs: map[string][]error{}}
	for i := range n {
		ref := cloud.MachineRef{Owner: workers, ID: fmt.Sprint("m", i), Cloud: fmt.Sprint(i)}
		e.machines = append(e.machines, cloud.Machine{Ref: ref, Name: "demo-worker-" + ref.ID, State: cloud.MachineRunning})
	}
	add := func(kind, id, parent string, d *cloud.Deletion) {
		e.resources = append(e.resources, cloud.Resource{Kind: kind, ID: id, Name: id, Parent: parent, Deletion: d})
	}
	add("listener", "li", "lb", &cloud.Deletion{WithParent: true})
	add("balancer", "lb", "net", &cloud.Deletion{})
	add("targets", "tg", "net", &cloud.Deletion{After: []string{"balancer"}})
	add("group", "g", "", &cloud.Deletion{Machines: true})
	add("subnet", "s1", "net", &cloud.Deletion{Machines: true, After: []string{"balancer"}})
	add("subnet", "s2", "net", &cloud.Deletion{Machines: true, After: []string{"balancer"}})
	add("network", "net", "", &cloud.Deletion{After: []string{"targets", "group", "subnet"}})
	return e
}

// cloudOf returns the activities of a cluster in this cloud.
func (e *endingCloud) cloudOf() *cloudact.Cloud {
	return &cloudact.Cloud{Clouds: e, Store: fixture.Records{Rec: cluster.Record{Ref: fixture.Ref, Accounts: []string{"A"}}}, Timing: fixture.Quick}
}

func TestDeleteMachines(t *testing.T) {
	busy := fault.New(fault.Conflict, "delete", "it is changing")
	for name, tc := range map[string]struct {
		prepare func(*endingCloud)
		request bool
		want    fault.Kind
		log     int
		left    int
	}{
		"all":            {log: 3},
		"until accepted": {request: true, log: 3, left: 3},
		"one is busy":    {prepare: func(e *endingCloud) { e.errs["1"] = []error{busy, busy} }, log: 3},
		"none is there":  {prepare: func(e *endingCloud) { e.machines = nil }},
		"one is protected": {prepare: func(e *endingCloud) {
			e.errs["1"] = []error{fault.New(fault.Unsafe, "delete", "protected")}
		}, want: fault.Unsafe, log: 2, left: 1},
		"all have begun to go":       {prepare: func(e *endingCloud) { e.checks = map[string]int{"0": 1, "1": 1, "2": 1} }},
		"one has gone, others begin": {prepare: func(e *endingCloud) { e.machines = e.machines[1:] }, log: 2},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEndingCloud(3)
			var refs []cloud.MachineRef
			for _, m := range e.machines {
				refs = append(refs, m.Ref)
			}
			if tc.prepare != nil {
				tc.prepare(e)
			}
			err := fixture.Run(t, func(ctx context.Context) error {
				return e.cloudOf().DeleteMachines(ctx, cloudact.DeleteMachinesInput{Machines: refs, Request: tc.request})
			})
			fixture.WantType(t, err, tc.want)
			if len(e.log) != tc.log || len(e.machines) != tc.left {
				t.Errorf("deleted %v, left %v", e.log, e.machines)
			}
		})
	}
}

// deleteResources runs the activity and returns its result.
func deleteResources(t *testing.T, e *endingCloud, machines bool) (cloudact.DeleteResourcesResult, error) {
	t.Helper()
	var out cloudact.DeleteResourcesResult
	err := fixture.Run(t, func(ctx context.Context) (err error) {
		out, err = e.cloudOf().DeleteResources(ctx, cloudact.DeleteResourcesInput{Owner: cloud.Owner{Cluster: fixture.Ref}, Machines: machines})
		return err
	})
	return out, err
}

// While there are machines, only the load balancer and what belongs to it are deleted, and nothing is
// tried that the cloud would refuse. The rest follows without them.
func TestDeleteResourcesInOrder(t *testing.T) {
	e := newEndingCloud(2)
	out, err := deleteResources(t, e, true)
	fixture.WantType(t, err, "")
	if diff := cmp.Diff(cloudact.DeleteResourcesResult{Deleted: 3, Waiting: 4}, out); diff != "" {
		t.Errorf("with machines (-want +got):\n%s", diff)
	}
	e.resources = slices.DeleteFunc(e.resources, func(r cloud.Resource) bool { return r.ID == "li" }) // gone with its parent
	for _, m := range e.machines {
		e.checks[m.Ref.Cloud] = checksUntilGone
	}
	out, err = deleteResources(t, e, false)
	fixture.WantType(t, err, "")
	if diff := cmp.Diff(cloudact.DeleteResourcesResult{Deleted: 4}, out); diff != "" {
		t.Errorf("without machines (-want +got):\n%s", diff)
	}
	if len(e.refused) > 0 || len(e.resources) > 0 || e.log[0] != "lb" || e.log[1] != "tg" || e.log[len(e.log)-1] != "net" {
		t.Errorf("deleted %v, refused %v, left %v", e.log, e.refused, e.resources)
	}
	if out, err = deleteResources(t, e, false); out.Deleted != 0 || err != nil {
		t.Errorf("again: %+v, %v", out, err)
	}
}

// A resource that the cloud refuses to delete delays only those that need that.
func TestDeleteResourcesGoesRoundTrouble(t *testing.T) {
	e := newEndingCloud(0)
	busy := fault.New(fault.Conflict, "delete", "it is changing")
	e.errs["lb"] = []error{busy, busy, busy}
	out, err := deleteResources(t, e, false)
	fixture.WantType(t, err, "")
	if out.Deleted != 7 || e.log[0] != "g" || len(e.refused) > 0 {
		t.Errorf("%+v: deleted %v, refused %v", out, e.log, e.refused)
	}
	e = newEndingCloud(0)
	e.errs["s1"] = []error{fault.New(fault.Unsafe, "delete", "it has other tags")}
	_, err = deleteResources(t, e, false)
	fixture.WantType(t, err, fault.Unsafe, "other tags")
	if slices.Contains(e.log, "net") {
		t.Errorf("deleted %v", e.log)
	}
}

// Clouds that do not say what their resources depend on get one deletion after the other, at the end.
func TestDeleteResourcesOneByOne(t *testing.T) {
	e := newEndingCloud(1)
	for i := range e.resources {
		e.resources[i].Deletion = nil
	}
	if out, err := deleteResources(t, e, true); out.Waiting != 7 || len(e.log) > 0 || err != nil {
		t.Errorf("%+v, %v, deleted %v", out, err, e.log)
	}
	e.checks["0"] = 1
	out, err := deleteResources(t, e, false)
	if diff := cmp.Diff([]string{"li", "lb", "tg", "g", "s1", "s2", "net"}, e.log); diff != "" || out.Deleted != 7 || err != nil {
		t.Errorf("%+v, %v (-want +got):\n%s", out, err, diff)
	}
}

// The end of a deletion is confirmed when nothing is left. What is not being deleted is returned at once.
func TestWaitDeleted(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare   func(*endingCloud)
		machines  int
		resources int
	}{
		"nothing is left":       {func(e *endingCloud) { e.machines, e.resources = nil, nil }, 0, 0},
		"machines are ending":   {func(e *endingCloud) { e.resources, e.checks = nil, map[string]int{"0": 2, "1": 5} }, 0, 0},
		"one machine is kept":   {func(e *endingCloud) { e.resources, e.checks = nil, map[string]int{"0": 2} }, 2, 0},
		"there are resources":   {func(e *endingCloud) { e.machines = nil }, 0, 7},
		"everything is as ever": {func(*endingCloud) {}, 2, 7},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEndingCloud(2)
			tc.prepare(e)
			err := fixture.Run(t, func(ctx context.Context) error {
				out, err := e.cloudOf().WaitDeleted(ctx, cloudact.ListOwnedInput{Owner: cloud.Owner{Cluster: fixture.Ref}})
				if len(out.Machines) != tc.machines || len(out.Resources) != tc.resources {
					t.Errorf("left: %+v", out)
				}
				return err
			})
			fixture.WantType(t, err, "")
		})
	}
}
