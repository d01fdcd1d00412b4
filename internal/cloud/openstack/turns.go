package openstack

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// awaitTurn waits until the other control planes of a server group have their hosts, or until sendBy, after which no create is sent.
// The caller calls done after its create.
//
// Nova's scheduler avoids only the hosts that members already have. Servers that are created together get the same host, are turned away
// there, and fail after three such attempts although hosts are free.
func (m *machines) awaitTurn(ctx context.Context, spec cloud.MachineSpec, sendBy time.Time) (done func(), err error) {
	if spec.PlacementGroup == "" || spec.Role != cluster.RoleControlPlane {
		return func() {}, nil
	}
	waited := false
	for time.Now().Before(sendBy) {
		if _, taken := m.turns.LoadOrStore(spec.PlacementGroup, true); !taken {
			done = func() { m.turns.Delete(spec.PlacementGroup) }
			all, err := m.servers.Get(ctx, "list servers", "")
			if err == nil && !slices.ContainsFunc(all, func(s server) bool {
				return s.tag(tagSpread) == spec.PlacementGroup && s.state() == cloud.MachineCreating && s.Host == ""
			}) {
				return done, nil
			}
			if done(); err != nil {
				return nil, err
			}
		}
		if err := httpcall.Pause(ctx, m.calls.Waits.Poll/2); err != nil {
			return nil, err
		}
		waited = true
	}
	if waited {
		return nil, fault.New(fault.Unavailable, "create server "+spec.Name, "not sent yet: the cloud has not chosen a host for another control plane")
	}
	return func() {}, nil
}
