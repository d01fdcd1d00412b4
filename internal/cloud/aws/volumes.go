package aws

import (
	"context"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// volumes are orphans: they carry the tags of a machine and are attached to none. Other
// volumes are deleted with their machines.
func (m *machines) volumes() kind {
	convert := func(v *types.Volume) item {
		tags := tagMap(v.Tags)
		return item{ID: sdk.ToString(v.VolumeId), Name: tags[tagName], Zone: sdk.ToString(v.AvailabilityZone), Tags: tags, State: string(v.State), Ready: true}
	}
	k := ec2Kind(kindVolume, "", func(ctx context.Context, op string, ids []string, f []types.Filter) ([]item, error) {
		in := &ec2.DescribeVolumesInput{VolumeIds: ids, Filters: f}
		return pages(ctx, m.calls, op, m.ec2.DescribeVolumes, in, &in.NextToken, func(out *ec2.DescribeVolumesOutput) ([]item, *string) {
			return seen(m.existence, out.Volumes, convert), out.NextToken
		})
	}, filter("status", string(types.VolumeStateAvailable)))
	k.Remove = func(ctx context.Context, i *item) error {
		return remove(ctx, m.calls, kindVolume, m.ec2.DeleteVolume, &ec2.DeleteVolumeInput{VolumeId: sdk.String(i.ID)})
	}
	return k
}

// SetDiskSizes implements cloud.DiskSizer. The disks of a machine are the volumes at the devices of its launch that go with it.
func (m *machines) SetDiskSizes(ctx context.Context, all []cloud.Machine) error {
	ctx = httpcall.WithReadRetries(ctx)
	devices := append([]string{rootDevice}, dataDevices...)
	for some := range slices.Chunk(all, maxFilter-len(devices)) { // the limit is for all filters of a request together
		var ids []string
		for _, machine := range some {
			ids = append(ids, machine.Ref.Cloud)
		}
		in := &ec2.DescribeVolumesInput{Filters: []types.Filter{filter("attachment.instance-id", ids...), filter("attachment.device", devices...)}}
		found, err := pages(ctx, m.calls, "list the volumes of instances", m.ec2.DescribeVolumes, in, &in.NextToken,
			func(out *ec2.DescribeVolumesOutput) ([]types.Volume, *string) { return out.Volumes, out.NextToken })
		if err != nil {
			return err
		}
		for _, v := range found {
			for _, a := range v.Attachments {
				switch i := slices.Index(ids, sdk.ToString(a.InstanceId)); {
				case i < 0:
				case sdk.ToString(a.Device) == rootDevice:
					some[i].Details.DiskGiB = int(sdk.ToInt32(v.Size))
				case sdk.ToBool(a.DeleteOnTermination):
					some[i].Details.DataGiB += int(sdk.ToInt32(v.Size))
				}
			}
		}
	}
	return nil
}
