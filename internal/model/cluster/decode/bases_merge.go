package decode

import (
	"cmp"
	"path"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

var (
	clusterType = reflect.TypeFor[cluster.Cluster]()
	// sourceType is the item of the lists that are appended to.
	sourceType = reflect.TypeFor[cluster.Source]()
)

// itemNames has the items of the lists that are merged by name, and makes that name from an item's fields.
var itemNames = map[reflect.Type]func(field func(string) string) string{
	reflect.TypeFor[cluster.NodeGroup]():     func(f func(string) string) string { return f("name") },
	reflect.TypeFor[cluster.Manifest]():      func(f func(string) string) string { return f("name") },
	reflect.TypeFor[cluster.Gate]():          func(f func(string) string) string { return f("name") },
	reflect.TypeFor[cluster.GroupStrategy](): func(f func(string) string) string { return f("group") },
	reflect.TypeFor[cluster.Addon]():         func(f func(string) string) string { return cmp.Or(f("name"), f("preset")) },
	reflect.TypeFor[cluster.KubeSecret]():    func(f func(string) string) string { return f("namespace") + "/" + f("name") + "#" + f("key") },
}

// alternatives are the fields that exclude each other. Those between two bars belong together.
var alternatives = map[reflect.Type][]string{
	reflect.TypeFor[cluster.Talos]():           {"schematic | extensions"},
	reflect.TypeFor[cluster.Network]():         {"cidr | existing"},
	reflect.TypeFor[cluster.ExistingNetwork](): {"subnet | subnets"},
	reflect.TypeFor[cluster.Endpoint]():        {"loadBalancer | address vip"},
	reflect.TypeFor[cluster.ControlPlane]():    {"zone | zones"},
	reflect.TypeFor[cluster.NodeGroup]():       {"zone | zones", "image | schematic | extensions"},
	reflect.TypeFor[cluster.Backup]():          {"off | every"},
	reflect.TypeFor[cluster.Chart]():           {"file | repository name version login"},
	reflect.TypeFor[cluster.Gate]():            {"resource namespace objectName selector expression | url status | prometheus"},
	reflect.TypeFor[cluster.PrometheusGate]():  {"service | url token"},
	reflect.TypeFor[cluster.Manifest]():        {"file | url | inline | ref"},
	sourceType:                                 {"file | url | inline | ref"},
}

// pinned has the types with the fields file and sha256, and the fields that say of what sha256 is the digest.
var pinned = map[reflect.Type][]string{
	reflect.TypeFor[cluster.Chart]():    {"file", "name", "version"},
	reflect.TypeFor[cluster.Manifest](): {"file", "url", "inline", "ref"},
	sourceType:                          {"file", "url", "inline", "ref"},
}

// guarded has the types with a secret: the field that names a server, and the one with the secret for it.
var guarded = map[reflect.Type]struct{ server, secret string }{
	reflect.TypeFor[cluster.Cloud]():          {"provider", "credentials"},
	reflect.TypeFor[cluster.Chart]():          {"repository", "login"},
	reflect.TypeFor[cluster.PrometheusGate](): {"url", "token"},
}

// merger merges files as nodes, since a struct cannot tell a zero from a field that is not written. The types of the spec say how.
type merger struct {
	// files has the base of each node.
	files    map[*yaml.Node]string
	warnings input.Problems
}

// innerType returns the type of a struct's field, of a map's values or of a list's items; nil for an unknown field.
func innerType(t reflect.Type, key string) reflect.Type {
	if t.Kind() != reflect.Struct {
		t = t.Elem()
	} else if f, ok := fieldsOf(reflect.New(t).Elem())[key]; ok {
		t = f.value.Type()
	} else {
		return nil
	}
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// plain copies a value that was decoded without problems. The copy has no aliases and merge keys, and its paths of files are relative to the
// cluster's file.
func (m *merger) plain(file string, n *yaml.Node, t reflect.Type) *yaml.Node {
	line := n.Line
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	out := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value, Line: line}
	m.files[out] = file
	if n.Kind == yaml.SequenceNode {
		for _, item := range n.Content {
			out.Content = append(out.Content, m.plain(file, item, innerType(t, "")))
		}
	}
	if n.Kind != yaml.MappingNode {
		return out
	}
	newDecoder().mapping("", n, func(key string, k, v *yaml.Node) {
		inner := innerType(t, key)
		if inner == nil {
			return
		}
		k, v = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key, Line: k.Line}, m.plain(file, v, inner)
		if name := input.Trim(v.Value); key == "file" && pinned[t] != nil && file != "" && !isBlank(v) && !path.IsAbs(name) {
			v.Tag, v.Value = "!!str", path.Join(path.Dir(file), name)
		}
		m.files[k], out.Content = file, append(out.Content, k, v)
	})
	return out
}

