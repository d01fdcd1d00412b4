package decode

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// rule says how a text is read. Without a rule it is a name or a reference, in which confusable
// characters are problems.
type rule string

const (
	ruleFree     rule = "free"     // any characters; spaces around it are removed
	ruleVerbatim rule = "verbatim" // unchanged
	ruleVersion  rule = "version"  // a version, with or without its v
)

type decoder struct {
	problems input.Problems
	lines    input.Positions
	budget   int
	tooMany  bool
	// text is the rule of the field that is being read.
	text rule
	// root is the document. files has the bases from which the nodes of a merged one come.
	root  *yaml.Node
	files map[*yaml.Node]string
	// kind is the type of the document, and names has all its fields once they are needed.
	kind  reflect.Type
	names map[string]bool
	// stored is set for DecodeStored.
	stored bool
	typos  typoFinder
}

func newDecoder() *decoder { return &decoder{lines: input.Positions{}, budget: maxNodes} }

func (d *decoder) at(n *yaml.Node) input.Position {
	return input.Position{File: d.files[n], Line: n.Line}
}

func (d *decoder) fail(path string, n *yaml.Node, format string, args ...any) {
	d.problems = append(d.problems, input.Problem{Field: path, File: d.files[n], Line: n.Line, Reason: fmt.Sprintf(format, args...)})
}

// withinBudget counts a node and reports whether the limit of nodes, with aliases expanded, is kept.
func (d *decoder) withinBudget(path string, n *yaml.Node) bool {
	if d.budget--; d.budget >= 0 {
		return true
	}
	if !d.tooMany {
		d.tooMany = true
		d.fail(path, n, "the document is too large with its aliases expanded")
	}
	return false
}

// value stores n in out, which is addressable.
func (d *decoder) value(path string, n *yaml.Node, out reflect.Value) {
	if !d.withinBudget(path, n) {
		return
	}
	if _, known := d.lines[path]; !known {
		d.lines[path] = d.at(n)
	}
	if n.Kind == yaml.AliasNode {
		if n.Alias == nil {
			d.fail(path, n, "refers to an anchor that does not exist")
			return
		}
		n = n.Alias
	}
	if isNull(n) {
		d.lines.MarkEmpty(path)
		return // an empty field counts as absent
	}
	switch out.Kind() {
	case reflect.Pointer:
		fresh := reflect.New(out.Type().Elem())
		d.value(path, n, fresh.Elem())
		out.Set(fresh)
	case reflect.Struct:
		d.structure(path, n, out)
	case reflect.Slice:
		d.list(path, n, out)
	case reflect.Map:
		d.stringMap(path, n, out)
	default:
		d.scalar(path, n, out)
	}
}

func (d *decoder) structure(path string, n *yaml.Node, out reflect.Value) {
	if n.Kind != yaml.MappingNode {
		if taint, ok := out.Addr().Interface().(*cluster.Taint); ok && n.Kind == yaml.ScalarNode && shortTaint(taint, input.Trim(n.Value)) {
			return
		}
		d.fail(path, n, "must be a mapping, not %s%s", kindName(n), missingSpace(n))
		return
	}
	fields, around := fieldsOf(out), d.text
	d.mapping(path, n, func(key string, k, v *yaml.Node) {
		field, ok := fields[key]
		if !ok {
			field, ok = d.unknownField(path, key, k, v, fields)
		}
		if !ok {
			return
		}
		if !d.stored && isLeftOut(v) && slices.Contains(safeguards[out.Type()], key) {
			d.fail(input.JoinField(path, key), k, "has no value; write one, or remove the field")
		} else if field.text == ruleFree && field.value.Kind() == reflect.String && d.typos.isComment(k, v) {
			d.fail(input.JoinField(path, key), k, readAsComment)
		}
		d.text = field.text
		d.value(input.JoinField(path, key), v, field.value)
		d.text = around
	})
	if w, ok := out.Addr().Interface().(*cluster.Window); ok {
		w.SplitStart()
	}
}

// unknownField reports a field that does not exist. When it is a misspelt one, its value is still read, so
// that problems inside of it are reported at the same time.
func (d *decoder) unknownField(path, key string, k, v *yaml.Node, fields map[string]field) (field, bool) {
	meant := Closest(key, fields)
	switch {
	case strings.HasPrefix(key, "//"):
		d.fail(path, k, "has a comment that begins with //; JSON has no comments, and in YAML they begin with #")
	case input.OddCharacter(key) != "":
		d.fail(input.JoinField(path, key), k, "unknown field: the name has %s", input.OddCharacter(key))
	case meant == "" && isEmpty(v):
		if why := d.whyNotIgnored(path, key, v, fields); why != "" {
			d.fail(input.JoinField(path, key), k, "%s", why)
		}
	case path == "" && (key == basesField || key == withoutField) && hasClusterSpec(fields):
		d.fail(key, k, "%s", basesNeedFile)
	default:
		d.fail(input.JoinField(path, key), k, "unknown field%s", suggestion(key, fields))
	}
	if _, given := d.lines[input.JoinField(path, meant)]; meant == "" || given {
		return field{}, false
	}
	d.lines[input.JoinField(path, meant)] = d.at(k)
	return fields[meant], true
}

// isEmpty reports whether a value is null, an empty text, list or mapping.
func isEmpty(n *yaml.Node) bool {
	return isNull(n) || n.Kind == yaml.ScalarNode && n.Value == "" || n.Kind != yaml.AliasNode && n.Kind != yaml.ScalarNode && len(n.Content) == 0
}

