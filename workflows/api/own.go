package api

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strconv"
)

// markField is the field that OwnMessage adds to a message.
const markField = "fromIchor"

// OwnMessage is a signal or update that a program of Ichor sends, not a person: a JSON object, which gets the field fromIchor. A worker takes it also if it has
// fields of a newer release, since the sender relies on it and has made no typing error. The value is a checksum of the names of
// the other fields, so a copy with an added field is checked like any other message. All releases take the additional
// field in signals, in updates and in GroupInput, but not in other inputs.
type OwnMessage struct{ Message any }

// MarshalJSON adds the field to the message. Anything but an object stays as it is.
func (o OwnMessage) MarshalJSON() ([]byte, error) {
	b, err := json.Marshal(o.Message)
	if err != nil || b[0] != '{' {
		return b, err
	}
	var fields map[string]any
	if err := json.Unmarshal(b, &fields); err != nil {
		return nil, err
	}
	marked := fmt.Appendf(nil, "{%q:%q", markField, markOf(fields))
	if len(fields) > 0 {
		marked = append(marked, ',')
	}
	return append(marked, b[1:]...), nil
}

// withoutMark returns a message without the field that OwnMessage adds, and whether the field fits the message.
func withoutMark(b []byte) (rest []byte, own bool) {
	var fields map[string]any
	if json.Unmarshal(b, &fields) != nil || fields[markField] == nil {
		return b, false
	}
	mark := fields[markField]
	delete(fields, markField)
	if mark == markOf(fields) {
		return b, true
	}
	var raw map[string]json.RawMessage // keeps numbers as they are
	if json.Unmarshal(b, &raw) != nil {
		return b, false
	}
	delete(raw, markField)
	rest, err := json.Marshal(raw)
	if err != nil {
		return b, false
	}
	return rest, false
}

// markOf sums the checksums of the distinct paths of all fields. Values, order and the lengths of lists do not count. Histories
// and other releases depend on the result, so it must never change.
func markOf(fields map[string]any) string {
	paths := map[uint32]bool{}
	addPaths(paths, 0, fields)
	var sum uint32
	for path := range paths {
		sum += path
	}
	return fmt.Sprintf("%08x", sum)
}

func addPaths(paths map[uint32]bool, parent uint32, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			path := crc32.Update(parent, crc32.IEEETable, []byte(strconv.QuoteToASCII(name)))
			paths[path] = true
			addPaths(paths, path, field)
		}
	case []any:
		for _, item := range value {
			addPaths(paths, parent, item)
		}
	}
}
