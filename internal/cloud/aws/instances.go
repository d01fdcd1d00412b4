package aws

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// instance has the fields of an instance that this package uses.
type instance struct {
	id, zone, flavor, image string
	public, private         string
	token                   string // of the request that created it
	state                   types.InstanceStateName
	stateCode, stateMessage string // why it is stopped or terminated
	launched                time.Time
	profile                 string // the ARN of its instance profile
	hopLimit                int32  // of the metadata service
	tags                    map[string]string
	details                 cloud.MachineDetails
}

func instanceOf(i *types.Instance) instance {
	out := instance{
		id: sdk.ToString(i.InstanceId), flavor: string(i.InstanceType), image: sdk.ToString(i.ImageId),
		public: sdk.ToString(i.PublicIpAddress), private: sdk.ToString(i.PrivateIpAddress),
		token: sdk.ToString(i.ClientToken), launched: sdk.ToTime(i.LaunchTime), tags: tagMap(i.Tags),
		details: cloud.MachineDetails{Known: true, Spot: i.InstanceLifecycle == types.InstanceLifecycleTypeSpot},
	}
	if i.Placement != nil {
		out.zone = sdk.ToString(i.Placement.AvailabilityZone)
		out.details.InPlacementGroup = sdk.ToString(i.Placement.GroupName) != ""
	}
	if i.IamInstanceProfile != nil {
		out.profile = sdk.ToString(i.IamInstanceProfile.Arn)
	}
	if i.MetadataOptions != nil {
		out.hopLimit = sdk.ToInt32(i.MetadataOptions.HttpPutResponseHopLimit)
	}
	if i.State != nil {
		out.state = i.State.Name
	}
	if i.StateReason != nil {
		out.stateCode, out.stateMessage = sdk.ToString(i.StateReason.Code), sdk.ToString(i.StateReason.Message)
	}
	return out
}

// live reports whether an instance is neither terminated nor being terminated.
func (i *instance) live() bool { return !i.ending() && !i.terminated() }

func (i *instance) ending() bool     { return i.state == types.InstanceStateNameShuttingDown }
func (i *instance) terminated() bool { return i.state == types.InstanceStateNameTerminated }

// older orders duplicates: the first one is kept. It uses the cloud's time, and the id if that is
// equal, so that every process keeps the same one.
func older(a, b instance) int {
	return cmp.Or(a.launched.Compare(b.launched), strings.Compare(a.id, b.id))
}

// specMismatch returns how an instance differs from its spec, "" if it does not.
func specMismatch(s cloud.MachineSpec, i *instance) string {
	switch {
	case s.Zone != "" && i.zone != s.Zone:
		return fmt.Sprintf("instance %s is in zone %q instead of %q", i.id, i.zone, s.Zone)
	case i.flavor != s.Flavor:
		return fmt.Sprintf("instance %s has type %q instead of %q", i.id, i.flavor, s.Flavor)
	case i.image != s.ImageID:
		return fmt.Sprintf("instance %s has image %q instead of %q", i.id, i.image, s.ImageID)
	}
	return ""
}

func (i *instance) machine() cloud.Machine {
	return cloud.Machine{
		Ref:  cloud.RefOf(i.tags, i.id),
		Name: i.tags[tagName], ProviderID: facts.Specifics.ProviderIDPrefix() + i.zone + "/" + i.id, Role: cluster.Role(i.tags[cluster.TagRole]),
		Zone: i.zone, Flavor: i.flavor, ImageID: i.image, State: stateOf(i.state),
		Public: i.public, Private: i.private, CreatedAt: i.launched, Details: i.details,
	}
}

// stateOf converts the states of instances (EC2, instance lifecycle).
func stateOf(s types.InstanceStateName) cloud.MachineState {
	switch s {
	case types.InstanceStateNamePending:
		return cloud.MachineCreating
	case types.InstanceStateNameRunning:
		return cloud.MachineRunning
	case types.InstanceStateNameStopping, types.InstanceStateNameStopped:
		return cloud.MachineStopped
	case types.InstanceStateNameShuttingDown, types.InstanceStateNameTerminated:
		return cloud.MachineDeleting
	}
	return cloud.MachineUnknown
}

// pageSize is the largest that the API accepts.
const pageSize = 1000

func filter(name string, values ...string) types.Filter {
	return types.Filter{Name: sdk.String(name), Values: values}
}

