package check

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// MaxBody is the size limit of a document, in bytes. Kubernetes accepts objects of up to 1.5 MiB, and a
// manifest may have many.
const MaxBody = 8 << 20

// checkBodies checks the digests and the content of the documents that the caller has. Its problems never
// quote them. It returns their ProblemsIfNew.
func checkBodies(c cluster.Cluster, opt Options, p *input.Problems) (ifNew input.Problems) {
	for _, s := range opt.sources(c) {
		body, ok := opt.Bodies[s.Field]
		if !ok || s.Archive {
			continue
		}
		if len(body) > MaxBody {
			p.Add(s.Field, "has %d bytes; the limit is %d", len(body), MaxBody)
			continue
		}
		if sum := cluster.Digest(body); s.Source.SHA256 != "" && sum != s.Source.SHA256 {
			p.Add(s.Field+".sha256", "is not the digest of the document, which is %s", sum)
		}
		switch {
		case decode.ForeignFile(body) != "": // reviewContents names the cause of all that is wrong with it
		case s.Pool: // reviewPool has checked it
		case s.Chart:
			checkValues(s.Field, body, p)
		case len(bytes.TrimSpace(body)) == 0:
			p.Add(s.Field, "is an empty document")
		case s.Manifest:
			checkManifest(s.Field, body, p)
		default:
			checkPatch(s, body, c.Spec, p, &ifNew)
		}
	}
	return ifNew
}

// checkManifest checks that a manifest consists of Kubernetes objects with names.
func checkManifest(field string, body []byte, p *input.Problems) {
	docs, err := documents(body)
	switch {
	case err != nil:
		p.Add(field, "%s", err)
		return
	case len(docs) == 0:
		p.Add(field, "has no object")
	}
	for _, d := range docs {
		var missing []string
		kind := textAt(d, "kind")
		for _, path := range []string{"apiVersion", "kind", "metadata.name"} {
			isList := strings.HasSuffix(kind, "List") && path == "metadata.name"
			if !isList && textAt(d, strings.Split(path, ".")...) == "" {
				missing = append(missing, path)
			}
		}
		if len(missing) > 0 {
			p.Add(field, "the document at line %d is not a Kubernetes object: it has no %s", d.Line, strings.Join(missing, ", "))
		}
	}
}

// Objects returns the objects of a manifest, also those in lists, in its order. The error says where it is not YAML,
// and quotes nothing.
func Objects(manifest []byte) ([]live.ObjectChange, error) {
	docs, err := documents(manifest)
	if err != nil {
		return nil, err
	}
	var out []live.ObjectChange
	for _, d := range docs {
		out = append(out, objectsIn(d)...)
	}
	return out, nil
}

func objectsIn(n *yaml.Node) []live.ObjectChange {
	if n.Kind == yaml.AliasNode && n.Alias != nil {
		n = n.Alias
	}
	kind, items := textAt(n, "kind"), nodeAt(n, "items")
	if items == nil || !strings.HasSuffix(kind, "List") {
		return []live.ObjectChange{{
			APIVersion: textAt(n, "apiVersion"), Kind: kind, Namespace: textAt(n, "metadata", "namespace"), Name: textAt(n, "metadata", "name"),
		}}
	}
	var out []live.ObjectChange
	for _, item := range items.Content {
		out = append(out, objectsIn(item)...)
	}
	return out
}

// documents parses the documents of a file, without empty ones. The error is the reason of a problem, with line and cause,
// and quotes nothing.
func documents(body []byte) ([]*yaml.Node, error) {
	var docs []*yaml.Node
	var meter decode.ExpansionLimiter
	for dec := yaml.NewDecoder(bytes.NewReader(body)); ; {
		var doc yaml.Node
		err := dec.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return docs, nil
		}
		if err != nil {
			return docs, errors.New("is not YAML: " + decode.SyntaxProblem(body, err).String())
		}
		if p := meter.Node(&doc); p != nil {
			return docs, errors.New("in the document, " + p.String())
		}
		root := &doc
		if doc.Kind == yaml.DocumentNode && len(doc.Content) > 0 {
			root = doc.Content[0]
		}
		if root.Kind != 0 && root.ShortTag() != "!!null" {
			docs = append(docs, root)
		}
	}
}

// nodeAt returns the value at a path of nested mappings, nil when there is none.
func nodeAt(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		var next *yaml.Node
		for k, v := range pairs(n) {
			if k == key {
				next = v
			}
		}
		if next == nil {
			return nil
		}
		n = next
	}
	return n
}

// pairs returns the keys and values of a mapping, and nothing for other nodes.
func pairs(n *yaml.Node) iter.Seq2[string, *yaml.Node] {
	return func(yield func(string, *yaml.Node) bool) {
		if n == nil || n.Kind != yaml.MappingNode {
			return
		}
		for i := 0; i+1 < len(n.Content); i += 2 {
			v := n.Content[i+1]
			if v.Kind == yaml.AliasNode && v.Alias != nil {
				v = v.Alias
			}
			if !yield(n.Content[i].Value, v) {
				return
			}
		}
	}
}

// textAt returns the text at a path of nested mappings, "" when there is none.
func textAt(n *yaml.Node, path ...string) string {
	if n = nodeAt(n, path...); n == nil || n.Kind != yaml.ScalarNode {
		return ""
	}
	return n.Value
}
