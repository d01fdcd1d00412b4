package openstack

import (
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// plainPrefix replaces cluster.TagPrefix in requests, since Nova refuses a slash in keys.
const plainPrefix = "ichor_"

// Keys of the tags that only this cloud has.
const (
	// Of servers: what was requested, where the server does not show it. tagAddress is the floating IP that its config names.
	tagZone, tagDisk, tagSpread = cluster.TagPrefix + "zone", cluster.TagPrefix + "disk", cluster.TagPrefix + "spread"
	// tagData has the GiB of a server's data disks together.
	tagData = cluster.TagPrefix + "data-gib"
	// tagSubnet is the range of the cluster's subnet, and on a load balancer its id.
	tagSubnet, tagAddress = cluster.TagPrefix + "subnet", cluster.TagPrefix + "address"
	// tagPublic is the name of the network with a server's public port, and its id on the security group, which has the parameters of machines.
	tagPublic                  = cluster.TagPrefix + "public"
	tagFloating, tagVolumeType = cluster.TagPrefix + "floating", cluster.TagPrefix + "volume-type"
	// tagBalanced says of a security group that its cluster has a load balancer, and tagEndpoint of that one that its own address is the endpoint.
	tagBalanced, tagEndpoint = cluster.TagPrefix + "lb", cluster.TagPrefix + "endpoint"
)

func plainKey(key string) string {
	if rest, ok := strings.CutPrefix(key, cluster.TagPrefix); ok {
		return plainPrefix + rest
	}
	return key
}

// SpellTag implements cloud.TagSpeller.
func (*Provider) SpellTag(key string) string { return plainKey(key) }

// respelt exchanges the prefix of keys. If a key of the user equals a converted key, the latter wins.
func respelt(tags map[string]string, from, to string) map[string]string {
	out := maps.Clone(tags)
	for k, v := range tags {
		if rest, ok := strings.CutPrefix(k, from); ok {
			delete(out, k)
			out[to+rest] = v
		}
	}
	return out
}

// words returns tags as KEY=VALUE, the cluster's uid first. No value of Ichor has a space.
func words(tags map[string]string) []string {
	out := []string{plainKey(cluster.TagCluster) + "=" + tags[cluster.TagCluster]}
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		if k != cluster.TagCluster {
			out = append(out, plainKey(k)+"="+tags[k])
		}
	}
	return out
}

// tagsIn is the reverse of words. It ignores other words.
func tagsIn(all []string) map[string]string {
	out := map[string]string{}
	for _, word := range all {
		key, value, _ := strings.Cut(word, "=")
		if rest, ok := strings.CutPrefix(key, plainPrefix); ok {
			out[cluster.TagPrefix+rest] = value
		}
	}
	return out
}

// sentence is words for a description or a name.
func sentence(tags map[string]string) string { return strings.Join(words(tags), " ") }

// tags returns those in the description.
func (r record) tags() map[string]string { return tagsIn(strings.Fields(r.Description)) }

// resourceTags leaves out the kind, since a description has only 255 characters.
func resourceTags(_ string, req cloud.EnsureResourceRequest) map[string]string {
	tags := req.Owner.Tags()
	tags[cluster.TagKey] = req.Step.Key
	return tags
}