// describeInstances lists all instances that match the filters.
func (m *machines) describeInstances(ctx context.Context, op string, filters ...types.Filter) ([]instance, error) {
	in := &ec2.DescribeInstancesInput{Filters: filters, MaxResults: sdk.Int32(pageSize)}
	return pages(ctx, m.calls, op, m.ec2.DescribeInstances, in, &in.NextToken, func(out *ec2.DescribeInstancesOutput) ([]instance, *string) {
		return m.instancesIn(out.Reservations), out.NextToken
	})
}

// instancesIn converts the instances of an answer and records that they exist.
func (m *machines) instancesIn(reservations []types.Reservation) []instance {
	var out []instance
	for _, r := range reservations {
		for n := range r.Instances {
			i := instanceOf(&r.Instances[n])
			m.existence.Seen(i.id, i.launched)
			out = append(out, i)
		}
	}
	return out
}

// batchBy returns a batcher that reads instances by one filter.
func (m *machines) batchBy(name string, keyOf func(*instance) string) *httpcall.Batcher[instance] {
	return httpcall.NewBatcher(maxFilter, keyOf, func(ctx context.Context, keys []string) ([]instance, error) {
		return m.describeInstances(ctx, "read instances", filter(name, keys...))
	})
}

// maxFilter is the maximum number of values of a filter (EC2 API, filters).
const maxFilter = 200

// instancesOf lists all instances with the identity of a machine, terminated ones included.
func (m *machines) instancesOf(ctx context.Context, ref cloud.MachineRef) ([]instance, error) {
	const op = "find instance"
	if ref.ID == "" || ref.Owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, op, "a machine needs an id and a cluster uid")
	}
	all, err := m.byMachine.Get(ctx, op, ref.ID)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(i instance) bool { return !ref.Named(i.tags) }), nil
}

// instance reads one instance. The error is NotFound if it does not exist, and NotYet if it may
// only be invisible. An instance that is missing from a list is read by its id as well, because
// that is more reliable.
func (m *machines) instance(ctx context.Context, id string) (instance, error) {
	const op = "read instance"
	if !plausibleID(id) {
		return instance{}, fault.New(fault.Invalid, op, "%q is not an id of this cloud", id)
	}
	found, err := m.byID.Get(ctx, op, id)
	if err != nil {
		return instance{}, err
	}
	if len(found) > 0 {
		return found[0], nil
	}
	out, err := read(ctx, m.calls, op, m.ec2.DescribeInstances, &ec2.DescribeInstancesInput{InstanceIds: []string{id}})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return instance{}, err
	}
	if err == nil {
		if found := m.instancesIn(out.Reservations); len(found) > 0 {
			return found[0], nil
		}
	}
	return instance{}, m.existence.Missing(op, id)
}

// plausibleID checks an id before it is sent. An empty id would list all resources instead of
// reading one.
func plausibleID(id string) bool {
	return id != "" && len(id) <= 256 && !strings.ContainsFunc(id, func(r rune) bool {
		return r != '-' && r != '.' && r != ':' && r != '/' && r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	})
}

// launchFailures are the state reasons with which EC2 terminates an instance during its launch (EC2 API, StateReason).
var launchFailures = map[string]cloud.Refusal{
	"Server.InsufficientInstanceCapacity": {Kind: fault.Capacity},
	"Server.InternalError":                {Kind: fault.Internal},
	"Client.VolumeLimitExceeded":          {Kind: fault.Quota},
	"Client.InvalidSnapshot.NotFound":     {Kind: fault.Invalid, Reason: fault.ImageMissing},
	"Client.InternalError":                {Kind: fault.Invalid, Message: checkKey},
	"Client.InvalidKMSKey.InvalidState":   {Kind: fault.Invalid, Message: checkKey},
}

// checkKey is the usual cause of a client error in a launch (EC2 User Guide, "Instance terminates immediately").
const checkKey = "; check that the account's default KMS key for EBS is enabled, and that the Ichor worker may use it"

// gone is the error of reading a terminated instance.
func (i *instance) gone(op string) error {
	f := fault.New(fault.NotFound, op, "instance %s is terminated", i.id)
	if r, failed := launchFailures[i.stateCode]; failed {
		r.Message = "EC2 terminated instance " + i.id + " during its launch: " + fault.OneLine(cmp.Or(i.stateMessage, i.stateCode)) + r.Message
		f.Err = r
	}
	return f
}
