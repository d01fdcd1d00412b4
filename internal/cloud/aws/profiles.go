package aws

import (
	"cmp"
	"context"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// profileOf returns the name or ARN of a machine's instance profile; empty for none. machines is cluster.Roles.Machines, and shared
// returns the worker's profiles by their parameters.
func profileOf(owner cluster.Ref, role cluster.Role, machines string, shared func(param string) string) string {
	workers := shared(paramProfile)
	planes := cmp.Or(shared(paramControlPlaneProfile), workers)
	switch {
	case machines == cluster.MachinesOwn:
		return machineRoleName(owner, role)
	case role == cluster.RoleControlPlane:
		return planes
	case machines == cluster.MachinesControlPlanes && lastPart(workers) == lastPart(planes):
		return ""
	}
	return workers
}

func instanceProfile(s cloud.MachineSpec) *types.IamInstanceProfileSpecification {
	param := func(key string) string { return cloud.TagValue(s.Params, key) }
	return profileNamed(profileOf(s.Owner.Cluster, s.Role, param(catalog.MachineRoles), param))
}

func profileNamed(profile string) *types.IamInstanceProfileSpecification {
	switch {
	case profile == "":
		return nil
	case strings.HasPrefix(profile, "arn:"):
		return &types.IamInstanceProfileSpecification{Arn: sdk.String(profile)}
	}
	return &types.IamInstanceProfileSpecification{Name: sdk.String(profile)}
}

// AssignRoles implements cloud.OwnRoles. A shared profile is never replaced by another shared one: machines keep what they were created with.
func (m *machines) AssignRoles(ctx context.Context, owner cluster.Ref, machines string) error {
	all, err := m.describeInstances(ctx, "list instances", filter("tag:"+tagCluster, owner.UID))
	if err != nil {
		return err
	}
	shared := func(param string) string { return m.profiles[param] }
	var later error
	for _, i := range all {
		role := cluster.Role(i.tags[cluster.TagRole])
		want, has := profileOf(owner, role, machines, shared), lastPart(i.profile)
		wrong := machines == cluster.MachinesOwn || has == machineRoleName(owner, role) ||
			want == "" && has == lastPart(profileOf(owner, cluster.RoleControlPlane, machines, shared))
		if !i.live() || !wrong || has == lastPart(want) {
			continue
		}
		op := "change the instance profile of instance " + i.tags[tagName]
		switch err := m.assign(ctx, op, i, want); {
		case err != nil && !fault.Is(err, fault.Conflict, fault.NotYet):
			return withRemedy(err)
		case err != nil:
			later = fault.New(fault.NotYet, op, "%s", fault.MessageOf(err))
		case i.state != types.InstanceStateNameStopped:
			later = fault.New(fault.NotYet, op, "it is being changed")
		}
	}
	return later
}

// assign requests one change of an instance's profile, unless one is under way. Only a running instance can have it replaced.
func (m *machines) assign(ctx context.Context, op string, i instance, profile string) error {
	in := &ec2.DescribeIamInstanceProfileAssociationsInput{Filters: []types.Filter{filter("instance-id", i.id)}}
	found, err := read(ctx, m.calls, op, m.ec2.DescribeIamInstanceProfileAssociations, in)
	if err != nil {
		return err
	}
	now := slices.DeleteFunc(found.IamInstanceProfileAssociations, func(a types.IamInstanceProfileAssociation) bool {
		return a.State == types.IamInstanceProfileAssociationStateDisassociated
	})
	switch {
	case len(now) == 0 && profile == "":
		return nil
	case len(now) == 0:
		return change(ctx, m.calls, op, m.ec2.AssociateIamInstanceProfile,
			&ec2.AssociateIamInstanceProfileInput{InstanceId: &i.id, IamInstanceProfile: profileNamed(profile)})
	case len(now) > 1 || now[0].State != types.IamInstanceProfileAssociationStateAssociated:
		return fault.New(fault.NotYet, op, "it is %s", now[0].State)
	case now[0].IamInstanceProfile != nil && lastPart(sdk.ToString(now[0].IamInstanceProfile.Arn)) == lastPart(profile):
		return nil
	case profile != "" && i.state != types.InstanceStateNameStopped:
		return change(ctx, m.calls, op, m.ec2.ReplaceIamInstanceProfileAssociation,
			&ec2.ReplaceIamInstanceProfileAssociationInput{AssociationId: now[0].AssociationId, IamInstanceProfile: profileNamed(profile)})
	}
	err = change(ctx, m.calls, op, m.ec2.DisassociateIamInstanceProfile, &ec2.DisassociateIamInstanceProfileInput{AssociationId: now[0].AssociationId})
	return cmp.Or(err, error(fault.New(fault.NotYet, op, "it is losing the former one")))
}

// tagVolumesOf has the name of the cluster whose roles reach a volume or a snapshot. It is not the uid, so that a later cluster
// of that name can use the volumes that a deletion has kept.
const tagVolumesOf = cluster.TagPrefix + "volumes-of"

// ClaimVolumes implements cloud.OwnRoles.
func (m *machines) ClaimVolumes(ctx context.Context, owner cluster.Ref, volumes []string) error {
	const op = "tag the cluster's volumes and snapshots"
	for some := range slices.Chunk(volumes, maxFilter) {
		var unclaimed []string
		free := func(id *string, tags []types.Tag) bool {
			has := tagMap(tags)
			if has[tagVolumesOf]+has[tagCluster] == "" {
				unclaimed = append(unclaimed, sdk.ToString(id))
			}
			return has[tagCluster] == "" && cmp.Or(has[tagVolumesOf], owner.Name) == owner.Name
		}
		in := &ec2.DescribeVolumesInput{Filters: []types.Filter{filter("volume-id", some...)}}
		found, err := pages(ctx, m.calls, op, m.ec2.DescribeVolumes, in, &in.NextToken,
			func(out *ec2.DescribeVolumesOutput) ([]types.Volume, *string) { return out.Volumes, out.NextToken })
		var own []string
		for _, v := range found {
			if free(v.VolumeId, v.Tags) {
				own = append(own, sdk.ToString(v.VolumeId))
			}
		}
		var snapshots []types.Snapshot
		if len(own) > 0 {
			of := &ec2.DescribeSnapshotsInput{OwnerIds: []string{"self"}, Filters: []types.Filter{filter("volume-id", own...)}}
			snapshots, err = pages(ctx, m.calls, op, m.ec2.DescribeSnapshots, of, &of.NextToken,
				func(out *ec2.DescribeSnapshotsOutput) ([]types.Snapshot, *string) {
					return out.Snapshots, out.NextToken
				})
		}
		for _, s := range snapshots {
			free(s.SnapshotId, s.Tags)
		}
		for ids := range slices.Chunk(unclaimed, maxFilter) {
			if err == nil {
				err = change(ctx, m.calls, op, m.ec2.CreateTags,
					&ec2.CreateTagsInput{Resources: ids, Tags: ec2Tags(map[string]string{tagVolumesOf: owner.Name})})
			}
		}
		if err != nil {
			return withRemedy(err)
		}
	}
	return nil
}
