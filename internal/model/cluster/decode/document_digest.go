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

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// ContentDigest returns a digest of the content of a manifest or config patch. Comments, the order of
// keys, quotes, indentation and empty documents do not change it. Numbers count as they are written,
// since a field for text may tell 1.10 from 1.1. ok is false when the document is not YAML, or has an Expansion.
func ContentDigest(body []byte) (digest string, ok bool) {
	text, bad := input.StoredText(body)
	if bad != nil {
		return "", false
	}
	sum, meter := sha256.New(), new(ExpansionLimiter)
	for dec := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		err := dec.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return hex.EncodeToString(sum.Sum(nil)), true
		}
		if err != nil || meter.Node(&doc) != nil {
			return "", false
		}
		if content := contentOf(&doc); !bytes.Equal(content, emptyContent) {
			_, _ = sum.Write(content) // a hash never fails to write
		}
	}
}

// emptyContent is the encoding of an empty document.
var emptyContent = encodePart("!!null", nil)

// contentOf encodes a node without its style.
func contentOf(n *yaml.Node) []byte {
	switch {
	case n.Kind == yaml.DocumentNode && len(n.Content) > 0:
		return contentOf(n.Content[0])
	case n.Kind == yaml.AliasNode && n.Alias != nil:
		return contentOf(n.Alias)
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
	for i := 0; i+step <= len(n.Content); i += step {
		item := contentOf(n.Content[i])
		if step == 2 {
			item = slices.Concat(item, contentOf(n.Content[i+1]))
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
