package decode

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// member is a key of a mapping with its value, or a named item of a list.
type member struct {
	of, key, value *yaml.Node
	// in is the type of the mapping or list, and typ that of the value.
	in, typ reflect.Type
}

// membersOf returns the members of a plain node by their paths. Lists whose items have no names have none.
func membersOf(field string, n *yaml.Node, t reflect.Type) map[string]member {
	out := map[string]member{}
	for i, inner := range n.Content {
		switch {
		case n.Kind == yaml.MappingNode && i%2 == 0:
			out[input.JoinField(field, inner.Value)] = member{n, inner, n.Content[i+1], t, innerType(t, inner.Value)}
		case n.Kind == yaml.SequenceNode && itemNames[t.Elem()] != nil:
			out[field+"["+nameOf(inner, t.Elem())+"]"] = member{n, nil, inner, t, t.Elem()}
		}
	}
	return out
}

// removeFields removes paths from the merged bases. All are looked up first, so their order does not matter.
func removeFields(root *yaml.Node, paths []string) (p input.Problems) {
	var found []member
	known := map[string]map[string]member{}
	for i, want := range paths {
		if m, why := findMember(root, want, known); why != "" {
			p.Add(input.Indexed(withoutField, i), "%s", why)
		} else {
			found = append(found, m)
		}
	}
	for _, m := range found {
		m.of.Content = slices.DeleteFunc(m.of.Content, func(n *yaml.Node) bool { return n == m.key || n == m.value })
		// An emptied mapping counts as not written: backup.keep would otherwise keep nothing. An empty load balancer still chooses one.
		if m.key != nil && len(m.of.Content) == 0 && m.in != reflect.TypeFor[cluster.LoadBalancer]() {
			m.of.Kind, m.of.Tag, m.of.Style = yaml.ScalarNode, "!!null", 0
		}
	}
	return p
}

// findMember returns the member with a path, or why there is none. known keeps the members of the paths that were visited.
func findMember(root *yaml.Node, want string, known map[string]map[string]member) (_ member, why string) {
	if !input.IsWithin(want, "spec") && !input.IsWithin(want, "metadata.labels") {
		return member{}, "must be a path that begins with spec or metadata.labels, for example spec.nodeGroups[gpu]"
	}
	field, at := "", member{value: root, typ: clusterType}
	for field != want {
		if known[field] == nil {
			known[field] = membersOf(field, at.value, at.typ)
		}
		members, next := known[field], ""
		for inner := range members {
			if input.IsWithin(want, inner) && len(inner) > len(next) {
				next = inner
			}
		}
		switch {
		case next != "":
			field, at = next, members[next]
		case len(members) == 0 && len(at.value.Content) > 0:
			return member{}, "names an item of a list that can only be removed as a whole; write " + field
		default:
			return member{}, "is not in the bases" + otherMembers(field, want, members)
		}
	}
	return at, ""
}

// otherMembers says what the bases have instead of a path.
func otherMembers(field, want string, members map[string]member) string {
	const most = 10
	paths := slices.Sorted(maps.Keys(members))
	switch meant := Closest(want, members); {
	case meant != "":
		return "; did you mean " + meant + "?"
	case len(paths) == 0 || field == "":
		return "; remove it"
	case len(paths) > most:
		paths = append(paths[:most], "…")
	}
	return ", which have " + strings.Join(paths, ", ")
}
