package decode

import (
	"maps"
	"reflect"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// safeguards are the fields that must not be left without a value, as they are when a variable was not set: their defaults protect less
// than what was meant. A null is written on purpose, and counts as absent.
var safeguards = map[reflect.Type][]string{
	reflect.TypeFor[cluster.PrometheusGate]():  {"min", "max"},
	reflect.TypeFor[cluster.UpgradeStrategy](): {"approve", "canary", "soak", "stable"},
	reflect.TypeFor[cluster.GroupStrategy]():   {"deleteEmptyDir"},
	reflect.TypeFor[cluster.Window]():          {"days", "timeZone"},
	reflect.TypeFor[cluster.Backup]():          {"every", "afterDelete"},
	reflect.TypeFor[cluster.BackupKeep]():      {"hourly", "daily", "weekly"},
	reflect.TypeFor[cluster.Network]():         {"privateNodes"},
	reflect.TypeFor[cluster.LoadBalancer]():    {"private"},
}

// addedByTools are the fields that tools of Kubernetes write although they are empty.
var addedByTools = map[string][]string{
	"": {"status"},
	"metadata": {
		"annotations", "creationTimestamp", "deletionGracePeriodSeconds", "deletionTimestamp", "finalizers", "generateName", "generation",
		"managedFields", "namespace", "ownerReferences", "resourceVersion", "selfLink", "uid",
	},
}

// onlyName matches a key that has no value in it, as "daily:14" and "99" have after a tool has converted the file.
var onlyName = regexp.MustCompile(`^[A-Za-z_$][-_A-Za-z]*$`)

// whyNotIgnored says why an unknown field cannot be ignored although it is empty; nothing if it can. With another indentation it may have a
// meaning, as loadBalancer: {} and a label without a value have.
func (d *decoder) whyNotIgnored(path, key string, v *yaml.Node, beside map[string]field) string {
	isWrittenMap := func(name string) bool {
		_, written := d.lines[input.JoinField(path, name)]
		return written && beside[name].value.Kind() == reflect.Map
	}
	switch {
	case d.stored || slices.Contains(addedByTools[path], key):
		return ""
	case d.isFieldName(key), v.Kind == yaml.ScalarNode && slices.ContainsFunc(slices.Collect(maps.Keys(beside)), isWrittenMap):
		return "unknown field here; check its indentation, or remove it"
	case !onlyName.MatchString(key):
		return "unknown field" + suggestion(key, beside)
	}
	return ""
}

// isFieldName reports whether this kind of file has a field of that name anywhere.
func (d *decoder) isFieldName(name string) bool {
	if d.names == nil && d.kind != nil {
		d.names = map[string]bool{}
		addFieldNames(d.names, d.kind, map[reflect.Type]bool{})
	}
	return d.names[name]
}

func addFieldNames(names map[string]bool, t reflect.Type, seen map[reflect.Type]bool) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || seen[t] {
		return
	}
	seen[t] = true
	for name, f := range fieldsOf(reflect.New(t).Elem()) {
		names[name] = true
		addFieldNames(names, f.value.Type(), seen)
	}
}
