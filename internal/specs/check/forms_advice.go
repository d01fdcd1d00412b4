package check

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// advice collects the documents that replace the older forms of a patch. Settings of one document are advised together, since a patch
// may have each only once.
type advice []*advised

// advised is one document, or only a note if body is nil.
type advised struct {
	kind         string
	body         *yaml.Node
	paths, notes []string
	// forPlanes says that the document is only for control planes.
	forPlanes bool
}

func (all *advice) add(m movedSetting, value *yaml.Node) {
	say := func(note string) { *all = append(*all, &advised{paths: []string{m.path}, notes: []string{note}}) }
	if value.Kind == yaml.AliasNode {
		value = value.Alias
	}
	var content any
	if m.noForm {
		say(m.note)
		return
	}
	if m.field != "" && (len(value.Content) == 0 || len(value.Content) == 1 && !strings.Contains(value.Content[0].Value, ":")) {
		say("is set by " + m.field + "; write the range there")
		return
	}
	if value.Decode(&content) != nil { // such as aliases in a circle
		say("cannot be read; its settings belong in a document " + m.kind)
		return
	}
	docs, note := m.documentsFor(value)
	if content == nil || len(docs) == 0 {
		if note == m.note {
			note = ""
		}
		say(strings.TrimSuffix("has no form with that value, which is the default: remove it; "+note, "; "))
		return
	}
	for _, body := range docs {
		a := all.document(m, textAt(body, "name"))
		a.body, a.paths, a.notes = merged(a.body, body), withOnce(a.paths, m.path), withOnce(a.notes, note)
		if m.opposite && isBool(value, false) {
			a.notes = withOnce(a.notes, m.path+" is false by default, so you can also just remove it")
		}
	}
}

// document finds or adds the advised document for a setting.
func (all *advice) document(m movedSetting, name string) *advised {
	forPlanes := m.note == ofControlPlanes
	for _, a := range *all {
		if a.kind == m.kind && a.forPlanes == forPlanes && textAt(a.body, "name") == name {
			return a
		}
	}
	*all = append(*all, &advised{kind: m.kind, forPlanes: forPlanes})
	return (*all)[len(*all)-1]
}

func withOnce(list []string, text string) []string {
	if text == "" || slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

func (all advice) texts() (out []string) {
	for _, a := range all {
		paths := strings.Join(a.paths, " and ")
		if a.body == nil {
			out = append(out, paths+" "+a.notes[0])
			continue
		}
		has := "has a document of its own"
		if len(a.paths) > 1 {
			has = "have a document of their own"
		}
		patch, notes := patchText(a.kind, a.body), a.notes
		if strings.Contains(patch, hiddenValue) {
			notes = append(notes, "replace each placeholder with the value that your patch has there")
		}
		out = append(out, strings.Join(append([]string{fmt.Sprintf("%s %s in Ichor's configs: %s", paths, has, remedy.WritePatch(patch))}, notes...), "; "))
	}
	return out
}

// patchText is a document on one line.
func patchText(kind string, body *yaml.Node) string {
	head := merged(below("apiVersion", plain("v1alpha1")), below("kind", plain(kind)))
	return flow(merged(head, body), false)
}

// hiddenValue takes the place of what may be a secret, since problems are posted where many read them. A patch that still has it is refused.
const hiddenValue = `"${VALUE}"`

var (
	secretKey   = regexp.MustCompile(`(?i)secret|token|passw|passphrase|credential|private|key$|^env$|^args$|header`)
	secretValue = regexp.MustCompile(`://[^/\s]*@|[?&][^=\s]*=|\n|(?i:secret|token|passw\w*)=`)
	// needsNoQuotes is a plain value that stays the same within braces.
	needsNoQuotes = regexp.MustCompile(`^(?:<<|[\w$./+-][\w./=+-]*)$`)
)

// flow writes a value as its author has, in YAML's style with braces. hide is for the texts below a key that is named like a secret.
func flow(n *yaml.Node, hide bool) string {
	var parts []string
	switch n.Kind {
	case yaml.AliasNode:
		return flow(n.Alias, hide)
	case yaml.SequenceNode:
		for _, item := range n.Content {
			parts = append(parts, flow(item, hide))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case yaml.MappingNode:
		for key, value := range pairs(n) {
			parts = append(parts, flow(plain(key), false)+": "+flow(value, key != "$patch" && (hide || secretKey.MatchString(key))))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	switch {
	case n.Tag == "!!null", n.Tag == "!!bool":
		return cmp.Or(n.Value, "null")
	case hide, secretValue.MatchString(n.Value):
		return hiddenValue
	case n.Style == 0 && needsNoQuotes.MatchString(n.Value):
		return n.Value
	}
	return strconv.Quote(n.Value)
}
