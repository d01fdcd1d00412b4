package main

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// fleet are groups whose machines exist and are ready.
type fleet struct {
	size
	inputs []api.GroupInput
}

const (
	fleetCluster = "fleet"
	fleetZone    = "rma1"
	fleetFlavor  = "flex-8-2"
	// spareSize is how far groups may grow beyond the machines that they have.
	spareSize = 1000
)

// concurrency is how many servers and workflows are created at once.
const concurrency = 8

// startFleet makes groups of one size. home returns the cluster of a group.
func (s *system) startFleet(ctx context.Context, z size, home func(g int) string) (*fleet, error) {
	f := &fleet{size: z, inputs: make([]api.GroupInput, z.groups)}
	for g := range f.inputs {
		f.inputs[g] = groupInput(home(g), g, z.members)
	}
	return f, s.startGroups(ctx, f.inputs)
}

// startGroups creates the servers of groups directly in devcloud, with the product's tags, and starts the workflows of
// the groups with the state of an earlier run, so that nothing else runs during the measurement.
func (s *system) startGroups(ctx context.Context, groups []api.GroupInput) error {
	now := time.Now().UTC()
	var members []*api.Member
	var of []api.GroupInput
	for _, in := range groups {
		for slot := range in.State.Members {
			m := readyMember(in, len(members), slot, now)
			in.State.Members[slot] = m
			members, of = append(members, m), append(of, in)
		}
	}
	err := parallel(len(members), func(i int) error {
		made, err := s.createServer(ctx, of[i], members[i])
		members[i].CloudID, members[i].ProviderID = made, "cloudscale://"+made
		return err
	})
	if err != nil {
		return fmt.Errorf("create servers: %w", err)
	}
	if err := s.waitRunning(ctx, len(members)); err != nil {
		return err
	}
	return s.startWorkflows(ctx, groups)
}

func (s *system) startWorkflows(ctx context.Context, groups []api.GroupInput) error {
	err := parallel(len(groups), func(g int) error {
		in := groups[g]
		return devserver.StartChild(ctx, s.temporal, workflow.ChildWorkflowOptions{
			WorkflowID: cluster.GroupID(in.Cluster.Name, in.Group), TaskQueue: api.TaskQueue,
			TypedSearchAttributes: temporal.NewSearchAttributes(
				api.AttrCluster.ValueSet(in.Cluster.Name), api.AttrKind.ValueSet("group"), api.AttrCloud.ValueSet(in.Cloud.Provider)),
		}, api.TypeScaleNodeGroup, in)
	})
	if err != nil {
		return fmt.Errorf("start the groups: %w", err)
	}
	return nil
}

// parallel calls f for 0 … n-1 and returns the first error.
func parallel(n int, f func(int) error) error {
	next, failed := make(chan int), make(chan error, concurrency)
	var all sync.WaitGroup
	for range concurrency {
		all.Go(func() {
			for i := range next {
				if err := f(i); err != nil {
					failed <- err
					return
				}
			}
		})
	}
	var err error
	for i := 0; i < n && err == nil; i++ {
		select {
		case next <- i:
		case err = <-failed:
		}
	}
	close(next)
	all.Wait()
	select {
	case e := <-failed:
		return e
	default:
		return err
	}
}

// groupInput is the input of a stand-alone group. Half of all groups configure the autoscaler, so that both
// kinds of answers are measured.
func groupInput(home string, g, members int) api.GroupInput {
	in := api.GroupInput{
		Cluster: cluster.Ref{Name: home, UID: "standalone-" + home}, Group: fmt.Sprintf("g%04d", g),
		Role:  cluster.RoleWorker,
		Cloud: cluster.Cloud{Provider: "cloudscale", Zone: fleetZone, Credentials: "env:CLOUDSCALE_API_TOKEN"},
		Zone:  fleetZone, Flavor: fleetFlavor, DiskGiB: 50, ImageID: "flatcar", Target: members, Max: members + spareSize,
		Standalone: &api.Standalone{
			Kube:   wire.KubeTarget{None: true},
			Labels: []cluster.Tag{{Key: "pool", Value: fmt.Sprintf("g%04d", g)}},
		},
		State: &api.GroupState{
			Target: members, IDCounter: members, Seed: "bench", Settled: true, Detached: true, Members: make([]*api.Member, members),
		},
	}
	if g%2 == 0 {
		in.Autoscaling = &cluster.Autoscaling{
			ScaleDownUtilizationThreshold: 0.6, ScaleDownGPUUtilizationThreshold: 0.6,
			ScaleDownUnneededTime: cluster.Duration(5 * time.Minute), ScaleDownUnreadyTime: cluster.Duration(20 * time.Minute),
			MaxNodeProvisionTime: cluster.Duration(15 * time.Minute),
		}
	}
	return in
}

// readyMember is the n-th member of all, without the id of its machine.
func readyMember(in api.GroupInput, n, slot int, now time.Time) *api.Member {
	id := fmt.Sprintf("m%04d", n)
	return &api.Member{
		Slot: slot, Begun: now, Seen: now,
		GroupMember: api.GroupMember{
			Instance: api.PlaceholderInstance(in.Cluster.Name, in.Group, id, 0), Origin: api.OriginPerson, Accepted: now,
			MemberStatus: api.MemberStatus{
				ID: id, Name: cluster.MachineName(in.Cluster.Name, in.Group, id), Group: in.Group, Role: in.Role,
				Phase: api.MemberReady, Since: now, CloudState: cloud.MachineRunning,
			},
		},
	}
}

// createServer creates the server of a member.
func (s *system) createServer(ctx context.Context, in api.GroupInput, m *api.Member) (uuid string, err error) {
	var made struct{ UUID string }
	err = s.Cloud(ctx, http.MethodPost, "/v1/servers", map[string]any{
		"name": m.Name, "zone": in.Zone, "flavor": in.Flavor, "image": in.ImageID, "ssh_keys": []string{}, "volume_size_gb": in.DiskGiB,
		"tags": stack.CloudscaleTags(map[string]string{
			cluster.TagCluster: in.Cluster.UID, cluster.TagClusterName: in.Cluster.Name, cluster.TagGroup: in.Group,
			cluster.TagMachine: m.ID, cluster.TagRole: string(in.Role), cluster.TagImage: in.ImageID,
		}),
	}, &made)
	return made.UUID, err
}

// waitRunning waits until n servers run in the account.
func (s *system) waitRunning(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	return until(ctx, time.Second, fmt.Sprintf("%d servers run", n), func(ctx context.Context) (bool, error) {
		a, err := s.Account(ctx)
		running := 0
		for _, r := range a.Machines() {
			if r.State == "running" {
				running++
			}
		}
		return running == n, err
	})
}
