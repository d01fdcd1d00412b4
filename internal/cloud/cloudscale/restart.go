package cloudscale

import (
	"context"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

var (
	_ cloud.Restarter = (*Provider)(nil)
	_ cloud.Starter   = (*Provider)(nil)
)

// RestartMachine implements cloud.Restarter. The API has one kind of reboot. A stop and a start would leave
// the server off if the second request were lost.
func (m *machines) RestartMachine(ctx context.Context, ref cloud.MachineRef) error {
	found, err := m.GetMachine(ctx, ref)
	if err != nil {
		return err
	}
	return m.calls.Call(ctx, httpcall.Request{Op: "reboot server " + found.Name, Verb: httpcall.Change},
		func(ctx context.Context) error { return m.sdk.Servers.Reboot(ctx, found.Ref.Cloud) })
}

// StartMachine implements cloud.Starter.
func (m *machines) StartMachine(ctx context.Context, ref cloud.MachineRef) error {
	found, err := m.GetMachine(ctx, ref)
	if err != nil || found.State != cloud.MachineStopped {
		return err
	}
	return m.calls.Call(ctx, httpcall.Request{Op: "start server " + found.Name, Verb: httpcall.Change},
		func(ctx context.Context) error { return m.sdk.Servers.Start(ctx, found.Ref.Cloud) })
}