// missingSpace explains a text such as a:b where a mapping is expected.
func missingSpace(n *yaml.Node) string {
	if n.Kind == yaml.ScalarNode && n.Style == 0 && noSpace.MatchString(n.Value) {
		return ": a space is missing after the colon"
	}
	return ""
}

func (d *decoder) stringMap(path string, n *yaml.Node, out reflect.Value) {
	if n.Kind != yaml.MappingNode {
		d.fail(path, n, "must be a mapping, not %s%s", kindName(n), missingSpace(n))
		return
	}
	m := reflect.MakeMap(out.Type())
	number := out.Type().Elem().Kind() == reflect.Float64
	d.mapping(path, n, func(key string, k, v *yaml.Node) {
		value := reflect.New(out.Type().Elem()).Elem()
		if d.value(input.JoinField(path, key), v, value); number && isNull(v) {
			d.fail(input.JoinField(path, key), v, "is empty; write a number, with a point and no comma, for example 0.11")
		} else if d.typos.isComment(k, v) {
			d.fail(input.JoinField(path, key), k, readAsComment)
		}
		m.SetMapIndex(reflect.ValueOf(key).Convert(out.Type().Key()), value)
	})
	out.Set(m)
}

// mapping calls f once for each key: first the mapping's own keys, then those of merge keys (<<) that
// it does not have itself.
func (d *decoder) mapping(path string, n *yaml.Node, f func(key string, k, v *yaml.Node)) {
	seen := map[string]int{}
	var merged, own []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		if k.Kind == yaml.AliasNode && k.Alias != nil {
			k = k.Alias
		}
		if k.Kind != yaml.ScalarNode {
			d.fail(path, k, "has a key that is %s; keys are words", kindName(k))
			continue
		}
		if k.ShortTag() == "!!merge" {
			merged = append(merged, v)
			continue
		}
		key := input.Trim(k.Value)
		if name, _, joined := strings.Cut(key, ":"); joined && !d.stored && isNull(v) && !isLeftOut(v) { // a tool has converted {a:b}
			d.fail(input.JoinField(path, name), k,
				`has its value in its name; was a space missing after the colon? If the name is right, write "" as its value`)
			continue
		}
		if first, ok := seen[key]; ok {
			d.fail(input.JoinField(path, key), k, givenTwice, first)
			continue
		}
		seen[key] = k.Line
		d.lines[input.JoinField(path, key)] = d.at(k)
		own = append(own, k, v)
	}
	for i := 0; i < len(own); i += 2 {
		f(input.Trim(own[i].Value), own[i], own[i+1])
	}
	for _, m := range merged {
		d.merge(path, m, seen, f)
	}
}

// merge calls f for the keys of another mapping, or of several, that are not in seen.
func (d *decoder) merge(path string, from *yaml.Node, seen map[string]int, f func(key string, k, v *yaml.Node)) {
	if !d.withinBudget(path, from) {
		return
	}
	line := from.Line
	if from.Kind == yaml.AliasNode && from.Alias != nil {
		from = from.Alias
	}
	if from.Kind == yaml.SequenceNode {
		for _, one := range from.Content {
			d.merge(path, one, seen, f)
		}
		return
	}
	if from.Kind != yaml.MappingNode {
		d.fail(path, from, "has a merge key (<<) that is not a mapping; write <<: *NAME of an anchor")
		return
	}
	var further []*yaml.Node
	for i := 0; i+1 < len(from.Content) && d.withinBudget(path, from); i += 2 {
		k, v := from.Content[i], from.Content[i+1]
		if k.ShortTag() == "!!merge" {
			further = append(further, v)
			continue
		}
		key := input.Trim(k.Value)
		if _, ok := seen[key]; ok || k.Kind != yaml.ScalarNode {
			continue
		}
		seen[key] = k.Line
		here := *k
		here.Line = line // the line of the merge key: the value may be valid where it is defined
		d.lines[input.JoinField(path, key)] = input.Position{Line: line}
		f(key, &here, v)
	}
	for _, m := range further {
		d.merge(path, m, seen, f)
	}
}

func (d *decoder) list(path string, n *yaml.Node, out reflect.Value) {
	if n.Kind != yaml.SequenceNode {
		hint := ""
		if n.Kind == yaml.ScalarNode && out.Type().Elem().Kind() == reflect.String {
			hint = "; write [ before it and ] behind it"
		}
		d.fail(path, n, "must be a list, not %s%s", kindName(n), hint)
		return
	}
	s := reflect.MakeSlice(out.Type(), len(n.Content), len(n.Content))
	for i, item := range n.Content {
		d.value(input.Indexed(path, i), item, s.Index(i))
	}
	out.Set(s)
}

// field is where the value of a key goes.
type field struct {
	value reflect.Value
	text  rule
}

// fieldsOf returns the fields of a struct by their JSON name; embedded structs
// count as if their fields were the struct's own.
func fieldsOf(v reflect.Value) map[string]field {
	out := map[string]field{}
	for i := range v.NumField() {
		f := v.Type().Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "":
			maps.Copy(out, fieldsOf(v.Field(i)))
		case f.IsExported() && name != "" && name != "-":
			out[name] = field{v.Field(i), rule(f.Tag.Get("text"))}
		}
	}
	return out
}

func kindName(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	case yaml.AliasNode:
		return "an alias"
	}
	switch n.ShortTag() {
	case "!!int", "!!float":
		return "a number"
	case "!!bool":
		return "a boolean"
	case "!!null":
		return "empty"
	case "!!timestamp":
		return "a date"
	case "!!str":
		return "text"
	default:
		return "a value of another type"
	}
}
