package compare

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// NeedsReboot reports whether a node with a version of Talos needs a reboot to get from one machine config to another. Error:
// Internal when one cannot be read.
func NeedsReboot(from, to secrets.Value, talosVersion string) (bool, error) {
	changes, err := changesBetween(from, to, talosVersion)
	return reboots(changes), err
}

// KeepsAPI reports whether a control plane is known to get from one machine config to another without a restart of the API server,
// etcd or the node. Error: Internal when one cannot be read.
func KeepsAPI(from, to secrets.Value, talosVersion string) (bool, error) {
	changes, err := changesBetween(from, to, talosVersion)
	mayRestart := func(c live.ConfigChange) bool {
		return c.Effect != live.ConfigAtOnce || !pathKeepsAPI(c.Path)
	}
	return err == nil && !slices.ContainsFunc(changes, mayRestart), err
}

func changesBetween(from, to secrets.Value, talosVersion string) ([]live.ConfigChange, error) {
	was, will, err := fieldsOfBoth(from, to)
	if err != nil {
		return nil, err
	}
	return configChanges(was, will, talosVersion), nil
}

// fieldsOfBoth reads two machine configs. Most are equal, and then share one result.
func fieldsOfBoth(from, to secrets.Value) (was, will fields, err error) {
	if was, err = configFields(from); err != nil || bytes.Equal(from.Reveal(), to.Reveal()) {
		return was, was, err
	}
	will, err = configFields(to)
	return was, will, err
}

func reboots(changes []live.ConfigChange) bool {
	return slices.ContainsFunc(changes, func(c live.ConfigChange) bool { return c.Effect == live.ConfigReboot })
}

// configFields reads a machine config, without the fields that say nothing: those that are null, and empty sections.
func configFields(config secrets.Value) (fields, error) {
	whole, shown, err := machineconfig.Texts(config)
	if err != nil {
		return nil, err
	}
	out, err := readConfig(whole.Reveal(), shown)
	for path, v := range out {
		isDocument := documentOf(path) == path
		if v.text == "<nil>" || !isDocument && (v.text == "{}" || v.list && len(v.items) == 0) {
			delete(out, path)
		}
	}
	return out, err
}

// documentOf returns the first part of a path, with its name.
func documentOf(path string) string {
	i := strings.IndexAny(path, ".[")
	switch {
	case i < 0:
		return path
	case path[i] == '[':
		return path[:i+strings.IndexByte(path[i:], ']')+1]
	}
	return path[:i]
}

// within reports whether a path is another one or below it.
func within(path, above string) bool {
	rest, ok := strings.CutPrefix(path, above)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// has reports whether there is a field at a path or below it.
func (f fields) has(above string) bool {
	for path := range f {
		if within(path, above) {
			return true
		}
	}
	return false
}

// configChanges returns the paths in which two configs differ, sorted, with their effects on a version of Talos.
func configChanges(was, will fields, talosVersion string) []live.ConfigChange {
	var out []live.ConfigChange
	wasAlike, willAlike := was.inDocuments(), will.inDocuments()
	for _, path := range keys(was, will) {
		doc := documentOf(path)
		// Of a document that was or becomes empty, the fields say what changes.
		emptied := (was[path].text == "{}" || will[path].text == "{}") && was.has(doc) && will.has(doc)
		if emptied || !differ(was, will, path) {
			continue
		}
		a, b := was.at(path), will.at(path)
		rule := ruleOf(path, talosVersion)
		c := live.ConfigChange{Path: path, Effect: rule.Effect}
		switch {
		case !differ(wasAlike, willAlike, asDocument(path)): // only its form changes, for which Talos v1.13 asks for a reboot
			c.Effect = live.ConfigReboot
		case rule.Existing && (!was.has(doc) || !will.has(doc)), rule.Removable && b == nil:
			c.Effect = live.ConfigAtOnce
		case holds(rule.Unless, was, will, path):
			c.Effect = cmp.Or(rule.Otherwise, live.ConfigAtOnce)
		case rule.Restorable && a == nil:
			c.Effect = live.ConfigReboot
		case rule.KeepOne && (a == nil || b == nil || len(without(a.items, b.items)) == len(a.items)):
			c.Effect = live.ConfigNewMachine
		}
		hidden := a.mayBeSecret() || b.mayBeSecret()
		c.From, c.To = a.inPlan(hidden), b.inPlan(hidden)
		out = append(out, c)
	}
	return out
}

// mayBeSecret also suspects elements of lists such as arguments, since plans are posted where many read them.
func (v *value) mayBeSecret() bool {
	return v != nil && (v.secret || slices.ContainsFunc(v.items, secretName.MatchString))
}

func (v *value) inPlan(hidden bool) string {
	switch {
	case v == nil:
		return ""
	case hidden:
		return "(not shown)"
	}
	return *v.shown()
}
