package decode

import (
	"bytes"
	"errors"
	"iter"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// parserQuotes matches quoted parts of a parser's message. They are characters of YAML's syntax, such as
// ':', which parserSign matches, or parts of the file, such as the name of an anchor.
var (
	parserQuotes = regexp.MustCompile("'[^']*'|\"[^\"]*\"|`[^`]*`")
	parserSign   = regexp.MustCompile(`^.[^A-Za-z0-9]{1,3}.$`)
)

// SyntaxProblem turns a parser's error into a problem that does not quote the file. The parser reports
// the place where it failed; the cause is often a line above, so common mistakes are searched for there.
func SyntaxProblem(text []byte, err error) input.Problem {
	p := input.Problem{Reason: "is not valid YAML"}
	var load *yaml.LoadError
	if errors.As(err, &load) {
		p.Line = load.Mark.Line
		p.Reason += ": " + parserQuotes.ReplaceAllStringFunc(load.Message, func(s string) string {
			if parserSign.MatchString(s) {
				return s
			}
			return "…"
		})
	}
	if line, why := fileCause(text); why != "" {
		return input.Problem{Line: line, Reason: why}
	}
	const before = 3 // lines
	var near []structureLine
	for l := range structureOf(text) {
		if p.Line > 0 && l.number > p.Line {
			break
		}
		if strings.TrimSpace(l.text) == "" {
			continue
		}
		if near = append(near, l); len(near) > before {
			near = near[1:]
		}
	}
	for i := len(near) - 1; i >= 0; i-- {
		if why := lineCause(near[i].text); why != "" {
			return input.Problem{Line: near[i].number, Reason: why}
		}
	}
	// A quote without an end includes the lines up to the next quote.
	for l := range structureOf(text) {
		if p.Line > 0 && l.number > p.Line {
			break
		}
		if m := pair.FindStringSubmatch(l.text); m != nil && openQuote.MatchString(strings.TrimSpace(m[1])) {
			return input.Problem{Line: l.number, Reason: "has a quote that does not end"}
		}
	}
	return p
}

// fileCause recognises files that are not YAML at all.
func fileCause(text []byte) (line int, why string) {
	trimmed := bytes.TrimSpace(text)
	first := 1 + bytes.Count(text[:len(text)-len(bytes.TrimLeft(text, " \t\n"))], []byte("\n"))
	switch {
	case bytes.HasPrefix(trimmed, []byte("```")):
		return first, "has the fence of a code block (```); delete it, and the one at the end"
	case bytes.HasPrefix(trimmed, []byte("<")) && !bytes.HasPrefix(trimmed, []byte("<<")):
		return first, "is HTML or XML; was a web page saved instead of the file?"
	}
	if at := control(text); at >= 0 {
		return input.LineAt(text, at), "has " + input.DescribeCharacter(rune(text[at]), "a control character") + "; delete it"
	}
	return jsonComment(text)
}

// control returns the position of the first control character that YAML forbids, or -1.
func control(text []byte) int {
	return bytes.IndexFunc(text, func(r rune) bool { return r < ' ' && r != '\t' && r != '\n' || r == 0x7f })
}

// jsonComment finds a comment in JSON. It must be outside of quotes and follow a space, a line end or a
// bracket, so that the // of a URL does not count.
func jsonComment(text []byte) (line int, why string) {
	line = 1
	found, quoted, braces := 0, false, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\n':
			line++
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case commentBegins(text, i):
			if found == 0 {
				found = line
			}
			if braces {
				return found, commentInJSON
			}
			for i+1 < len(text) && text[i+1] != '\n' {
				i++
			}
		case c == ' ' || c == '\t':
		case c == '{' || c == '[':
			if found > 0 {
				return found, commentInJSON
			}
			braces = true
		case !braces && found == 0:
			return 0, "" // not JSON
		}
	}
	return 0, ""
}

// commentBegins reports whether // or /* is at a position, after a space, a line end or a bracket.
func commentBegins(text []byte, i int) bool {
	if i+1 >= len(text) || text[i] != '/' || text[i+1] != '/' && text[i+1] != '*' {
		return false
	}
	return i == 0 || bytes.IndexByte([]byte(" \t\n,{}[]"), text[i-1]) >= 0
}

const commentInJSON = "JSON has no comments; delete this one, or write YAML, where they begin with #"

// structureLine is a line outside of block texts (| and >).
type structureLine struct {
	number int
	text   string
}

var blockHeader = regexp.MustCompile(`(?:^|[ :-])[|>][0-9+-]{0,2}[ \t]*(?:#.*)?$`)

// structureOf returns the lines of a YAML document without those of block texts.
func structureOf(text []byte) iter.Seq[structureLine] {
	return func(yield func(structureLine) bool) {
		block, number := -1, 0 // block is the column of the key of a block text; its lines are indented more
		for raw := range strings.SplitSeq(string(text), "\n") {
			number++
			indent := len(raw) - len(strings.TrimLeft(raw, " "))
			if block >= 0 && (indent > block || strings.TrimSpace(raw) == "") {
				continue
			}
			block = -1
			if !yield(structureLine{number, raw}) {
				return
			}
			if blockHeader.MatchString(raw) {
				block = indent
				if i := keyColumn(raw); i > 0 {
					block = i
				}
			}
		}
	}
}

