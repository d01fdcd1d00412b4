package activities_test

import (
	"encoding"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/watch"
)

// TestReleasedMessages has every activity read and return each field that it had in the
// released commit f8892d5: histories of running workflows hold its results, and those
// workflows go on calling with its inputs.
func TestReleasedMessages(t *testing.T) {
	data, err := os.ReadFile(filepath.Join("testdata", "released.txt"))
	if err != nil {
		t.Fatal(err)
	}
	byName := map[string]reflect.Method{}
	for _, s := range []any{
		&activities.Records{}, &cloudact.Cloud{}, &watch.Watch{}, &talosact.Talos{}, &etcdact.Etcd{}, &kubeact.Kube{}, &manifestact.Manifests{},
		&versionact.Versions{}, &temporalact.Groups{}, &temporalact.Locks{},
		&preflight.Preflight{}, &sweep.Sweeps{}, &backup.Backups{}, &backup.Snapshots{}, &backup.Restores{},
	} {
		for m := range reflect.TypeOf(s).Methods() {
			byName[m.Name] = m
		}
	}
	then := messages{t: t, fields: map[string][][2]string{}, seen: map[string]reflect.Type{}}
	var calls [][]string
	for line := range strings.Lines(string(data)) {
		switch w := strings.SplitN(strings.TrimSpace(line), " ", 4); {
		case w[0] == "activity":
			calls = append(calls, strings.Fields(line))
		case w[0] != "#":
			then.fields[w[0]] = append(then.fields[w[0]], [2]string{w[1], strings.Join(w[2:], " ")})
		}
	}
	for _, c := range calls {
		m, ok := byName[c[1]]
		if !ok {
			t.Errorf("there is no activity %s", c[1])
			continue
		}
		then.check(c[1]+" gets", c[2], m.Type.In(2))
		if result := strings.Join(c[3:], " "); result != "nothing" {
			then.check(c[1]+" returns", result, m.Type.Out(0))
		}
	}
}

// messages are the types of f8892d5 by name, with the JSON name and the type of each field.
type messages struct {
	t      *testing.T
	fields map[string][][2]string
	seen   map[string]reflect.Type
}

// check compares a type of f8892d5 with the current one.
func (m *messages) check(path, then string, now reflect.Type) {
	for now.Kind() == reflect.Pointer {
		now = now.Elem()
	}
	switch kind := jsonKind(now); {
	case strings.HasPrefix(then, kind+" "): // of a list or a map
		m.check(path, then[len(kind)+1:], now.Elem())
		return
	case m.fields[then] == nil && then == kind:
		return
	case m.fields[then] == nil || kind != "object":
		m.t.Errorf("%s: it was %s and is %s", path, then, now)
		return
	}
	if m.seen[then] == now {
		return
	}
	m.seen[then] = now
	fields := reflect.VisibleFields(now)
	for _, f := range m.fields[then] {
		i := slices.IndexFunc(fields, func(n reflect.StructField) bool {
			tag, _, _ := strings.Cut(n.Tag.Get("json"), ",")
			return tag == f[0] || tag == "" && n.Name == f[0]
		})
		if i < 0 {
			m.t.Errorf("%s: %s has no field %s", path, now, f[0])
			continue
		}
		m.check(path+" "+f[0], f[1], fields[i].Type)
	}
}

// jsonKind is the form that a type has in JSON.
func jsonKind(t reflect.Type) string {
	if t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		if zero, _ := json.Marshal(reflect.Zero(t).Interface()); strings.HasPrefix(string(zero), "{") { // after an error it is empty
			return "object"
		}
		return "text"
	}
	switch t.Kind() {
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "text"
		}
		return "list"
	case reflect.Map:
		return "map"
	case reflect.Struct:
		return "object"
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "bool"
	case reflect.Float64:
		return "number"
	default:
		return "int"
	}
}
