package cli

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/ichor-project/ichor/internal/base/phrase"
)

// CleanWriter does the same for all output of commands, except for line ends and tabs. In JSON it escapes such
// characters, which keeps their meaning. A redrawn view cleans its lines itself, since it controls the terminal.
type CleanWriter struct {
	io.Writer
	IsJSON func() bool
}

func (c CleanWriter) Write(p []byte) (int, error) {
	var b strings.Builder
	b.Grow(len(p))
	for rest := p; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		rest = rest[size:]
		switch {
		case r == '\n' || r == '\t' || !phrase.IsControl(r):
			b.WriteRune(r) // bytes that are no text become U+FFFD
		case c.IsJSON():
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
