package server

import (
	"reflect"
	"sync"
)

// rewriter returns what takes the place of a string in a field.
type rewriter func(field, s string) string

// rewritten returns a deep copy of the parts of a value that JSON has, with other strings.
func rewritten[A any](value A, text rewriter) A {
	out, _ := reflect.TypeAssert[A](text.copyOf(reflect.ValueOf(value), ""))
	return out
}

// apply changes a shallow copy in place. It copies what that refers to before it goes on there.
func (text rewriter) apply(v reflect.Value, field string) {
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for _, f := range jsonFields(v.Type()) {
			text.apply(v.Field(f.index), f.name)
		}
	case v.IsZero():
	case kind == reflect.String:
		v.SetString(text(field, v.String()))
	case kind == reflect.Pointer:
		v.Set(text.copyOf(v.Elem(), field).Addr())
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			text.apply(v.Index(i), field)
		}
	case kind == reflect.Map:
		out := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, item := range v.Seq2() {
			out.SetMapIndex(key, text.copyOf(item, field))
		}
		v.Set(out)
	}
}

func (text rewriter) copyOf(v reflect.Value, field string) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	text.apply(out, field)
	return out
}

type jsonField struct {
	index int
	name  string
}

// knownFields has the results of jsonFields by type.
var knownFields sync.Map

func jsonFields(t reflect.Type) []jsonField {
	known, found := knownFields.Load(t)
	out, _ := known.([]jsonField)
	if !found {
		for f := range t.Fields() {
			if f.IsExported() && f.Tag.Get("json") != "-" {
				out = append(out, jsonField{f.Index[0], fieldName(t, f)})
			}
		}
		knownFields.Store(t, out)
	}
	return out
}
