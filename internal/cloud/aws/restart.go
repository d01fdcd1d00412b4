package aws

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

var (
	_ cloud.Restarter = (*Provider)(nil)
	_ cloud.Starter   = (*Provider)(nil)
)

// RestartMachine implements cloud.Restarter. EC2 resets an instance that has not shut down within a few minutes (API reference,
// RebootInstances). A stop and a start would change its public address.
func (m *machines) RestartMachine(ctx context.Context, ref cloud.MachineRef) error {
	found, err := m.GetMachine(ctx, ref)
	if err != nil {
		return err
	}
	_, err = send(ctx, m.calls, httpcall.Request{Op: "reboot instance " + found.Name, Verb: httpcall.Change}, m.ec2.RebootInstances,
		&ec2.RebootInstancesInput{InstanceIds: []string{found.Ref.Cloud}})
	return err
}

// StartMachine implements cloud.Starter.
func (m *machines) StartMachine(ctx context.Context, ref cloud.MachineRef) error {
	found, err := m.GetMachine(ctx, ref)
	if err != nil || found.State != cloud.MachineStopped {
		return err
	}
	_, err = send(ctx, m.calls, httpcall.Request{Op: "start instance " + found.Name, Verb: httpcall.Change}, m.ec2.StartInstances,
		&ec2.StartInstancesInput{InstanceIds: []string{found.Ref.Cloud}})
	return err
}
