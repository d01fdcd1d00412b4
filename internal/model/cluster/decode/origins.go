package decode

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Origin is a value of a spec with the place where it is written.
type Origin struct {
	// Field is its path, with the names of items in place of their indexes.
	Field string `json:"field"`
	// Value is a text, number or boolean, or a list that bases replace as a whole.
	Value any `json:"value"`
	// File and Line are those of Position. Default says that no file has the value.
	File    string `json:"file,omitempty"`
	Line    int    `json:"line,omitempty"`
	Default bool   `json:"default,omitempty"`
}

// Origins returns the values that are written, and the defaults of Normalise, in the order of the spec. Inline documents and the queries of
// URLs are left out, since they may have secrets.
func (m Merged) Origins() (out []Origin) {
	c := m.Cluster.Normalise()
	c.Spec.Updates, c.Spec.Backup = m.Cluster.Spec.Updates, m.Cluster.Spec.Backup // they get no defaults, and would lose their zeros and their order
	for _, s := range c.Sources() {
		if s.Source.Inline != "" {
			s.Source.Inline = fmt.Sprintf("(%d bytes)", len(s.Source.Inline))
		}
	}
	walkFields(reflect.ValueOf(c), "", "", func(v reflect.Value, indexed, named string) {
		at, written := m.Positions[indexed]
		written = written && !at.Empty
		bare := v.Type() == reflect.TypeFor[cluster.LoadBalancer]() && v.IsZero() // it says something without a field
		if !bare && (hasMembers(v) || v.IsZero() && !written) {
			return
		}
		o := Origin{Field: named, Value: v.Interface(), Default: !written}
		if written {
			o.File, o.Line = at.File, at.Line
		}
		if text, ok := o.Value.(string); ok && strings.Contains(text, "://") && strings.Contains(text, "?") {
			o.Value = text[:strings.IndexByte(text, '?')] + "?…"
		}
		out = append(out, o)
	})
	return out
}

// hasMembers reports whether several files can contribute to a value.
func hasMembers(v reflect.Value) bool {
	if v.Kind() == reflect.Slice {
		return v.Type().Elem() == sourceType || itemNames[v.Type().Elem()] != nil
	}
	return v.Kind() == reflect.Struct || v.Kind() == reflect.Map
}

// plainName is a name that can stand in a path, where a number would be taken for an index.
var plainName = regexp.MustCompile(`^[-\w./#]*[A-Za-z][-\w./#]*$`)

// walkFields visits a value of a spec and its members, with their paths by indexes and by names.
func walkFields(v reflect.Value, indexed, named string, visit func(v reflect.Value, indexed, named string)) {
	if v = reflect.Indirect(v); !v.IsValid() {
		return
	}
	visit(v, indexed, named)
	switch {
	case v.Kind() == reflect.Struct:
		for _, f := range reflect.VisibleFields(v.Type()) {
			if key, _, _ := strings.Cut(f.Tag.Get("json"), ","); key != "" && key != "-" {
				walkFields(v.FieldByIndex(f.Index), input.JoinField(indexed, key), input.JoinField(named, key), visit)
			}
		}
	case v.Kind() == reflect.Map:
		for _, key := range slices.SortedFunc(v.Seq(), func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) }) {
			walkFields(v.MapIndex(key), input.JoinField(indexed, key.String()), input.JoinField(named, key.String()), visit)
		}
	case hasMembers(v):
		seen := map[string]bool{}
		for i := range v.Len() {
			item, inner := v.Index(i), input.Indexed(named, i)
			if nameOf := itemNames[item.Type()]; nameOf != nil {
				fields := fieldsOf(item)
				if name := nameOf(func(key string) string { return fields[key].value.String() }); plainName.MatchString(name) && !seen[name] {
					inner, seen[name] = named+"["+name+"]", true
				}
			}
			walkFields(item, input.Indexed(indexed, i), inner, visit)
		}
	}
}
