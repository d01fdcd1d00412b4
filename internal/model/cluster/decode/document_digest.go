package decode

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// maxContentNodes limits the nodes of a manifest or patch, with aliases expanded.
const maxContentNodes = 4_000_000

// ContentDigest returns a digest of the content of a manifest or config patch. Comments, the order of
// keys, quotes, indentation and empty documents do not change it. Numbers count as they are written,
// since a field for text may tell 1.10 from 1.1. ok is false when the document is not YAML.
func ContentDigest(body []byte) (digest string, ok bool) {
	text, bad := cluster.Text(body)
	if bad != nil {
		return "", false
	}
	sum, budget := sha256.New(), maxContentNodes
	for dec := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		err := dec.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return hex.EncodeToString(sum.Sum(nil)), true
		}
		if err != nil {
			return "", false
		}
		content := contentOf(&doc, &budget)
		if budget < 0 {
			return "", false
		}
		if !bytes.Equal(content, emptyContent) {
			_, _ = sum.Write(content) // a hash never fails to write
		}
	}
}

// emptyContent is the encoding of an empty document.
var emptyContent = encodePart("!!null", nil)

// contentOf encodes a node without its style. The result is nil once the budget is spent.
func contentOf(n *yaml.Node, budget *int) []byte {
	if *budget--; *budget < 0 {
		return nil
	}
	switch {
	case n.Kind == yaml.DocumentNode && len(n.Content) > 0:
		return contentOf(n.Content[0], budget)
	case n.Kind == yaml.AliasNode && n.Alias != nil:
		return contentOf(n.Alias, budget)
	case n.Kind == 0 || n.Kind == yaml.DocumentNode || isNull(n):
		return emptyContent
	case n.Kind == yaml.ScalarNode:
		return encodePart(n.ShortTag(), []byte(n.Value))
	}
	step := 1
	if n.Kind == yaml.MappingNode {
		step = 2
	}
	var parts [][]byte
	for i := 0; i+step <= len(n.Content) && *budget >= 0; i += step {
		item := contentOf(n.Content[i], budget)
		if step == 2 {
			item = slices.Concat(item, contentOf(n.Content[i+1], budget))
		}
		parts = append(parts, item)
	}
	if step == 2 {
		slices.SortFunc(parts, bytes.Compare)
	}
	return encodePart(n.ShortTag(), bytes.Join(parts, nil))
}

// encodePart writes the lengths first, so that different contents never have the same encoding.
func encodePart(tag string, content []byte) []byte {
	out := binary.AppendUvarint(nil, uint64(len(tag)))
	out = append(out, tag...)
	out = binary.AppendUvarint(out, uint64(len(content)))
	return append(out, content...)
}
