// Package decode reads the files that people write: specs, their bases and pools. It accepts the usual spellings, and reports each problem
// with its line.
package decode

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// MaxDocument is the size limit of a file, in bytes. Specs are far smaller, and Temporal accepts 2 MiB in
// one payload.
const MaxDocument = 1 << 20

// maxNodes limits the nodes of a file with its aliases expanded.
const maxNodes = 100_000

// Cluster reads a spec from YAML or JSON. It accepts common variants with a clear meaning: UTF-16 with a
// byte-order mark, a version without v, yes for true, no-break spaces. Unknown fields, repeated keys,
// Typos, placeholders and a second document are problems. All problems are returned at once, as Problems with
// path and line. They never contain values, since an inline document may hold secrets.
//
// The positions can be used even when there are problems. They are empty when nothing could be read.
func Cluster(data []byte) (cluster.Cluster, input.Positions, error) {
	var c cluster.Cluster
	pos, err := Into(data, &c)
	return c, pos, err
}

// Into is Decode for other files: out points to a struct whose fields have JSON names. The tag
// text:"…" says how a text is checked: free (any characters, such as a path), verbatim (not even spaces
// around it are removed) or version; without the tag it is a name or reference, in which confusable
// characters are problems.
func Into(data []byte, out any) (input.Positions, error) {
	d := decodeData(data, out)
	return d.lines, d.problems.Err()
}

// Stored is DecodeInto for what an earlier release may have accepted: a stored document, or an input in a history. It ignores Typos
// and empty fields as those releases did, so that the result stays the same.
func Stored(data []byte, out any) (input.Positions, error) {
	d := decodeAs(data, out, true)
	return d.lines, d.problems.Err()
}

func decodeData(data []byte, out any) *decoder { return decodeAs(data, out, false) }

func decodeAs(data []byte, out any, stored bool) *decoder {
	if len(data) > MaxDocument {
		return &decoder{problems: input.Problems{{Reason: fmt.Sprintf("the document has %d bytes; the limit is %d", len(data), MaxDocument)}}}
	}
	read := input.Text
	if stored {
		read = input.StoredText
	}
	text, bad := read(data)
	if bad != nil {
		return &decoder{problems: input.Problems{*bad}}
	}
	target := reflect.ValueOf(out).Elem()
	fresh := reflect.New(target.Type()).Elem()
	fresh.Set(target)
	d := decodeText(text, target, stored)
	// No-break and similar spaces in the indentation or before a value are read as ordinary ones.
	if len(d.problems) > 0 {
		if plain, changed := plainSpaces(text); changed {
			if again := decodeText(plain, fresh, stored); len(again.problems) < len(d.problems) {
				target.Set(fresh)
				d = again
			}
		}
	}
	if !stored && len(d.problems) == 0 {
		d.problems = joinedLines(text, slices.Sorted(maps.Keys(fieldsOf(target))), func(split []byte) bool {
			was, is := reflect.New(d.kind), reflect.New(d.kind)
			if again := decodeText(split, is.Elem(), false); len(again.problems) > 0 || len(again.lines) <= len(d.lines) {
				return false
			}
			decodeText(text, was.Elem(), false)
			return !reflect.DeepEqual(was.Interface(), is.Interface())
		})
	}
	return d
}

// decodeText reads one text into out and collects the problems.
func decodeText(text []byte, out reflect.Value, stored bool) *decoder {
	d := newDecoder()
	d.kind, d.stored = out.Type(), stored
	root, extra, err := parse(text)
	if root != nil {
		if p := new(ExpansionLimiter).Node(root); p != nil {
			root, extra = nil, append(extra, *p)
		}
	}
	if d.root = root; root != nil {
		if !stored {
			d.typos.text = text
			d.typos.walk("", root)
		}
		d.value("", root, out)
		d.problems = d.problems.With(append(d.typos.misread, d.typos.repeated...))
	}
	d.problems = append(d.problems, extra...)
	if err != nil {
		d.problems = append(d.problems, SyntaxProblem(text, err))
	}
	d.problems = d.problems.ByLine()
	return d
}

// EmptyDocument is the problem of an empty file. Callers for which an empty file is valid ignore it.
var EmptyDocument = input.Problem{Reason: "the document is empty"}

// parse reads the only document that is not empty; there may be document markers (---) before and after
// it. The problems are those of the file as a whole.
func parse(data []byte) (*yaml.Node, input.Problems, error) {
	if json.Valid(data) {
		n, err := jsonNode(data)
		return n, nil, err
	}
	dec := yaml.NewDecoder(bytes.NewReader(data))
	var root *yaml.Node
	for {
		var doc yaml.Node
		err := dec.Decode(&doc)
		switch {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, input.Problems{EmptyDocument}, nil
		case errors.Is(err, io.EOF):
			return root, nil, nil
		case err != nil:
			return root, nil, err
		}
		content := &doc
		if doc.Kind == yaml.DocumentNode && len(doc.Content) > 0 {
			content = doc.Content[0]
		}
		switch {
		case content.Kind == 0 || isNull(content):
		case root != nil:
			return root, input.Problems{{Line: doc.Line, Reason: "a second document follows; write it into a file of its own"}}, nil
		default:
			root = content
		}
	}
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }
