package openstack

import (
	"encoding/json"
	"maps"
	"strings"
)

// Record is a JSON object. A missing field, or one of another type, reads as the zero value.
// In a stored record, the API does not show fields that begin with "_".
type Record map[string]any

// Text returns a string.
func (r Record) Text(key string) string { s, _ := r[key].(string); return s }

// Int returns a number.
func (r Record) Int(key string) int {
	if f, ok := r[key].(float64); ok {
		return int(f)
	}
	n, _ := r[key].(int)
	return n
}

// Sub returns an object.
func (r Record) Sub(key string) Record {
	if m, ok := r[key].(map[string]any); ok {
		return m
	}
	sub, _ := r[key].(Record)
	return sub
}

// Records returns a list of objects.
func (r Record) Records(key string) []Record {
	return items(r[key], func(v any) Record { return Record{"": v}.Sub("") })
}

// Texts returns a list of strings.
func (r Record) Texts(key string) []string {
	return items(r[key], func(v any) string { return Record{"": v}.Text("") })
}

// ID returns the field id.
func (r Record) ID() string { return r.Text("id") }

func items[T any](list any, convert func(any) T) []T {
	typed, _ := list.([]T)
	out := append([]T{}, typed...)
	untyped, _ := list.([]any)
	for _, v := range untyped {
		out = append(out, convert(v))
	}
	return out
}

// with returns a shallow copy with further fields.
func (r Record) with(more Record) Record {
	out := Record{}
	maps.Copy(out, r)
	maps.Copy(out, more)
	return out
}

// shown returns a shallow copy without hidden fields.
func (r Record) shown() Record {
	out := maps.Clone(r)
	maps.DeleteFunc(out, func(key string, _ any) bool { return strings.HasPrefix(key, "_") })
	return out
}

// plain returns a deep copy with the types of encoding/json.
func (r Record) plain() (out Record) {
	if err := json.Unmarshal(encode(r), &out); err != nil {
		panic(err)
	}
	return out
}

// encode panics for a value that JSON cannot hold, which only a mistake in a test can store.
func encode(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return data
}

// each maps a list. Its result is never nil, so that JSON shows an empty list.
func each[T, U any](list []T, f func(T) U) []U {
	out := make([]U, 0, len(list))
	for _, v := range list {
		out = append(out, f(v))
	}
	return out
}

// refs returns the ids of records in the form of Octavia.
func refs(list []Record) []Record {
	return each(list, func(r Record) Record { return Record{"id": r.ID()} })
}
