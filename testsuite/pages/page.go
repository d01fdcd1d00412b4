// Package pages follows a page of the manual as a reader would, and compares what happens with what the page shows.
//
// Every code block of such a page is a step:
//
//   - console: each line that begins with "$ " is a command, which must succeed. The lines below it are its output.
//   - yaml: the first line is "# FILE". The file must have the other lines, and is written if it does not exist.
//   - diff: the first line is "# FILE". The other lines are an edit of that file.
//
// Names of nodes, ids, addresses, sizes and times may differ. "…" stands for any text within a line, and on a line of its own for any lines.
// The progress lines of an operation come in no fixed order, so those that a page shows must only be among the printed ones.
package pages

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The languages of code blocks.
const (
	console = "console"
	file    = "yaml"
	edit    = "diff"
)

const fence = "```"

// step is a command, a file or an edit.
type step struct {
	language string
	// subject is the command, or the name of the file.
	subject string
	// shown are the lines below the subject, and first is the index of the first of them in the page.
	shown []string
	first int
}

// parse returns the steps of a page. A block that is no step is an error, so that no example goes untested.
func parse(lines []string) ([]step, error) {
	var steps []step
	for i := 0; i < len(lines); i++ {
		if !strings.HasPrefix(strings.TrimSpace(lines[i]), fence) {
			continue
		}
		length := slices.Index(lines[i+1:], fence)
		if length < 1 {
			return nil, fmt.Errorf("%d: the block is empty, indented or not closed", i+1)
		}
		more, err := parseBlock(strings.TrimPrefix(lines[i], fence), lines[i+1:i+1+length], i+1)
		if err != nil {
			return nil, fmt.Errorf("%d: %w", i+1, err)
		}
		steps, i = append(steps, more...), i+1+length
	}
	if len(steps) == 0 {
		return nil, errors.New("1: the page has no code block")
	}
	return steps, nil
}

func parseBlock(language string, lines []string, first int) ([]step, error) {
	if name, ok := strings.CutPrefix(lines[0], "# "); ok && (language == file || language == edit) {
		return []step{{language: language, subject: name, shown: lines[1:], first: first + 1}}, nil
	}
	if language != console || !strings.HasPrefix(lines[0], "$ ") {
		return nil, errors.New(`want a console block that begins with "$ ", or a yaml or diff block that begins with "# FILE"`)
	}
	var steps []step
	for i, line := range lines {
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			steps = append(steps, step{language: console, subject: command, first: first + i + 1})
		} else if s := &steps[len(steps)-1]; strings.HasSuffix(s.subject, `\`) {
			s.subject += "\n" + line
			s.first++
		} else {
			s.shown = append(s.shown, line)
		}
	}
	return steps, nil
}

// edited returns a text after the edit of a diff block, whose old lines it must have exactly once.
func edited(text string, diff []string) (string, error) {
	from, to := "\n", "\n"
	for _, line := range diff {
		if line == "" || !strings.Contains(" +-", line[:1]) {
			return "", fmt.Errorf("%q begins with neither a space, + nor -", line)
		}
		if line[0] != '+' {
			from += line[1:] + "\n"
		}
		if line[0] != '-' {
			to += line[1:] + "\n"
		}
	}
	if n := strings.Count("\n"+text, from); n != 1 {
		return "", fmt.Errorf("want these lines once, found them %d times:%sin:\n%s", n, from, text)
	}
	return strings.Replace("\n"+text, from, to, 1)[1:], nil
}
