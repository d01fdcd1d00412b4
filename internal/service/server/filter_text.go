package server

import (
	"errors"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// hiddenName takes the place of a hidden cluster's name in a text.
const hiddenName = "[hidden]"

var word = regexp.MustCompile(`[A-Za-z0-9]+(?:-+[A-Za-z0-9]+)*`)

// isText tells texts for people from names, by the name of their field. A request must send Asks back as it was.
func isText(field, value string) bool {
	return field != "Asks" && (strings.ContainsAny(value, " \n") || slices.Contains([]string{"Reason", "Detail", "Subject", "Note"}, field))
}

// sparing returns a filter that leaves the names in a value alone. Those of a request are no news to its sender, and hiding them would prove
// that such a cluster exists. Those of an answer, such as a wave, stay readable although a hidden cluster is called the same.
func (f filter) sparing(value any) filter {
	if len(f.hidden) == 0 {
		return f
	}
	spared := map[string]bool{}
	maps.Copy(spared, f.spared)
	rewrite(reflect.ValueOf(value), "", func(field, s string) string {
		if !isText(field, s) {
			for name := range strings.SplitSeq(s, "/") {
				spared[name] = true
			}
		}
		return s
	}, nil)
	f.spared = spared
	return f
}

// text replaces the names of hidden clusters, and those of their nodes, which begin with them.
func (f filter) text(s string) string {
	for _, reason := range f.halts {
		s = strings.ReplaceAll(s, reason, hiddenHalt)
	}
	return word.ReplaceAllStringFunc(s, func(w string) string {
		for name := w; !f.spared[name]; name = name[:strings.LastIndexByte(name, '-')] {
			if hidden, known := f.hidden[name]; hidden {
				return hiddenName
			} else if known || !strings.Contains(name, "-") {
				break
			}
		}
		return w
	})
}

// scrub returns a copy of a value whose texts name no hidden cluster. Warnings that do are about those, and are left out.
func scrub[A any](f filter, value A) A {
	if len(f.hidden) == 0 {
		return value
	}
	f = f.sparing(value)
	out, _ := reflect.TypeAssert[A](rewrite(reflect.ValueOf(value), "", func(field, s string) string {
		if isText(field, s) {
			return f.text(s)
		}
		return s
	}, func(item reflect.Value) bool {
		w, is := reflect.TypeAssert[report.Warning](item)
		return is && f.text(w.Text) != w.Text
	}))
	return out
}

// failure is scrub for an error.
func (f filter) failure(err error) error {
	if _, own := errors.AsType[statusError](err); own || err == nil || len(f.hidden) == 0 {
		return err
	}
	return scrub(f, report.FailureOf(err))
}

// rewrite returns a deep copy of the parts of a value that JSON has, with other strings, and without some items of its lists.
func rewrite(v reflect.Value, field string, text func(field, s string) string, drop func(item reflect.Value) bool) reflect.Value {
	if v.IsZero() {
		return v
	}
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	switch v.Kind() {
	case reflect.String:
		out.SetString(text(field, v.String()))
	case reflect.Pointer:
		out.Set(reflect.New(v.Type().Elem()))
		out.Elem().Set(rewrite(v.Elem(), field, text, drop))
	case reflect.Struct:
		for i := range v.NumField() {
			if out.Field(i).CanSet() && !v.Field(i).IsZero() && v.Type().Field(i).Tag.Get("json") != "-" {
				out.Field(i).Set(rewrite(v.Field(i), fieldName(v.Type(), i), text, drop))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			break
		}
		out.Set(reflect.MakeSlice(v.Type(), 0, v.Len()))
		for _, item := range v.Seq2() {
			if drop == nil || !drop(item) {
				out.Set(reflect.Append(out, rewrite(item, field, text, drop)))
			}
		}
	case reflect.Map:
		out.Set(reflect.MakeMap(v.Type()))
		for key, item := range v.Seq2() {
			out.SetMapIndex(key, rewrite(item, field, text, drop))
		}
	}
	return out
}
