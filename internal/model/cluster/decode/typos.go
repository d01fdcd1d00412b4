package decode

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// mostTypos limits the typos of a free-form document, since one mistake may be in every line.
const mostTypos = 20

// Typos finds typing errors that are valid YAML and lose a value, such as {replicas:3}, in a patch, a manifest or the values of a chart.
// doubtful has those that are no reason to refuse it: vendors publish manifests with repeated keys and odd texts, which their users cannot
// correct, and a comment may say anything. The problems have paths and lines, but no values. What is not YAML has none.
func Typos(s cluster.NamedSource, body []byte) (lost, doubtful input.Problems) {
	text, bad := input.Text(body)
	if bad != nil {
		return nil, nil
	}
	f := findTypos(s, text)
	lost, doubtful = f.misread, append(f.repeated, f.likely...)
	if !s.Manifest {
		lost, doubtful = append(lost, doubtful...), joinedLines(text, nil, func(split []byte) bool { return findTypos(s, split).nodes > f.nodes })
	}
	return lost[:min(len(lost), mostTypos)], doubtful[:min(len(doubtful), mostTypos)]
}

func findTypos(s cluster.NamedSource, text []byte) *typoFinder {
	f := &typoFinder{text: text, untyped: true, viaJSON: !s.IsPatch()}
	for dec := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if dec.Decode(&doc) != nil {
			return f
		}
		for _, root := range doc.Content {
			f.walk("", root)
		}
	}
}

// typoFinder compares the nodes of a document with its text.
type typoFinder struct {
	text []byte
	// untyped says that no decoder knows where a mapping belongs. viaJSON says that Helm or Kubernetes will convert the document.
	untyped, viaJSON bool
	// lines are those of the text, once they are needed. The parser counts columns in characters.
	lines [][]rune
	nodes int
	// misread is what YAML takes for something else, and likely what only may be meant otherwise.
	misread, repeated, likely input.Problems
}

// walk follows no alias. It removes keys without a colon from the tree: they may be secrets, which later problems would have in their paths.
func (f *typoFinder) walk(path string, n *yaml.Node) {
	f.nodes++
	switch n.Kind {
	case yaml.MappingNode:
		f.mapping(path, n)
	case yaml.SequenceNode:
		f.guessItems(path, n)
		for i, item := range n.Content {
			if f.swallowsItem(item) {
				f.add(input.Indexed(path, i), item.Line+1, "continues with the next item, which is indented too far; put the dashes below each other")
			}
			f.walk(input.Indexed(path, i), item)
		}
	case yaml.ScalarNode:
		if typed := f.from(n, 0); len(typed) > 2 && string(typed[:2]) == "! " && !strings.ContainsRune(`"'|>`, typed[2]) {
			f.add(path, n.Line, `begins with !, which YAML drops; put the value in quotes: "! …"`)
		} else if f.onlyMark(n) {
			f.add(path, n.Line, "begins with & or !, so YAML reads an empty value; put the value in quotes")
		}
	}
}

// onlyMark reports whether a whole value, such as a password, was read as a tag or as an anchor that nothing uses. Decoders refuse tags themselves.
func (f *typoFinder) onlyMark(n *yaml.Node) bool {
	return isLeftOut(n) && n.Anchor != "" && !bytes.Contains(f.text, []byte("*"+n.Anchor)) ||
		f.untyped && n.Value == "" && n.Style == yaml.TaggedStyle && !strings.HasPrefix(n.ShortTag(), "!!")
}

func (f *typoFinder) add(path string, line int, reason string) {
	f.misread = append(f.misread, input.Problem{Field: path, Line: line, Reason: reason})
}

