package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.temporal.io/sdk/converter"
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

// Own is a message that a program of Ichor sends: a JSON object, which gets the field fromIchor. A worker takes it also if it has
// fields of a newer release, since the sender relies on it and has made no typing error. All releases take the additional field
// in signals, in updates and in GroupInput, but not in other inputs.
type Own struct{ Message any }

// MarshalJSON adds the field to the message. Anything but an object stays as it is.
func (o Own) MarshalJSON() ([]byte, error) {
	b, err := json.Marshal(o.Message)
	fields, isObject := bytes.CutPrefix(b, []byte("{"))
	switch {
	case err != nil || !isObject:
		return b, err
	case string(fields) == "}":
		return []byte(`{"fromIchor":true}`), nil
	}
	return append([]byte(`{"fromIchor":true,`), fields...), nil
}

// Envelope has the fields that any message may have.
type Envelope struct {
	FromIchor bool   `json:"fromIchor"`
	RequestID string `json:"requestID"`
}

// EnvelopeOf returns those of the fields that can be read.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func EnvelopeOf(payload converter.RawValue) Envelope {
	var e Envelope
	_ = DecodeLoosely(payload, &e)
	return e
}

// Decode reads an input, a signal or an update into a new value; no payload is an empty message. With a problem it returns
// the empty message. The problem names a field, but no value. Unknown fields are a problem unless Ichor has sent the message,
// as own or the message itself says.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func Decode[T any](payload converter.RawValue, own bool) (message T, problem string) {
	p := payload.Payload()
	switch encoding := string(p.GetMetadata()[converter.MetadataEncoding]); {
	case p == nil || encoding == converter.MetadataEncodingNil:
		return message, ""
	case encoding != converter.MetadataEncodingJSON:
		return message, "the payload must have the encoding " + converter.MetadataEncodingJSON
	}
	var read T
	if problem := decodeJSON(p.GetData(), &read, own || EnvelopeOf(payload).FromIchor); problem != "" {
		return message, problem
	}
	return read, ""
}

// DecodeLoosely decodes as Temporal's SDK does: it ignores unknown fields, and after an error v may be half filled. It is
// for messages that a history shows as accepted.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func DecodeLoosely(payload converter.RawValue, v any) error {
	return converter.GetDefaultDataConverter().FromPayload(payload.Payload(), v)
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
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(reflect.New(reflect.TypeOf(v).Elem()).Interface()); err != nil {
		return Shown(err.Error(), MaxCause) // it names the field, since nothing else is left to fail
	}
	return ""
}

// describeMismatch says why JSON does not fit a type. The texts of the decoder's errors may quote values.
func describeMismatch(b []byte, t reflect.Type, err error) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(b, &fields) != nil {
		return "the payload must be a JSON object"
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return wrong.Field + ": must be " + describeType(wrong.Type)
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
