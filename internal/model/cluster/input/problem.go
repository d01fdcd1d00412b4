// Package input handles the text that people write: its encoding, characters that are easily confused, and problems with their fields and
// lines. It knows nothing of specs.
package input

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Problem is one thing that is wrong with a spec.
type Problem struct {
	// Field is the path of the field, for example "spec.nodeGroups[1].name";
	// empty when the document as a whole is meant.
	Field string `json:"field"`
	// Reason says what is wrong and what to write. It never contains a value that may be a secret.
	Reason string `json:"reason"`
	// Line in the file, counted from 1; 0 when there is no file.
	Line int `json:"line,omitempty"`
	// File is the base that has the line; empty for the file itself.
	File string `json:"file,omitempty"`
}

// String is the problem on one line.
func (p Problem) String() string {
	place := p.File
	switch {
	case p.Line > 0 && p.File != "":
		place += ":" + strconv.Itoa(p.Line)
	case p.Line > 0:
		place = "line " + strconv.Itoa(p.Line)
	}
	switch {
	case p.Field == "" && place == "":
		return p.Reason
	case p.Field == "" || place == "":
		return p.Field + place + ": " + p.Reason
	default:
		return fmt.Sprintf("%s (%s): %s", p.Field, place, p.Reason)
	}
}

// Problems is everything that is wrong with a spec, in the order of the spec.
// It is an error; an empty list is not, so return it through Err.
type Problems []Problem

// Error lists all problems, one per line when there are several.
func (p Problems) Error() string {
	if len(p) == 1 {
		return p[0].String()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d problems:", len(p))
	for _, x := range p {
		b.WriteString("\n  ")
		b.WriteString(x.String())
	}
	return b.String()
}

// Err returns p as an error, nil when there is no problem.
func (p Problems) Err() error {
	if len(p) == 0 {
		return nil
	}
	return p
}

// Add appends a problem of a field.
func (p *Problems) Add(field, format string, args ...any) {
	*p = append(*p, Problem{Field: field, Reason: fmt.Sprintf(format, args...)})
}

// With returns p and the problems of a later check. Those of fields that already have a problem are left
// out, since they may only follow from it.
func (p Problems) With(later Problems) Problems {
	out := slices.Clone(p)
	for _, x := range later {
		if !slices.ContainsFunc(p, func(first Problem) bool { return first.Field != "" && IsWithin(x.Field, first.Field) }) {
			out = append(out, x)
		}
	}
	return out
}

// ByLine returns problems in the order of the file, those without a line first, and then those of its bases.
func (p Problems) ByLine() Problems {
	return slices.SortedStableFunc(slices.Values(p), func(a, b Problem) int { return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line) })
}

// Has reports whether the field itself, or anything inside it, has a problem.
func (p Problems) Has(field string) bool {
	return slices.ContainsFunc(p, func(x Problem) bool { return IsWithin(x.Field, field) })
}

// Position is where a field is written.
type Position struct {
	// File is the base that has the field; empty for the file itself.
	File string
	// Line is counted from 1.
	Line int
	// Empty says that the field has no value.
	Empty bool
}

// Positions maps field paths to their places.
type Positions map[string]Position

// MarkEmpty notes that a field is written without a value.
func (pos Positions) MarkEmpty(field string) {
	at := pos[field]
	at.Empty = true
	pos[field] = at
}

// Empty reports whether a field is in the file without a value.
func (pos Positions) Empty(field string) bool { return pos[field].Empty }

// Nearest returns the position of a field, or of the nearest field around it; zero when nothing is known.
func (pos Positions) Nearest(field string) Position {
	for ; field != ""; field = parent(field) {
		if at, ok := pos[field]; ok {
			return at
		}
	}
	return Position{}
}

// Line returns the line of Nearest.
func (pos Positions) Line(field string) int { return pos.Nearest(field).Line }

// Locate fills in the files and lines of problems that have none.
func (pos Positions) Locate(p Problems) Problems {
	out := slices.Clone(p)
	for i, x := range out {
		if x.Line == 0 && x.File == "" {
			at := pos.Nearest(x.Field)
			out[i].File, out[i].Line = at.File, at.Line
		}
	}
	return out
}

// Shift moves the positions of a list's items back, after n items were put before them.
func (pos Positions) Shift(list string, n int) {
	moved := Positions{}
	for field, at := range pos {
		if rest, ok := strings.CutPrefix(field, list+"["); ok {
			number, inner, _ := strings.Cut(rest, "]")
			i, _ := strconv.Atoi(number) // index has written it
			moved[Indexed(list, i+n)+inner] = at
			delete(pos, field)
		}
	}
	maps.Copy(pos, moved)
}

// JoinField appends a key to a path. Keys with dots, brackets or quotes are quoted in brackets.
func JoinField(path, key string) string {
	if strings.ContainsAny(key, ".[]\"") || key == "" {
		return path + "[" + strconv.Quote(key) + "]"
	}
	if path == "" {
		return key
	}
	return path + "." + key
}

// Indexed appends a list index to a path.
func Indexed(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

// parent returns a path without its last part.
func parent(path string) string {
	if strings.HasSuffix(path, "\"]") {
		if i := strings.LastIndex(path, "[\""); i >= 0 {
			return path[:i]
		}
	}
	return path[:max(strings.LastIndexAny(path, ".["), 0)]
}

// IsWithin reports whether path is field or inside it.
func IsWithin(path, field string) bool {
	rest, ok := strings.CutPrefix(path, field)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// Missing returns a problem for each of the fields that is absent or empty in the file.
func (pos Positions) Missing(example string, fields ...string) Problems {
	var out Problems
	for _, f := range fields {
		at, ok := pos[f]
		switch {
		case !ok:
			out = append(out, Problem{Field: f, Reason: "is required, for example " + example})
		case at.Empty:
			out = append(out, Problem{Field: f, Reason: "is empty; write a number, for example " + example})
		}
	}
	return pos.Locate(out)
}
