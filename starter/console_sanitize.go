package starter

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// printable replaces control characters and marks of writing direction, so that text from a cloud, a node or
// another user cannot control the terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if isControl(r) {
			return ' '
		}
		return r
	}, text)
}

// isControl reports whether a character controls a terminal instead of being shown.
func isControl(r rune) bool {
	return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) || unicode.In(r, unicode.Zl, unicode.Zp)
}

// cleanWriter does the same for all output of commands, except for line ends and tabs. In JSON it escapes such
// characters, which keeps their meaning. A redrawn view cleans its lines itself, since it controls the terminal.
type cleanWriter struct {
	io.Writer
	json func() bool
}

func (c cleanWriter) Write(p []byte) (int, error) {
	var b strings.Builder
	b.Grow(len(p))
	for rest := p; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		rest = rest[size:]
		switch {
		case r == '\n' || r == '\t' || !isControl(r):
			b.WriteRune(r) // bytes that are no text become U+FFFD
		case c.json():
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteByte(' ')
		}
	}
	if _, err := io.WriteString(c.Writer, b.String()); err != nil {
		return 0, err
	}
	return len(p), nil
}
