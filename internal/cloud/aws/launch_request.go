package aws

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Parameters of machines (MachineSpec.Params, Resource.Machine).
const (
	paramSecurityGroup = catalog.AWSSecurityGroup
	paramProfile       = catalog.AWSInstanceProfile
	// paramControlPlaneProfile is the instance profile of control planes if it differs.
	paramControlPlaneProfile = "controlPlaneInstanceProfile"
)

// rootDevice is that of Talos' images.
const rootDevice = "/dev/xvda"

// dataDevices are those of data disks. The EBS driver attaches its volumes from /dev/xvdaa on, and the first letters may be a flavor's own disks.
var dataDevices = []string{"/dev/sdf", "/dev/sdg", "/dev/sdh", "/dev/sdi", "/dev/sdj", "/dev/sdk", "/dev/sdl", "/dev/sdm"}

// clientToken is the token by which the cloud deduplicates creates. It is a digest of the
// machine's identity and of the attempt, and of nothing else: a repeated create may differ in the
// spec, in the rendered user data and in the release of Ichor, and must still not create a second
// machine. It has the 64 characters that are allowed.
func clientToken(s cloud.MachineSpec) string {
	return cluster.Digest([]byte(strings.Join([]string{"ichor machine", s.Owner.Cluster.UID, s.ID, strconv.Itoa(s.Attempt)}, "\x00")))
}

// checkMachine refuses an invalid request before it is sent.
func (m *machines) checkMachine(req cloud.EnsureMachineRequest) error {
	s := req.Spec
	op := "create instance " + s.Name
	if err := req.Valid(op, m.Capabilities()); err != nil {
		return err
	}
	switch {
	case !facts.Boots(s.Flavor):
		return fault.New(fault.Invalid, op, "Talos does not boot on %s; use t3 or newer", s.Flavor)
	case len(s.Subnets) > 1:
		return fault.New(fault.Internal, op, "a machine has one interface, but %d subnets were given", len(s.Subnets))
	case !slices.Contains([]string{"", cluster.PodMetadataDeny, cluster.PodMetadataAllow}, cloud.TagValue(s.Params, catalog.PodMetadata)):
		return fault.New(fault.Invalid, op, "the parameter %s must be deny or allow", catalog.PodMetadata)
	case len(s.Networks) > 0:
		return fault.New(fault.Invalid, op, "machines of this cloud are attached to subnets, not to networks")
	}
	return checkTags(op, s.Tags)
}

// fingerprint identifies the zone, the flavor and the image of a request.
func fingerprint(s cloud.MachineSpec) string {
	return cloud.Fingerprint("machine", s.Zone, s.Flavor, s.ImageID)
}

func machineTags(s cloud.MachineSpec) map[string]string {
	tags := identity(s.Owner, s.Name)
	for _, t := range s.Tags {
		tags[t.Key] = t.Value
	}
	tags[cluster.TagMachine] = s.ID
	tags[cluster.TagRole] = string(s.Role)
	tags[cloud.TagRequest] = fingerprint(s)
	return tags
}

// launchRequest is the request that creates a machine. The volume and the interface get its tags
// as well, by which bills and policies assign them to the cluster.
func launchRequest(s cloud.MachineSpec, userData []byte) *ec2.RunInstancesInput {
	tags, hops := machineTags(s), hopLimit(cloud.TagValue(s.Params, catalog.PodMetadata) != cluster.PodMetadataAllow)
	in := &ec2.RunInstancesInput{
		MinCount: sdk.Int32(1), MaxCount: sdk.Int32(1), ClientToken: sdk.String(clientToken(s)),
		ImageId: sdk.String(s.ImageID), InstanceType: types.InstanceType(s.Flavor),
		UserData: sdk.String(base64.StdEncoding.EncodeToString(userData)),
		MetadataOptions: &types.InstanceMetadataOptionsRequest{
			HttpEndpoint: types.InstanceMetadataEndpointStateEnabled, HttpTokens: types.HttpTokensStateRequired,
			HttpPutResponseHopLimit: sdk.Int32(hops), InstanceMetadataTags: types.InstanceMetadataTagsStateDisabled,
		},
		TagSpecifications: []types.TagSpecification{
			tagsAt(types.ResourceTypeInstance, tags), tagsAt(types.ResourceTypeVolume, tags), tagsAt(types.ResourceTypeNetworkInterface, tags),
		},
	}
	// EC2 encrypts with the account's default key, also if the image is not encrypted.
	root := &types.EbsBlockDevice{VolumeType: types.VolumeTypeGp3, DeleteOnTermination: sdk.Bool(true), Encrypted: sdk.Bool(true)}
	if s.DiskGiB > 0 {
		root.VolumeSize = sdk.Int32(int32(s.DiskGiB))
	}
	in.BlockDeviceMappings = []types.BlockDeviceMapping{{DeviceName: sdk.String(rootDevice), Ebs: root}}
	for i, size := range s.DataGiB {
		data := *root
		data.VolumeSize = sdk.Int32(int32(size))
		in.BlockDeviceMappings = append(in.BlockDeviceMappings, types.BlockDeviceMapping{DeviceName: sdk.String(dataDevices[i]), Ebs: &data})
	}
	if s.Zone != "" || s.PlacementGroup != "" {
		in.Placement = &types.Placement{AvailabilityZone: optional(s.Zone), GroupName: optional(s.PlacementGroup)}
	}
	if len(s.Subnets) > 0 {
		in.SubnetId = sdk.String(s.Subnets[0])
	}
	if g := cloud.TagValue(s.Params, paramSecurityGroup); g != "" {
		in.SecurityGroupIds = strings.Split(g, ",")
	}
	if s.Private {
		// Only an interface can overrule the subnet's setting. The API then takes subnet and groups from it alone.
		in.NetworkInterfaces = []types.InstanceNetworkInterfaceSpecification{{
			DeviceIndex: sdk.Int32(0), SubnetId: in.SubnetId, Groups: in.SecurityGroupIds,
			AssociatePublicIpAddress: sdk.Bool(false), DeleteOnTermination: sdk.Bool(true),
		}}
		in.SubnetId, in.SecurityGroupIds = nil, nil
	}
	in.IamInstanceProfile = instanceProfile(s)
	if s.Spot {
		// An interrupted instance is terminated and not requested again by the cloud: the node
		// group replaces it, in another zone or with another flavor if necessary.
		in.InstanceMarketOptions = &types.InstanceMarketOptionsRequest{
			MarketType: types.MarketTypeSpot,
			SpotOptions: &types.SpotMarketOptions{
				SpotInstanceType: types.SpotInstanceTypeOneTime, InstanceInterruptionBehavior: types.InstanceInterruptionBehaviorTerminate,
			},
		}
	}
	return in
}

// optional is nil for an empty string: the API refuses empty values.
func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
