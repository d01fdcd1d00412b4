package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// QueryRefused is a query of every workflow. It answers with the last signals that were refused, as a list of RefusedSignal.
const QueryRefused = "refused"

// RefusedSignal is a signal that has changed nothing. Its texts are short, and have no control characters.
type RefusedSignal struct {
	At     time.Time `json:"at"`
	Signal string    `json:"signal"`
	// RequestID is that of the message, if it can be read. It may be used again.
	RequestID string `json:"requestID,omitempty"`
	Cause     string `json:"cause"`
}

// String describes the refusal in a sentence.
func (r RefusedSignal) String() string {
	text := "at " + r.At.UTC().Format(time.DateTime) + " UTC, refused "
	if r.RequestID != "" {
		text += "request " + r.RequestID + ", "
	}
	return text + "the signal " + r.Signal + ": " + r.Cause
}

// Envelope has the fields that any message may have.
type Envelope struct {
	RequestID string `json:"requestID"`
}

// EnvelopeOf returns those of the fields that can be read.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func EnvelopeOf(payload converter.RawValue) Envelope {
	var e Envelope
	_ = converter.GetDefaultDataConverter().FromPayload(payload.Payload(), &e)
	return e
}

// Decode reads a signal or an update into a new value; no payload is an empty message. With a problem it returns
// the empty message. The problem names a field, but no value. Unknown fields are a problem unless Ichor has sent the message,
// as own or the mark of OwnMessage says.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func Decode[T any](payload converter.RawValue, own bool) (message T, problem string) {
	return decodeInput[T](payload, own, true)
}

// DecodeInput is Decode for the input of a workflow. Only that of a group may have the mark of OwnMessage.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func DecodeInput[T any](payload converter.RawValue, own bool) (input T, problem string) {
	_, ofGroup := any(input).(GroupInput)
	return decodeInput[T](payload, own, ofGroup)
}

func decodeInput[T any](payload converter.RawValue, own, mayBeMarked bool) (message T, problem string) {
	p := payload.Payload()
	switch encoding := string(p.GetMetadata()[converter.MetadataEncoding]); {
	case p == nil || encoding == converter.MetadataEncodingNil:
		return message, ""
	case encoding != converter.MetadataEncodingJSON:
		return message, "the payload must have the encoding " + converter.MetadataEncodingJSON
	}
	data := p.GetData()
	if mayBeMarked && !own {
		data, own = withoutMark(data)
	}
	var read T
	if problem := decodeJSON(data, &read, own); problem != "" {
		return message, problem
	}
	return read, ""
}

// decodeStrict is Decode for inputs that report their problem themselves. After a problem v has the fields that can be decoded,
// such as the name that messages mention.
func decodeStrict(b []byte, v any) string { return decodeJSON(b, v, false) }

func decodeJSON(b []byte, v any, ignoreUnknown bool) string {
	if err := json.Unmarshal(b, v); err != nil {
		return Shown(describeMismatch(b, reflect.TypeOf(v).Elem(), err), MaxCause)
	}
	if ignoreUnknown {
		return ""
	}
	if err := cmp.Or(onlyKnownFields(b, reflect.New(reflect.TypeOf(v).Elem()).Interface()), onlyKnownFieldsOfWindows(b)); err != nil {
		return Shown(err.Error(), MaxCause) // it names the field, since nothing else is left to fail
	}
	return ""
}

func onlyKnownFields(b []byte, v any) error {
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	return dec.Decode(v)
}

// onlyKnownFieldsOfWindows checks the lists of maintenance windows in valid JSON. A window decodes itself, so the decoder's check ends before it.
func onlyKnownFieldsOfWindows(b []byte) error {
	type plain cluster.Window
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(b, &fields) // what is no object has no fields
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		var err error
		if value := fields[name]; strings.EqualFold(name, "windows") && bytes.HasPrefix(value, []byte("[")) {
			err = onlyKnownFields(value, new([]plain))
		} else {
			err = onlyKnownFieldsOfWindows(value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// describeMismatch says why JSON does not fit a type. The texts of the decoder's errors may quote values.
func describeMismatch(b []byte, t reflect.Type, err error) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(b, &fields) != nil {
		return "the payload must be a JSON object"
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		// The decoder's path also has the Go names of embedded structs, which the payload lacks.
		path := slices.DeleteFunc(strings.Split(wrong.Field, "."), func(name string) bool { return strings.IndexFunc(name, unicode.IsUpper) == 0 })
		return strings.Join(path, ".") + ": must be " + describeType(wrong.Type)
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		alone, err := json.Marshal(map[string]json.RawMessage{name: fields[name]})
		if err != nil || json.Unmarshal(alone, reflect.New(t).Interface()) != nil {
			return name + `: has a value of the wrong form; a duration is like "10m", a time like "2026-01-02T03:04:05Z"`
		}
	}
	return "a field is given twice, once with a value of the wrong form"
}

func describeType(t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	_, isText := reflect.New(t).Interface().(interface{ UnmarshalText([]byte) error })
	switch kind := t.Kind(); {
	case isText || kind == reflect.String:
		return "a string"
	case kind == reflect.Bool:
		return "true or false"
	case kind == reflect.Slice:
		return "a list"
	case kind == reflect.Struct || kind == reflect.Map:
		return "an object"
	}
	return "a whole number"
}

// MaxCause limits the cause of a refusal, in bytes.
const MaxCause = 400

// Shown returns a text of a sender with escapes for all that is not printable, cut after about limit bytes.
func Shown(text string, limit int) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case b.Len() >= limit:
			return b.String() + "…"
		case strconv.IsPrint(r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}