func (f *typoFinder) mapping(path string, n *yaml.Node) {
	seen := map[string]int{}
	var kept []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		if n.Style&yaml.FlowStyle != 0 && k.Kind == yaml.ScalarNode && isLeftOut(v) && !f.hasColon(k) {
			field, why := bareKey(path, k.Value, kept)
			f.add(field, k.Line, why)
			continue
		}
		kept = append(kept, k, v)
		if k.Kind != yaml.ScalarNode || k.ShortTag() == "!!merge" {
			f.guessMerged(path, v, seen)
			f.walk(path, v)
			continue
		}
		field := input.JoinField(path, input.Trim(k.Value))
		if f.isTwoLines(k) {
			field = path
		}
		if first, twice := seen[k.Value]; twice {
			f.repeated = append(f.repeated,
				input.Problem{Field: field, Line: k.Line, Reason: fmt.Sprintf(givenTwice+"; only the last counts, so remove one", first)})
		} else {
			seen[k.Value] = k.Line
		}
		f.guessValue(path, k, v)
		f.walk(field, v)
	}
	n.Content = kept
}

const givenTwice = "is given twice, first in line %d"

// isLeftOut reports whether nothing is typed for a value, not even null.
func isLeftOut(n *yaml.Node) bool { return isNull(n) && n.Value == "" }

// lineBreaks are those that the parser counts beside \n.
var lineBreaks = strings.NewReplacer("\u0085", "\n", "\u2028", "\n", "\u2029", "\n")

// from returns the rest of a node's line, after some characters of the node and the spaces that follow. Nodes of JSON have none.
func (f *typoFinder) from(n *yaml.Node, skip int) []rune {
	if n.Column < 1 {
		return nil
	}
	if f.lines == nil {
		for line := range strings.SplitSeq(lineBreaks.Replace(string(f.text)), "\n") {
			f.lines = append(f.lines, []rune(line))
		}
	}
	if n.Line < 1 || n.Line > len(f.lines) {
		return nil
	}
	rest := f.lines[n.Line-1]
	rest = rest[min(n.Column-1+skip, len(rest)):]
	for len(rest) > 0 && (rest[0] == ' ' || rest[0] == '\t') {
		rest = rest[1:]
	}
	return rest
}

// hasColon tells {a: } from {a}, for which the parser makes the same nodes.
func (f *typoFinder) hasColon(key *yaml.Node) bool { return strings.HasPrefix(f.behind(key), ":") }

// behind returns the first characters after a key. A whole document may be in its line.
func (f *typoFinder) behind(key *yaml.Node) string {
	width := utf8.RuneCountInString(key.Value)
	if key.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0 {
		width += len(`""`)
	}
	const most = 256
	rest := f.from(key, width)
	return string(rest[:min(len(rest), most)])
}

// swallowsItem reports whether an item of one word goes on in the next line with a dash.
func (f *typoFinder) swallowsItem(item *yaml.Node) bool {
	word, rest, _ := strings.Cut(item.Value, " ")
	return item.Style == 0 && item.Column > 0 && strings.HasPrefix(rest, "- ") && len(f.from(item, utf8.RuneCountInString(word))) == 0
}

// joinedPair matches a name and the character that parts it from its value.
var joinedPair = regexp.MustCompile(`^([A-Za-z][-\w./]*) *([:= ])`)

// bareKey names the likely typo behind a key without a colon, which follows some keys and values.
func bareKey(path, key string, before []*yaml.Node) (field, why string) {
	if odd := input.OddCharacter(key); odd != "" {
		return path, "has " + odd
	}
	if m := joinedPair.FindStringSubmatch(key); m != nil {
		return input.JoinField(path, m[1]), map[string]string{
			":": "a space is missing after the colon",
			"=": "has = between name and value; write a colon and a space",
			" ": "a colon is missing after the name; or, if the comma before it is part of a value, put that value in quotes",
		}[m[2]]
	}
	if len(before) == 0 {
		return path, `begins with a word that has no colon; write NAME: VALUE, or NAME: "" for an empty value`
	}
	field = input.JoinField(path, input.Trim(before[len(before)-2].Value))
	if digits.MatchString(strings.TrimPrefix(before[len(before)-1].Value, "-")) && strings.IndexAny(key, "0123456789") == 0 {
		return field, "has a comma, which ends the number; write a decimal point, and no separator of thousands"
	}
	return field, "is followed by a word that has no colon; write NAME: VALUE, or put a value with a comma in quotes"
}
