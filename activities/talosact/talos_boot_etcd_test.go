package talosact_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// unprobed is a cluster whose new machine does not answer.
type unprobed struct{ *fixture.Cluster }

func (unprobed) Probe(context.Context, secrets.Value, string) (live.NodeProbe, error) {
	return live.NodeProbe{}, fault.New(fault.Unavailable, "dial", "no answer")
}

// restartTally is a cloud that counts restarts.
type restartTally struct {
	cloud.Provider // panics where a test expects no call
	restarts       int
}

func (c *restartTally) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return c, "account", nil
}

func (c *restartTally) RestartMachine(context.Context, cloud.MachineRef) error {
	c.restarts++
	return nil
}

// A control plane that the worker cannot reach joins etcd by itself, also while the Kubernetes API does not show it.
func TestMemberOfEtcdIsNotRestarted(t *testing.T) {
	for name, tc := range map[string]struct {
		node     wire.UpgradeTarget
		silent   []wire.UpgradeTarget
		want     fault.Kind
		restarts int
	}{
		"a member":             {node: fixture.Plane(3), want: fault.Unsafe},
		"no member":            {node: fixture.Plane(4), restarts: 1},
		"one peer is silent":   {node: fixture.Plane(4), silent: fixture.Planes[:1], restarts: 1},
		"all peers are silent": {node: fixture.Plane(3), silent: fixture.Planes[:2], want: fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			s, clouds := fixture.New(), &restartTally{}
			s.KubeErr = fault.New(fault.Unavailable, "list nodes", "no answer")
			delete(s.ObjectsOf, tc.node.Node.Name)
			s.Nodes[tc.node.Node.Address] = &fixture.Node{}
			s.Silent(tc.node)
			for _, peer := range tc.silent {
				s.Silent(peer)
			}
			talos := s.Activities().Talos
			talos.Machines, talos.Clouds = unprobed{s}, clouds
			out, err := fixture.Act(t, talos.RestartSilentMachine, talosact.RestartSilentMachineInput{
				Machine: cloud.MachineRef{Owner: cloud.Owner{Cluster: fixture.Ref}, ID: tc.node.Node.MachineID},
				Role:    tc.node.Role, Node: tc.node.Node, Peers: fixture.Planes[:2],
			})
			fixture.WantType(t, err, tc.want)
			if out.Booted || clouds.restarts != tc.restarts {
				t.Errorf("booted: %t, after %d restarts", out.Booted, clouds.restarts)
			}
		})
	}
}
