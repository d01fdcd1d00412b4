package snapshot

import (
	"hash/maphash"
	"maps"

	"github.com/ichor-project/ichor/grpcprovider/provider"
)

// shards limits how much a change copies: with 5,000 nodes a shard has about 60 keys.
const shards = 256

var seed = maphash.MakeSeed()

// index finds the group of a node. It is not changed after it was published: with returns a copy, in
// which only the changed shards are new.
type index [shards]map[key]nodeOwner

// key is an id or, with name set, the name of a Node.
type key struct {
	text string
	name bool
}

// nodeOwner is the group of a key, and for names the provider ID that goes with it.
type nodeOwner struct {
	group, providerID string
	// former says that the machine has left the group. That of a pool keeps its name and its provider ID in the next one.
	former bool
}

func (k key) shard() int {
	return int(maphash.String(seed, k.text) % shards)
}

// with returns an index in which the keys of old are replaced by those of new.
func (x *index) with(old, now map[key]nodeOwner) *index {
	next := *x
	copied := [shards]bool{}
	at := func(k key) map[key]nodeOwner {
		s := k.shard()
		if !copied[s] {
			copied[s] = true
			if next[s] = maps.Clone(next[s]); next[s] == nil {
				next[s] = map[key]nodeOwner{}
			}
		}
		return next[s]
	}
	for k, p := range old {
		// Another group may have taken the key over; it keeps it.
		if _, stays := now[k]; !stays && x[k.shard()][k] == p {
			delete(at(k), k)
		}
	}
	for k, p := range now {
		if has, ok := x[k.shard()][k]; has != p && (!ok || !p.former || has.former || has.group == p.group) {
			at(k)[k] = p
		}
	}
	return &next
}

// find returns the group of a node: by one of the ids of its machine, or by
// name. A name that belongs to another machine is no match.
func (x *index) find(ref provider.NodeRef) (string, bool) {
	if ref.ProviderID != "" {
		k := key{text: ref.ProviderID}
		if p, ok := x[k.shard()][k]; ok {
			return p.group, true
		}
	}
	if ref.Name == "" {
		return "", false
	}
	for _, name := range [...]bool{false, true} {
		k := key{text: ref.Name, name: name}
		p, ok := x[k.shard()][k]
		if ok && (ref.ProviderID == "" || p.providerID == "" || p.providerID == ref.ProviderID) {
			return p.group, true
		}
	}
	return "", false
}

// keys are all ids and names by which the nodes of a group are found. Those of recently deleted nodes
// are included, since the autoscaler may still ask for them.
func (v *groupState) keys() map[key]nodeOwner {
	group := groupID(v.Facts.Cluster.Name, v.Facts.Group)
	out := make(map[key]nodeOwner, 3*len(v.Members)+3*len(v.Gone))
	for _, g := range v.Gone {
		p := nodeOwner{group, g.ProviderID, true}
		for _, id := range append([]string{g.Instance, g.ProviderID}, g.Aliases...) {
			out[key{text: id}] = p
		}
		out[key{text: g.Name, name: true}] = p
	}
	for _, m := range v.Members {
		add := func(k key, former bool) {
			if has, ok := out[k]; !ok || has.former || !former {
				out[k] = nodeOwner{group, m.ProviderID, former}
			}
		}
		for _, id := range ids(m) {
			if id != m.ID {
				add(key{text: id}, m.Leaving() || id != m.ProviderID && id != m.Instance)
			}
		}
		add(key{text: m.Name, name: true}, m.Leaving())
	}
	delete(out, key{})
	delete(out, key{name: true})
	return out
}
