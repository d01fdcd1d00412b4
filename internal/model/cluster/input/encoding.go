package input

import (
	"bytes"
	"fmt"
	"regexp"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text returns the text of a file as UTF-8 without a byte-order mark and with Unix line ends. UTF-16 is
// converted when the file has its byte-order mark. Any other encoding is a problem and never guessed,
// since a wrong guess could change a name.
//
// A %YAML directive becomes a comment, since parsers refuse versions of YAML that they do not know.
func Text(data []byte) ([]byte, *Problem) {
	text, bad := StoredText(data)
	// The conversion writes this character for one that is damaged.
	replacement := []byte(string(utf8.RuneError))
	if bytes.Count(text, replacement) > bytes.Count(data, replacement) {
		return nil, &Problem{Line: LineAt(text, bytes.Index(text, replacement)), Reason: "has a damaged character; write it again"}
	}
	return text, bad
}

// StoredText is Text for what an earlier release may have accepted. It reads a damaged character of UTF-16 as U+FFFD, as those did.
func StoredText(data []byte) ([]byte, *Problem) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil {
		return nil, &Problem{Reason: err.Error()}
	}
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	number := 0
	for line := range bytes.Lines(text) {
		switch number++; {
		case !utf8.Valid(line):
			return nil, &Problem{Line: number, Reason: "is not UTF-8; save the file as UTF-8"}
		case bytes.IndexByte(line, 0) >= 0:
			return nil, &Problem{Line: number, Reason: "has a zero byte; delete it, or save the file as UTF-8"}
		}
	}
	return append([]byte{}, directive.ReplaceAll(text, []byte("#$1"))...), nil // an empty file is not nil, which means no document
}

var directive = regexp.MustCompile(`(?m)^%(YAML[ \t]+1\.[0-9]+[ \t]*(?:#.*)?)$`)

// LineAt returns the line of a position in a result of Text, counted from 1.
func LineAt(text []byte, at int) int { return bytes.Count(text[:at], []byte("\n")) + 1 }

// DescribeCharacter names a character with its code, for messages.
func DescribeCharacter(r rune, name string) string { return fmt.Sprintf("%s (U+%04X)", name, r) }
