package derive

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/secrets"
)

// configEdit changes one field of a document or, without a path, the whole document. The edits of a config have no field in common, so
// their order does not matter. Machinery's configdiff gives whole patches, in the order of a map, which cannot be divided among scopes.
type configEdit struct {
	document documentName
	path     []string
	// deletes removes what is there, before value is set. value may be nil.
	deletes bool
	value   *yaml.Node
	// withheld says that it goes with a secret.
	withheld bool
	// id is the same for equal edits. It contains the value.
	id string
}

// documentName is zero for the document v1alpha1.
type documentName struct{ apiVersion, kind, name string }

// header returns the fields that name the document.
func (n documentName) header() *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode}
	for _, f := range [][2]string{{"apiVersion", n.apiVersion}, {"kind", n.kind}, {"name", n.name}} {
		if f[1] != "" {
			out.Content = append(out.Content, yamlText(f[0]), yamlText(f[1]))
		}
	}
	return out
}

// documentTrees returns the names of the documents of a config in their order, and their fields without the header.
func documentTrees(cfg config.Provider) ([]documentName, map[documentName]*yaml.Node, error) {
	var names []documentName
	trees := map[documentName]*yaml.Node{}
	for _, doc := range cfg.Documents() {
		var tree yaml.Node
		body, err := encoder.NewEncoder(doc, encoder.WithComments(encoder.CommentsDisabled)).Encode()
		if err != nil || yaml.Unmarshal(body, &tree) != nil || len(tree.Content) != 1 {
			return nil, nil, fault.New(fault.Internal, "compare machine configs", "document %s cannot be encoded", doc.Kind())
		}
		var name documentName
		if doc.APIVersion() != "" {
			name = documentName{doc.APIVersion(), doc.Kind(), machineconfig.NameOf(doc)}
		}
		fields, header := &yaml.Node{Kind: yaml.MappingNode}, name.header()
		for pair := range slices.Chunk(tree.Content[0].Content, 2) {
			if yamlField(header, pair[0].Value) == nil {
				fields.Content = append(fields.Content, pair...)
			}
		}
		names, trees[name] = append(names, name), fields
	}
	return names, trees, nil
}

// editor finds the edits of one plain config.
type editor struct {
	plain config.Provider
	names []documentName
	trees map[documentName]*yaml.Node
	// divided has the results of divide, by the id of the edit. Most nodes have the same.
	divided map[string][]configEdit
	// wholeDocuments leaves those undivided that the plain config lacks, since a part of one may not be valid.
	wholeDocuments bool
}

func newEditor(plain config.Provider) (*editor, error) {
	names, trees, err := documentTrees(plain)
	return &editor{plain: plain, names: names, trees: trees, divided: map[string][]configEdit{}}, err
}

// editsFor returns the edits that turn the plain config into another.
func (e *editor) editsFor(wanted secrets.Value) ([]configEdit, error) {
	cfg, err := machineconfig.ReadConfig(wanted.Reveal())
	if err != nil {
		return nil, err
	}
	names, has, err := documentTrees(cfg)
	if err != nil {
		return nil, err
	}
	var out []configEdit
	for _, name := range append(names, slices.DeleteFunc(slices.Clone(e.names), func(n documentName) bool { return has[n] != nil })...) {
		depth := 0
		if name == (documentName{}) {
			depth = 2 // the sections below machine and cluster
		}
		for _, whole := range appendEdits(nil, configEdit{document: name}, e.trees[name], has[name], depth) {
			if e.divided[whole.id] == nil {
				e.divided[whole.id] = e.divide(whole)
			}
			out = append(out, e.divided[whole.id]...)
		}
	}
	return out, nil
}

// divide turns the replacement of a document or a section into edits of single fields, if these have the same result. Some fields have
// their own rules for merging, or cannot be deleted alone.
func (e *editor) divide(whole configEdit) []configEdit {
	if e.wholeDocuments && e.trees[whole.document] == nil {
		return []configEdit{whole}
	}
	for _, depth := range []int{-1, 1} { // a whole section would keep its image at one version
		parts := appendEdits(nil, configEdit{document: whole.document, path: whole.path}, yamlAt(e.trees[whole.document], whole.path), whole.value, depth)
		patches, err := patchesOfEdits(parts, ScopeNode, "")
		if cfg := withDerived(e.plain, patches); err == nil && cfg != nil {
			if _, got, err := documentTrees(cfg); err == nil && yamlID(yamlAt(got[whole.document], whole.path)) == yamlID(whole.value) {
				return parts
			}
		}
	}
	return []configEdit{whole}
}

