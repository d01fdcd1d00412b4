package cluster

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"unicode/utf16"
	"unicode/utf8"
)

// Byte-order marks, by which a file names its encoding.
var (
	markUTF8    = []byte("\xef\xbb\xbf")
	markUTF16LE = []byte("\xff\xfe")
	markUTF16BE = []byte("\xfe\xff")
	markUTF32LE = []byte("\xff\xfe\x00\x00")
)

// containers are formats of files that are not plain text, by their first bytes.
var containers = []struct{ start, name string }{
	{"\x1f\x8b", "is compressed (gzip); unpack it first"},
	{"PK\x03\x04", "is a zip archive or a document of an office program; save it as plain text"},
	{"%PDF", "is a PDF; save it as plain text"},
}

// Text returns the text of a file as UTF-8 without a byte-order mark and with Unix line ends. UTF-16 is
// converted when the file has its byte-order mark. Any other encoding is a problem and never guessed,
// since a wrong guess could change a name.
//
// A %YAML directive becomes a comment, since parsers refuse versions of YAML that they do not know.
func Text(data []byte) ([]byte, *Problem) {
	for _, c := range containers {
		if bytes.HasPrefix(data, []byte(c.start)) {
			return nil, &Problem{Reason: c.name}
		}
	}
	switch {
	case bytes.HasPrefix(data, markUTF8):
		data = data[len(markUTF8):]
	case bytes.HasPrefix(data, markUTF32LE):
		return nil, &Problem{Reason: "is UTF-32; save the file as UTF-8"}
	case bytes.HasPrefix(data, markUTF16LE):
		data = fromUTF16(data[2:], binary.LittleEndian)
	case bytes.HasPrefix(data, markUTF16BE):
		data = fromUTF16(data[2:], binary.BigEndian)
	case isUTF16(data):
		return nil, &Problem{Reason: "looks like UTF-16 without a byte-order mark; save the file as UTF-8"}
	}
	if at := notUTF8(data); at >= 0 {
		return nil, &Problem{Line: LineAt(data, at), Reason: "is not UTF-8; save the file as UTF-8"}
	}
	if at := bytes.IndexByte(data, 0); at >= 0 {
		return nil, &Problem{Line: LineAt(data, at), Reason: "has a zero byte, so it is not a text file"}
	}
	if bytes.IndexByte(data, '\r') >= 0 {
		data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
		data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	}
	if directive.Match(data) {
		data = directive.ReplaceAll(data, []byte("#$1"))
	}
	return data, nil
}

var directive = regexp.MustCompile(`(?m)^%(YAML[ \t]+1\.[0-9]+[ \t]*(?:#.*)?)$`)

// fromUTF16 converts UTF-16 to UTF-8. Invalid input gives invalid UTF-8, which Text reports.
func fromUTF16(data []byte, order binary.ByteOrder) []byte {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	out := []byte(string(utf16.Decode(units)))
	if len(data)%2 != 0 {
		out = append(out, 0xff) // the file ends within a character
	}
	return out
}

// isUTF16 recognises UTF-16 without a byte-order mark: every other byte at the beginning is zero, since
// the files read here begin with ASCII.
func isUTF16(data []byte) bool {
	const sample = 8
	if len(data) < sample {
		return false
	}
	var zero [2]int
	for i, b := range data[:sample] {
		if b == 0 {
			zero[i%2]++
		}
	}
	return zero[0] == sample/2 && zero[1] == 0 || zero[1] == sample/2 && zero[0] == 0
}

// notUTF8 returns the position of the first byte that is not UTF-8, or -1.
func notUTF8(data []byte) int {
	if utf8.Valid(data) {
		return -1
	}
	at := 0
	for at < len(data) {
		r, size := utf8.DecodeRune(data[at:])
		if r == utf8.RuneError && size <= 1 {
			return at
		}
		at += size
	}
	return -1
}

// LineAt returns the line of a position, counted from 1.
func LineAt(data []byte, at int) int {
	before := data[:at]
	lines := bytes.Count(before, []byte("\n"))
	if lines == 0 { // line ends of old Macs
		lines = bytes.Count(before, []byte("\r"))
	}
	return lines + 1
}

// DescribeCharacter names a character with its code, for messages.
func DescribeCharacter(r rune, name string) string { return fmt.Sprintf("%s (U+%04X)", name, r) }
