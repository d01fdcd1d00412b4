package decode

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

const (
	readAsPair    = "a space is missing after the colon; if this is one text, put it in quotes"
	readAsOneLine = "goes on with what looks like the next line; begin a new line there, or put the text in quotes"
	readAsComment = "begins with #, so YAML reads a comment and no value; put the value in quotes, or write a space after #"
)

var (
	// namedText matches a text that begins as a pair without its space does, but no URL.
	namedText = regexp.MustCompile(`^([A-Za-z][-\w.]*):((?:[^\s/:]|/[^\s/])\S*|/$)`)
	// usualPair matches those with a name that Kubernetes and Talos use for keys, and that no image or host is likely to have.
	usualPair = regexp.MustCompile(`^(?:(?:name|key|path|ip|port|image|repository|operator|effect|address|cidr|interface|network|[a-z]+[A-Z]\w*):|host:\D)`)
	// ofLabels matches the keys below which names have a slash, and ofTexts those of lists whose items may be any text.
	ofLabels = regexp.MustCompile(`(?i)(?:labels|annotations|selector)$`)
	ofTexts  = regexp.MustCompile(`(?i)(?:tags|args|command|exclude|include)$`)
	// ofVersion matches the keys whose values are texts, and endsInZero the numbers that lose a digit as such.
	ofVersion  = regexp.MustCompile(`(?i)(?:tag|version)$`)
	endsInZero = regexp.MustCompile(`^[0-9]+\.[0-9]+0$`)
	// oneWordComment matches what follows a key such as channel: #alerts.
	oneWordComment = regexp.MustCompile(`^:\s+#[^\s#]\S*\s*(?:$|\s#)`)
	// emptyComment matches those of them that lose nothing, such as resources: #{}.
	emptyComment = regexp.MustCompile(`^:\s+#(?:\{}|\[]|""|'')(?:$|\s)`)
)

func (f *typoFinder) guess(path string, line int, reason string) {
	f.likely = append(f.likely, input.Problem{Field: path, Line: line, Reason: reason})
}

// guessValue finds values that a decoder would have refused by their type.
func (f *typoFinder) guessValue(path string, k, v *yaml.Node) {
	switch field := input.JoinField(path, input.Trim(k.Value)); {
	case !f.untyped:
	case f.isTwoLines(k):
		f.guess(path, k.Line, readAsOneLine)
	case v.Kind != yaml.ScalarNode || v.Style != 0:
	case f.isComment(k, v):
		f.guess(field, k.Line, readAsComment)
	case v.Line > k.Line && meansMapping(k.Value, v.Value):
		f.guess(field, v.Line, readAsPair)
	case f.viaJSON && endsInZero.MatchString(v.Value) && ofVersion.MatchString(k.Value):
		f.guess(field, v.Line, "is read as a number, which loses the 0 at its end; put it in quotes")
	}
}

// isTwoLines reports whether a key seems to be a value, which may be a secret, with the next line's key.
func (f *typoFinder) isTwoLines(k *yaml.Node) bool {
	return f.untyped && k.Style == 0 && strings.Contains(k.Value, "  ")
}

// isComment reports whether a key has no value but one word that begins with #.
func (f *typoFinder) isComment(k, v *yaml.Node) bool {
	return isLeftOut(v) && oneWordComment.MatchString(f.behind(k)) && !emptyComment.MatchString(f.behind(k))
}

// meansMapping reports whether a text in the line below its key is a mapping without the space after the colon. Formatters move long texts
// there, such as ARNs, digests and the names of Prometheus' rules.
func meansMapping(key, text string) bool {
	if ofLabels.MatchString(key) {
		return strings.Contains(text, ":")
	}
	m := namedText.FindStringSubmatch(text)
	return m != nil && !slices.Contains([]string{"sha256", "sha512", "jdbc"}, m[1]) &&
		(usualPair.MatchString(text) || !strings.Contains(m[2], ":") || strings.Contains(m[2], "://"))
}

