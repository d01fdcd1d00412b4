package decode

import (
	"bytes"
	"fmt"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// The limits on how far YAML grows when it is decoded and written again. Those of the libraries do not suffice: they count no bytes, and
// begin anew in each type that decodes itself, as those of Talos do.
const (
	// maxAliasNodes and maxAliasBytes limit what aliases add.
	maxAliasNodes = 100_000
	maxAliasBytes = 16 << 20
	// maxDepth limits nesting, each level of which indents all that it contains. The deepest definitions of custom resources have about 50.
	maxDepth = 200
	// maxPathBytes limits the keys above all nodes together, which comparisons repeat for each. 8 MiB of such definitions have under half of it.
	maxPathBytes = 200 << 20
	// pathDepth is how many levels of a field a problem names.
	pathDepth = 12
)

// Expansion returns why a YAML or JSON text must not be given to a library that decodes it, or nil. It expands nothing, so its time and
// memory are linear in the text. The problem has field and line, but no value. What is not YAML has none: the library reports that.
func Expansion(text []byte) *input.Problem { return new(ExpansionLimiter).Text(text) }

// ExpansionLimiter is Expansion for several documents that are in memory together, and so share the limits. Its zero value is ready.
type ExpansionLimiter struct {
	added extent
	// paths is the sum of those of the documents that have ended.
	paths int
	// anchors has the extent of each node with an anchor that has ended.
	anchors map[*yaml.Node]extent
}

// extent is the size of a node with its aliases expanded. paths adds up the bytes of the keys between it and each of its nodes.
type extent struct{ nodes, bytes, depth, paths int }

// Text adds all documents of a text.
func (m *ExpansionLimiter) Text(text []byte) *input.Problem {
	for dec := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if dec.Decode(&doc) != nil {
			return nil
		}
		if p := m.Node(&doc); p != nil {
			return p
		}
	}
}

// Node adds a parsed document.
func (m *ExpansionLimiter) Node(doc *yaml.Node) *input.Problem {
	if m.anchors == nil {
		m.anchors = map[*yaml.Node]extent{}
	}
	if doc.Kind == yaml.DocumentNode && len(doc.Content) > 0 {
		doc = doc.Content[0]
	}
	size, p := m.measure(doc, make([]step, 0, maxDepth+1))
	m.paths += size.paths
	return p
}

// step leads from a mapping or list to one of its nodes.
type step struct {
	parent *yaml.Node
	index  int
}

func (m *ExpansionLimiter) measure(n *yaml.Node, path []step) (extent, *input.Problem) {
	size, ended := extent{nodes: 1, bytes: len(n.Value) + len(n.Tag)}, true
	if n.Kind == yaml.AliasNode {
		size, ended = m.anchors[n.Alias]
		m.added.nodes, m.added.bytes = m.added.nodes+size.nodes, m.added.bytes+size.bytes
	}
	const tooLarge = "makes the document too large with its aliases expanded: they may add %s; use fewer aliases, or fewer within each other"
	switch {
	case !ended:
		return size, problemAt(n, path, "is an alias within its own anchor, which never ends; write the value in its place")
	case m.added.nodes > maxAliasNodes:
		return size, problemAt(n, path, fmt.Sprintf(tooLarge, fmt.Sprint(maxAliasNodes, " keys and values")))
	case m.added.bytes > maxAliasBytes:
		return size, problemAt(n, path, fmt.Sprintf(tooLarge, fmt.Sprint(maxAliasBytes>>20, " MiB")))
	case len(path)+size.depth > maxDepth:
		return size, problemAt(n, path, fmt.Sprintf("is nested more than %d levels deep; write it with fewer", maxDepth))
	}
	key := 0
	for i, child := range n.Content {
		inner, p := m.measure(child, append(path, step{n, i}))
		if p != nil {
			return size, p
		}
		size = extent{size.nodes + inner.nodes, size.bytes + inner.bytes, max(size.depth, inner.depth+1), size.paths + inner.paths + key*inner.nodes}
		if m.paths+size.paths > maxPathBytes {
			return size, problemAt(n, path, "has too many values below long keys; shorten the keys, or split the document")
		}
		if key = 0; n.Kind == yaml.MappingNode && i%2 == 0 {
			key = inner.bytes
		}
	}
	if n.Anchor != "" {
		m.anchors[n] = size
	}
	return size, nil
}

func problemAt(n *yaml.Node, path []step, reason string) *input.Problem {
	field := ""
	for _, s := range path[:min(len(path), pathDepth)] {
		if s.parent.Kind == yaml.SequenceNode {
			field = input.Indexed(field, s.index)
		} else if key := s.parent.Content[s.index-s.index%2]; key.Kind == yaml.ScalarNode {
			field = input.JoinField(field, key.Value)
		}
	}
	return &input.Problem{Field: field, Line: n.Line, Reason: reason}
}
