package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
)

// Schema is the version of the stored form of records, Git sources and their status. A release that adds or changes a field of these raises
// it, since older programs would drop what they do not know. Releases up to 0.8.0 wrote records with 1 to 4, and sources without one.
const Schema = 5

// ErrNewerSchema says that a later release has written an object.
var ErrNewerSchema = errors.New("a newer Ichor has written it")

// Format is a kind of stored object that has a Schema.
type Format int

// Formats.
const (
	RecordFormat Format = iota
	SourceFormat
	SourceStatusFormat
)

// migrations are pure functions, in the order in which they apply to objects of a lower schema. Stores and backups of every release need
// them, so a released one never changes.
var migrations = []struct {
	schema int
	of     Format
	apply  func(object map[string]any)
}{
	{5, RecordFormat, typePendingWork},
	{5, RecordFormat, gatherFormer},
	{5, SourceFormat, unwrapSource},
	{5, SourceStatusFormat, markCanaryTryingFix},
	{5, SourceStatusFormat, noteChangedCommit},
	{5, SourceStatusFormat, renameReapply},
}

// current is how the objects of this release begin. It spares Decode a pass over them.
var current = fmt.Appendf(nil, `{"schema":%d,`, Schema)

// Decode reads an object of any release into the present type. Errors: ErrNewerSchema; those of package json, which may quote content.
func (f Format) Decode(body []byte, into any) error {
	if bytes.HasPrefix(body, current) {
		return json.Unmarshal(body, into)
	}
	var has struct{ Schema int }
	switch err := json.Unmarshal(body, &has); {
	case err != nil:
		return err
	case has.Schema > Schema:
		return fmt.Errorf("%w, with schema %d, and this one knows %d", ErrNewerSchema, has.Schema, Schema)
	case has.Schema == Schema:
		return json.Unmarshal(body, into)
	}
	var object map[string]any
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if err := d.Decode(&object); err != nil {
		return err
	}
	for _, m := range migrations {
		if m.of == f && m.schema > has.Schema {
			m.apply(object)
		}
	}
	body, err := json.Marshal(object)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// plainRecord is a Record without its methods.
type plainRecord Record

// MarshalJSON adds the Schema.
func (r Record) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Schema int `json:"schema"`
		plainRecord
	}{Schema, plainRecord(r)})
}

// UnmarshalJSON migrates a record, wherever it comes from: the store, a backup, or the history of a workflow.
func (r *Record) UnmarshalJSON(body []byte) error {
	return RecordFormat.Decode(body, (*plainRecord)(r))
}

// UnmarshalJSON also reads the texts that activities have as their input if a workflow of 0.8.0 has scheduled them.
func (w *Work) UnmarshalJSON(body []byte) error {
	type plain Work
	if text := ""; json.Unmarshal(body, &text) == nil {
		*w = workOfText(text)
		return nil
	}
	return json.Unmarshal(body, (*plain)(w))
}

// workOfText reads "KIND", "KIND/NAME" and either of them after "replace/GROUP/". An unknown kind stays pending, and is listed like others.
func workOfText(text string) (w Work) {
	if parts := strings.SplitN(text, "/", 3); len(parts) == 3 && parts[0] == "replace" && parts[1] != "" {
		w.Group, text = parts[1], parts[2]
	}
	kind, name, _ := strings.Cut(text, "/")
	w.Kind, w.Name = WorkKind(kind), name
	return w
}

// move gives a field another name, in the same object or another one.
func move(from map[string]any, name string, to map[string]any, newName string) {
	if v, has := from[name]; has {
		delete(from, name)
		to[newName] = v
	}
}

// objectsIn returns the objects of a list.
func objectsIn(list any) (out []map[string]any) {
	all, _ := list.([]any)
	for _, v := range all {
		if object, is := v.(map[string]any); is {
			out = append(out, object)
		}
	}
	return out
}

// typePendingWork turns the texts of "due" into Work.
func typePendingWork(rec map[string]any) {
	due, _ := rec["due"].([]any)
	for i, v := range due {
		if text, is := v.(string); is {
			due[i] = workOfText(text)
		}
	}
	move(rec, "due", rec, "pending")
}

// gatherFormer puts the fields "former…" into one object, and names former addons without a prefix.
func gatherFormer(rec map[string]any) {
	for _, addon := range objectsIn(rec["formerAddons"]) {
		if name, is := addon["name"].(string); is {
			addon["name"] = strings.TrimPrefix(name, "addon/")
		}
	}
	former := map[string]any{}
	move(rec, "former", former, "images")
	for _, name := range []string{"Admins", "Manifests", "Addons", "Backups", "Drains", "Keys", "Volumes"} {
		move(rec, "former"+name, former, strings.ToLower(name))
	}
	if len(former) > 0 {
		rec["retired"] = former
	}
}

// unwrapSource removes the wrapper that hid a source with waves from releases without them.
func unwrapSource(source map[string]any) {
	if inner, is := source["withWaves"].(map[string]any); is {
		clear(source)
		maps.Copy(source, inner)
	}
}

// markCanaryTryingFix marks the cluster that tries a fix during a halt. Release 0.7.0 noted that only in the halt.
func markCanaryTryingFix(status map[string]any) {
	fleet, _ := status["fleet"].(map[string]any)
	halt, _ := fleet["halt"].(map[string]any)
	canary, _ := fleet["canary"].(string)
	for _, c := range objectsIn(status["clusters"]) {
		if turn, is := c["turn"].(map[string]any); is && halt["mending"] == true && c["name"] == canary {
			turn["mends"] = true
		}
	}
}

// noteChangedCommit gives each cluster the commit for its status, which 0.4.0 did not note. A broken or missing file gets the last one that was read.
func noteChangedCommit(status map[string]any) {
	last, _ := status["commit"].(map[string]any)
	for _, c := range objectsIn(status["clusters"]) {
		switch {
		case c["changed"] != nil:
		case c["state"] == "invalid", c["state"] == "missing":
			c["changed"] = last["id"]
		default:
			c["changed"] = c["commit"]
		}
	}
}

// renameReapply replaces a removed flag in the advice about drift, also in what the webhook has got, so that it is not told again.
func renameReapply(status map[string]any) {
	rename := strings.NewReplacer("-f FILE --restore", "-f FILE --reapply").Replace
	for _, c := range objectsIn(status["clusters"]) {
		drift, _ := c["drift"].(map[string]any)
		found, _ := drift["found"].([]any)
		for i, text := range found {
			found[i] = rename(fmt.Sprint(text))
		}
		if text, is := drift["reported"].(string); is {
			drift["reported"] = rename(text)
		}
	}
}