// isBlank is isEmpty, also for a text of spaces.
func isBlank(n *yaml.Node) bool {
	return isEmpty(n) || n.Kind == yaml.ScalarNode && input.Trim(n.Value) == ""
}

// merge returns a later value over an earlier one, which it uses up.
func (m *merger) merge(field string, was, later *yaml.Node, t reflect.Type) *yaml.Node {
	switch {
	case was.Kind != later.Kind || later.Kind == yaml.ScalarNode:
		return later
	case later.Kind == yaml.MappingNode:
		later.Content = m.mergeKeys(field, was, later, t)
	case t.Elem() == sourceType:
		later.Content = append(was.Content, later.Content...)
	case itemNames[t.Elem()] != nil:
		later.Content = m.mergeItems(field, was, later, t.Elem())
	}
	return later
}

func (m *merger) mergeKeys(field string, was, later *yaml.Node, t reflect.Type) []*yaml.Node {
	dropKeys(was, displaced(was, later, t)...)
	out, places := was.Content, map[string]int{}
	for i := 0; i < len(out); i += 2 {
		places[out[i].Value] = i
	}
	for j := 0; j < len(later.Content); j += 2 {
		k, v := later.Content[j], later.Content[j+1]
		i, had := places[k.Value]
		inner := input.JoinField(field, k.Value)
		switch {
		case !had:
			out = append(out, k, v)
		case !isBlank(v), t.Kind() == reflect.Map && !isNull(v), isNull(out[i+1]): // a label may have an empty value
			out[i], out[i+1] = k, m.merge(inner, out[i+1], v, innerType(t, k.Value))
		case field != "" && !isBlank(out[i+1]):
			m.warnings = append(m.warnings, input.Problem{
				Field: inner, File: m.files[k], Line: k.Line,
				Reason: "is empty, so the value of the base stays; to remove that, list the field under without in the cluster's file",
			})
		}
	}
	return out
}

// displaced returns the keys of an earlier mapping that a later one removes: their alternatives, the secret for another server, and the
// digest of another document.
func displaced(was, later *yaml.Node, t reflect.Type) (out []string) {
	chosen := func(key string) bool {
		v := valueOf(later, key)
		if v != nil && innerType(t, key).Kind() == reflect.Bool {
			on, _ := readBool(v)
			return on
		}
		return v != nil && (!isBlank(v) || v.Kind == yaml.MappingNode) // loadBalancer: {} chooses one
	}
	for _, set := range alternatives[t] {
		if !slices.ContainsFunc(strings.Fields(set), chosen) {
			continue
		}
		for choice := range strings.SplitSeq(set, "|") {
			if keys := strings.Fields(choice); !slices.ContainsFunc(keys, chosen) {
				out = append(out, keys...)
			}
		}
	}
	replaced := func(key string) bool {
		had := textOf(was, key)
		return had != "" && (slices.Contains(out, key) || cmp.Or(textOf(later, key), had) != had)
	}
	if g, ok := guarded[t]; ok && replaced(g.server) {
		out = append(out, g.secret)
	}
	if slices.ContainsFunc(pinned[t], replaced) {
		out = append(out, "sha256")
	}
	return out
}

// mergeItems merges lists by name. Each earlier item is merged once, so that a name that one file has twice remains a problem.
func (m *merger) mergeItems(field string, was, later *yaml.Node, t reflect.Type) []*yaml.Node {
	out, places := was.Content, map[string]int{}
	for i, item := range slices.Backward(out) {
		if preset := textOf(item, "preset"); preset != "" {
			places["preset "+preset] = i
		}
		places["name "+nameOf(item, t)] = i
	}
	merged := map[int]bool{}
	for _, item := range later.Content {
		name := nameOf(item, t)
		i, had := places["name "+name]
		if !had && textOf(item, "name") == "" {
			i, had = places["preset "+name]
		}
		if !had || name == "" || merged[i] {
			out = append(out, item)
			continue
		}
		out[i], merged[i] = m.merge(field+"["+name+"]", out[i], item, t), true
	}
	return out
}

func nameOf(item *yaml.Node, t reflect.Type) string {
	return itemNames[t](func(key string) string { return textOf(item, key) })
}

// valueOf returns the value of a key in a plain mapping, or nil.
func valueOf(n *yaml.Node, key string) *yaml.Node {
	for i := 0; i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return nil
}

func textOf(n *yaml.Node, key string) string {
	if v := valueOf(n, key); v != nil && !isNull(v) {
		return input.Trim(v.Value)
	}
	return ""
}

func dropKeys(n *yaml.Node, keys ...string) {
	for i := len(n.Content) - 2; i >= 0; i -= 2 {
		if slices.Contains(keys, n.Content[i].Value) {
			n.Content = slices.Delete(n.Content, i, i+2)
		}
	}
}