// guessItems finds items such as name:FOO, by their name or by the keys of the items beside them. nginx:1.25 and host:8080 are texts.
func (f *typoFinder) guessItems(path string, list *yaml.Node) {
	if !f.untyped {
		return
	}
	keys := map[string]bool{}
	for _, item := range list.Content {
		for i := 0; item.Kind == yaml.MappingNode && i < len(item.Content); i += 2 {
			keys[item.Content[i].Value] = true
		}
	}
	for i, item := range list.Content {
		switch m := namedText.FindStringSubmatch(item.Value); {
		case item.Style != 0:
		case strings.Contains(item.Value, "  - "):
			f.guess(input.Indexed(path, i), item.Line, readAsOneLine)
		case m != nil && (keys[m[1]] || usualPair.MatchString(item.Value)) && !ofTexts.MatchString(path):
			f.guess(input.Indexed(path, i), item.Line, readAsPair)
		}
	}
}

// guessMerged finds the keys above a merge key that it replaces. YAML says that they stay, but the parser of Helm and Kubernetes takes the last.
func (f *typoFinder) guessMerged(path string, from *yaml.Node, above map[string]int) {
	if !f.viaJSON {
		return
	}
	for _, one := range append([]*yaml.Node{from}, from.Content...) {
		for i := 0; one.Alias != nil && one.Alias.Kind == yaml.MappingNode && i < len(one.Alias.Content); i += 2 {
			if key := one.Alias.Content[i].Value; above[key] > 0 {
				f.guess(input.JoinField(path, key), above[key], "is replaced by the merge key (<<) below it; move that to the top of the mapping")
			}
		}
	}
}

var (
	// indentedLine matches the end of a comment's own text, and the beginning of a line that has kept its indentation.
	indentedLine = regexp.MustCompile(`[^\s#-]( {2,})(?:- |[^\s#:]+:(?: |$))`)
	// beforeMention matches what comes before a field that a comment only speaks of.
	beforeMention = regexp.MustCompile("(?:[-\\s#(\\[{`'\"]|(?:spec|updates|strategy)\\.)$")
	// onlyMarks matches what editors put before a line to comment it out, such as #~.
	onlyMarks = regexp.MustCompile(`^#[^\s\w]{1,2}$`)
)

// joinedLines finds lines that have lost the line break before them, and have become the end of a comment. They are known by their
// indentation or, without one, by the names in top. saysMore reports whether the text is valid, and has more values, when split there.
func joinedLines(text []byte, top []string, saysMore func(split []byte) bool) (out input.Problems) {
	if json.Valid(text) {
		return nil
	}
	number, end, tries := 0, 0, 0
	for line := range bytes.Lines(text) {
		number, end = number+1, end+len(line)
		at := bytes.IndexByte(line, '#')
		if at < 0 {
			continue
		}
		for _, i := range lineStarts(strings.TrimSuffix(string(line[at:]), "\n"), top) {
			if tries++; tries > mostTypos { // each reads the whole text
				return out
			}
			if i += end - len(line) + at; saysMore(slices.Concat(text[:i], []byte("\n"), text[i:])) {
				out = append(out, input.Problem{Line: number, Reason: "has a setting at the end of a comment, where it has no effect; " +
					"begin a new line before it, or write # before it if it is meant as a comment"})
				break
			}
		}
	}
	return out
}

// lineStarts returns the places in a comment at which another line may begin.
func lineStarts(comment string, top []string) (out []int) {
	if strings.Contains(comment, "  ") {
		for _, m := range indentedLine.FindAllStringSubmatchIndex(comment, -1) {
			out = append(out, m[2])
		}
	}
	for _, name := range top {
		if i := strings.LastIndex(comment, name+":"); i > 0 && !beforeMention.MatchString(comment[:i]) {
			out = append(out, i)
		}
	}
	return slices.DeleteFunc(out, func(i int) bool { return onlyMarks.MatchString(comment[:i]) })
}