// keyColumn returns the column of the key in a line, after the dashes of lists.
func keyColumn(line string) int {
	rest := strings.TrimLeft(line, " ")
	for strings.HasPrefix(rest, "- ") {
		after := strings.TrimLeft(rest[1:], " ")
		if after == "" || after[0] == '|' || after[0] == '>' {
			break
		}
		rest = after
	}
	return len(line) - len(rest)
}

var (
	noSpace   = regexp.MustCompile(`^[ \t]*(?:- +)*[A-Za-z][A-Za-z0-9]*:[^\s/:]`)
	pair      = regexp.MustCompile(`^ *(?:- +)*(?:[^\s"'#:][^:#]*|"[^"]*"|'[^']*')\s*:\s+(.*)$`)
	item      = regexp.MustCompile(`^ *(?:- +)+(.*)$`)
	equals    = regexp.MustCompile(`^ *(?:- +)*[A-Za-z][A-Za-z0-9]* *= *\S`)
	wordOnly  = regexp.MustCompile(`^ *(?:- +)*[a-z][A-Za-z0-9]*(?: +\S+)?$`)
	openQuote = regexp.MustCompile(`^(?:"(?:[^"\\]|\\.)*|'(?:[^']|'')*)$`)
	barePath  = regexp.MustCompile(`^ *without *: *\[(?:.*,)? *[A-Za-z.]+\[`)
	trailing  = regexp.MustCompile(`^(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*')\s*[^\s#,}\]]`)
)

// lineCause recognises common mistakes in a line; "" when there is none.
func lineCause(line string) string {
	indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
	trimmed := strings.TrimSpace(line)
	switch {
	case strings.HasPrefix(trimmed, "<<<<<<<"), strings.HasPrefix(trimmed, "======="), strings.HasPrefix(trimmed, ">>>>>>>"):
		return "has the mark of a merge conflict; choose one side and delete the marks"
	case strings.HasPrefix(trimmed, "```"):
		return "has the fence of a code block (```); delete it"
	case strings.HasPrefix(trimmed, "#"):
		return ""
	case strings.Contains(indent, "\t"):
		return "is indented with a tab; write spaces"
	case barePath.MatchString(line):
		return `has a path with brackets inside of a list in brackets; put the path in quotes: ["spec.nodeGroups[NAME]"]`
	}
	value := ""
	if m := pair.FindStringSubmatch(line); m != nil {
		value = strings.TrimSpace(m[1])
	} else if noSpace.MatchString(line) {
		return "a space is missing after the colon"
	} else if m := item.FindStringSubmatch(line); m != nil {
		value = strings.TrimSpace(m[1])
	}
	if why := valueCause(value); why != "" {
		return why
	}
	switch odd := input.OddCharacter(trimmed); {
	case odd != "":
		return "has " + odd
	case equals.MatchString(line):
		return "has = between name and value; write a colon and a space"
	case wordOnly.MatchString(line):
		return "a colon is missing after the name"
	}
	return ""
}

// valueCause recognises common mistakes in a value; "" when there is none.
func valueCause(value string) string {
	if value == "" {
		return ""
	}
	const quote = "; put the value in quotes: \""
	if why := input.PlaceholderProblem(value, false); why != "" {
		return why
	}
	switch first := value[0]; {
	case first == '@' || first == '`' || first == '%':
		return "a value cannot begin with " + string(first) + quote + string(first) + "…\""
	case first == '*' || first == '&' || first == '!':
		return "a value that begins with " + string(first) + " means something else in YAML" + quote + string(first) + "…\""
	case first == '"' && strings.Contains(value, `\`):
		return `has a backslash in double quotes, where it begins an escape; write single quotes`
	case first == '"' || first == '\'':
		if trailing.MatchString(value) {
			return "has text behind the closing quote; put all of the value in one pair of quotes"
		}
		return ""
	case first == '{' || first == '[' || first == '|' || first == '>':
		return ""
	}
	value, _, _ = strings.Cut(value, " #")
	if strings.HasSuffix(strings.TrimSpace(value), ":") || strings.Contains(value, ": ") {
		return "has a second colon; put the value in quotes: \"…\""
	}
	return ""
}

var spacesBeforeValue = regexp.MustCompile(`^[\s\p{Z}]*(?:-[\s\p{Z}]+)*(?:[A-Za-z][-A-Za-z0-9_./]*[\s\p{Z}]*:[\s\p{Z}]+)?`)

// plainSpaces replaces no-break and similar spaces by ordinary ones at the beginning of lines, after
// dashes and after the colon of a key.
func plainSpaces(text []byte) (plain []byte, changed bool) {
	if !bytes.ContainsFunc(text, func(r rune) bool { return r >= 0x80 && input.Invisible(r) }) {
		return text, false
	}
	lines := strings.Split(string(text), "\n")
	for l := range structureOf(text) {
		head := spacesBeforeValue.FindString(l.text)
		fixed := strings.Map(func(r rune) rune {
			if r >= 0x80 && input.Invisible(r) {
				return ' '
			}
			return r
		}, head)
		if fixed != head {
			lines[l.number-1], changed = fixed+l.text[len(head):], true
		}
	}
	return []byte(strings.Join(lines, "\n")), changed
}
