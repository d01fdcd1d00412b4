package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Dropped names a part of an input or message that decoding accepts and does not use; empty if there is none. It is apart from
// Decode because the inputs that workers write may have such parts.
//
//workflowcheck:ignore The checker cannot see that decoding depends only on the payload.
func Dropped[T any](payload converter.RawValue) string {
	data := payload.Payload().GetData()
	if !json.Valid(data) {
		return ""
	}
	r := keyReader{data: data, tokens: json.NewDecoder(bytes.NewReader(data))}
	r.tokens.UseNumber()
	problem := r.repeated("", reflect.TypeFor[T]())
	switch any(new(T)).(type) {
	case *ApplyInput, *ProvisionInput:
		var stored, typed ApplyInput // it has all fields of the other
		if stored.decode(data, decode.Stored) == nil && stored.Problem == "" && typed.decode(data, decode.Into) == nil {
			problem = cmp.Or(problem, typed.Problem)
		}
	}
	return Shown(strings.ReplaceAll(problem, "\n ", ""), MaxCause)
}

// keyReader reads valid JSON, so its tokens have no errors.
type keyReader struct {
	data   []byte
	tokens *json.Decoder
}

// repeated reads one value of a type, and names the first key that it has twice. Go's decoder takes the last, and ignores the case of fields.
func (r keyReader) repeated(path string, t reflect.Type) string {
	open, _ := r.tokens.Token()
	if _, nested := open.(json.Delim); !nested {
		return ""
	}
	seen := map[string]bool{}
	for i := 0; r.tokens.More(); i++ {
		field := fmt.Sprintf("%s[%d]", path, i)
		_, inner := memberOf(t, "")
		if open == json.Delim('{') {
			key, _ := r.tokens.Token()
			var name string
			name, inner = memberOf(t, fmt.Sprint(key))
			if field = input.JoinField(path, name); seen[name] {
				return input.Problem{
					Field: field, Line: 1 + bytes.Count(r.data[:r.tokens.InputOffset()], []byte("\n")), Reason: "is given twice; remove one",
				}.String()
			}
			seen[name] = true
		}
		if problem := r.repeated(field, inner); problem != "" {
			return problem
		}
	}
	_, _ = r.tokens.Token() // the closing bracket
	return ""
}

// memberOf returns the name and the type of what a key sets in a type.
func memberOf(t reflect.Type, key string) (string, reflect.Type) {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return memberOf(t.Elem(), key)
	case kind == reflect.Slice || kind == reflect.Map:
		return key, t.Elem()
	case kind == reflect.Struct && key != "":
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); strings.EqualFold(name, key) {
				return name, f.Type
			}
		}
	}
	return key, reflect.TypeFor[any]()
}