// appendEdits compares the values at the path of an edit, which are nil if they are absent. It looks into maps for depth levels, or all if
// that is negative.
func appendEdits(out []configEdit, at configEdit, had, has *yaml.Node, depth int) []configEdit {
	if depth != 0 && hasTextKeys(has) && (had == nil || had.Kind == yaml.MappingNode && (len(had.Content) == 0 || hasTextKeys(had))) {
		keys := yamlKeys(has)
		for _, key := range append(keys, slices.DeleteFunc(yamlKeys(had), func(key string) bool { return slices.Contains(keys, key) })...) {
			below := configEdit{document: at.document, path: append(slices.Clip(at.path), key)}
			out = appendEdits(out, below, yamlField(had, key), yamlField(has, key), depth-1)
		}
		return out
	}
	value := yamlID(has)
	if yamlID(had) == value {
		return out
	}
	at.value, at.deletes = has, had != nil && !overwrites(has, had)
	at.id = fmt.Sprintf("%q %q %t %s", at.document, at.path, at.deletes, value)
	return append(out, at)
}

// overwrites reports whether a value in a patch takes the place of another. Lists and maps are merged, and zero values ignored.
func overwrites(value, old *yaml.Node) bool {
	switch {
	case value == nil || value.Kind != old.Kind:
		return false
	case value.Kind == yaml.ScalarNode:
		return value.ShortTag() == old.ShortTag() && value.Value != "" && value.Value != "0"
	}
	return len(old.Content) == 0
}

// patchesOfEdits returns the patch that deletes and the one that sets, as far as some edits need them.
func patchesOfEdits(edits []configEdit, scope PatchScope, of string) (out []DerivedPatch, err error) {
	for _, deletes := range []bool{true, false} {
		body, err := patchOfEdits(edits, deletes)
		if err != nil {
			return nil, err
		}
		if !body.Empty() {
			out = append(out, DerivedPatch{Scope: scope, Of: of, Deletes: deletes, Body: body})
		}
	}
	return out, nil
}

// patchOfEdits writes what some edits delete, or what they set. It is empty if there is nothing.
func patchOfEdits(edits []configEdit, deletions bool) (secrets.Value, error) {
	var names []documentName
	trees := map[documentName]*yaml.Node{}
	for _, e := range edits {
		value := e.value
		if deletions {
			value = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{yamlText("$patch"), yamlText("delete")}}
		}
		if value == nil || deletions && !e.deletes {
			continue
		}
		if trees[e.document] == nil {
			names, trees[e.document] = append(names, e.document), e.document.header()
		}
		setYAML(trees[e.document], e.path, value)
	}
	var out bytes.Buffer
	for i, name := range names {
		if i > 0 {
			out.WriteString("---\n")
		}
		w := yaml.NewEncoder(&out)
		w.SetIndent(2)
		if w.Encode(cloneYAML(trees[name])) != nil || w.Close() != nil {
			return secrets.Value{}, fault.New(fault.Internal, "write a config patch", "a document cannot be encoded")
		}
	}
	return secrets.NewValue(out.Bytes()), nil
}

// setYAML adds a value at a path of a map. Without a path it adds the fields of the value.
func setYAML(into *yaml.Node, path []string, value *yaml.Node) {
	switch len(path) {
	case 0:
		into.Content = append(into.Content, value.Content...)
	case 1:
		into.Content = append(into.Content, yamlText(path[0]), value)
	default:
		if yamlField(into, path[0]) == nil {
			setYAML(into, path[:1], &yaml.Node{Kind: yaml.MappingNode})
		}
		setYAML(yamlField(into, path[0]), path[1:], value)
	}
}

// cloneYAML copies a value for the encoder, which removes the tags of its input. Numbers and booleans would then count as texts.
func cloneYAML(n *yaml.Node) *yaml.Node {
	out := *n
	out.Content = make([]*yaml.Node, len(n.Content))
	for i, child := range n.Content {
		out.Content[i] = cloneYAML(child)
	}
	return &out
}

func yamlText(s string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s} }

// hasTextKeys reports whether a value is a map with entries, whose keys are all strings.
func hasTextKeys(n *yaml.Node) bool {
	if n == nil || n.Kind != yaml.MappingNode {
		return false
	}
	for pair := range slices.Chunk(n.Content, 2) {
		if pair[0].ShortTag() != "!!str" {
			return false
		}
	}
	return len(n.Content) > 0
}

func yamlKeys(n *yaml.Node) (keys []string) {
	for i := 0; n != nil && i < len(n.Content); i += 2 {
		keys = append(keys, n.Content[i].Value)
	}
	return keys
}

// yamlField returns the value of a key in a map; nil if it is absent, or the map is.
func yamlField(n *yaml.Node, key string) *yaml.Node {
	if i := slices.Index(yamlKeys(n), key); i >= 0 {
		return n.Content[2*i+1]
	}
	return nil
}

func yamlAt(n *yaml.Node, path []string) *yaml.Node {
	for _, key := range path {
		n = yamlField(n, key)
	}
	return n
}

// yamlID is the same for equal values, and empty for nil.
func yamlID(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	id := fmt.Appendf(nil, "%s %q (", n.ShortTag(), n.Value)
	for _, child := range n.Content {
		id = append(id, yamlID(child)...)
	}
	return string(id) + ")"
}
