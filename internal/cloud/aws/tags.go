package aws

import (
	"maps"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

type tag = cluster.Tag

// Keys of tags.
const (
	tagCluster = cluster.TagCluster
	tagMachine = cluster.TagMachine
	tagKind    = cluster.TagKind
	tagKey     = cluster.TagKey
	// tagMade is the time of the create. Most resources have no time of their own, by which the
	// oldest of several could be found.
	tagMade = cluster.TagPrefix + "made"
	// tagName is the name that consoles show.
	tagName = "Name"
)

// clusterTag is the key by which the vendor's controllers find the resources of their cluster.
func clusterTag(name string) string { return "kubernetes.io/cluster/" + name }

// identity returns the tags of every resource of an owner.
func identity(o cloud.Owner, name string) map[string]string {
	tags := o.Tags()
	tags[clusterTag(o.Cluster.Name)], tags[tagName] = "owned", name
	return tags
}

// checkTags refuses tags of users that Ichor or the cloud sets.
func checkTags(op string, tags []tag) error {
	for _, t := range tags {
		lower := strings.ToLower(t.Key)
		switch {
		case t.Key == tagName, strings.HasPrefix(lower, "kubernetes.io/cluster/"), strings.HasPrefix(lower, "aws:"):
			return fault.New(fault.Invalid, op, "the tag %q is set by Ichor or by the cloud", t.Key)
		}
	}
	return nil
}

// ec2Tags converts tags for EC2. They are sorted, so that a repeated request is the same.
func ec2Tags(tags map[string]string) []types.Tag {
	out := make([]types.Tag, 0, len(tags))
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		out = append(out, types.Tag{Key: sdk.String(k), Value: sdk.String(tags[k])})
	}
	return out
}

// tagsAt are the tags that a new resource of a type gets.
func tagsAt(sort types.ResourceType, tags map[string]string) types.TagSpecification {
	return types.TagSpecification{ResourceType: sort, Tags: ec2Tags(tags)}
}

func tagMap(tags []types.Tag) map[string]string {
	out := make(map[string]string, len(tags))
	for _, t := range tags {
		out[sdk.ToString(t.Key)] = sdk.ToString(t.Value)
	}
	return out
}
