package show

import (
	"fmt"
	"io"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
)

// resultWidth is the length above which a statement of a result is broken into lines.
const resultWidth = 100

// PrintMessage prints the message of a result, which is one line in JSON and in the Temporal UI, with a line for each statement.
// The line break replaces the punctuation, which would be copied with a command.
func PrintMessage(out io.Writer, message string) {
	indent := ""
	statements := splitAfterAny(phrase.Sentence(strings.TrimSpace(phrase.Printable(message))), "; ", ". ")
	for i, statement := range statements {
		if i < len(statements)-1 {
			statement = statement[:len(statement)-1]
		}
		for _, line := range foldStatement(statement) {
			fmt.Fprintln(out, indent+line)
			indent = "  "
		}
	}
}

// foldStatement breaks a long statement of the form "label: item (remark), item (remark)" after its label and each item. It never
// breaks inside a name or a command, so that they can be copied.
func foldStatement(text string) []string {
	parts := splitAfterAny(text, ": ")
	if len(text) <= resultWidth || len(parts) == 1 || !strings.HasSuffix(text, ")") {
		return []string{text}
	}
	lines := []string{parts[0]}
	for _, item := range splitAfterAny(strings.Join(parts[1:], " "), "), ") {
		item = strings.TrimSuffix(item, ",")
		name, remarks, found := strings.Cut(item, " (")
		if len(item) <= resultWidth || !found || !strings.HasSuffix(remarks, ")") {
			lines = append(lines, "  "+item)
			continue
		}
		lines = append(lines, "  "+name)
		for _, remark := range splitAfterAny(strings.TrimSuffix(remarks, ")"), "; ") {
			lines = append(lines, "    "+strings.TrimSuffix(remark, ";"))
		}
	}
	return lines
}

// splitAfterAny splits a text after separators that end with a space, except inside brackets and quotes. It drops that space.
func splitAfterAny(text string, separators ...string) []string {
	var parts []string
	start, depth, quoted := 0, 0, false
	for i, r := range text {
		switch {
		case r == '"':
			quoted = !quoted
		case quoted:
		case r == '(' || r == '[':
			depth++
		case r == ')' || r == ']':
			depth = max(depth-1, 0)
		case r == ' ' && depth == 0:
			for _, s := range separators {
				if strings.HasSuffix(text[start:i+1], s) {
					parts, start = append(parts, text[start:i]), i+1
				}
			}
		}
	}
	return append(parts, text[start:])
}
