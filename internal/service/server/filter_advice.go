package server

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/remote"
)

// fitted returns a copy of a value whose advice says whom to ask for the commands that the person cannot run.
func fitted[A any](f filter, value A) A {
	if !f.served {
		return value
	}
	return rewritten(value, func(field, s string) string {
		if field == "Do" {
			return f.fit(s)
		}
		return s
	})
}

// fit adds to a message whom to ask. Workers write advice for everybody, and histories keep it, so only its reader can be considered.
func (f filter) fit(text string) string {
	return strings.Join(append([]string{text}, f.whomToAsk(remedy.Remedy(text))...), "; ")
}

func (f filter) whomToAsk(advice remedy.Remedy) (notes []string) {
	if !f.served {
		return nil
	}
	for _, words := range advice.Commands() {
		if note := f.lacks(words); note != "" && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return notes
}

// flagNeeds has the flags with which a command needs another action.
var flagNeeds = map[[2]string]access.Action{
	{"scale", "--force"}: access.DeleteNodes, {"scale", "--delete"}: access.DeleteNodes, {"status", "--drift"}: access.PlanConfigs,
	{"approve", "--commit"}: access.ApproveDeletion,
}

// lacks says whom to ask for a command; empty if the person may run it.
func (f filter) lacks(words []string) string {
	name, c := commandOf(words)
	direct := func(flag string) bool {
		return slices.Contains(words, "--"+flag) || flag == "file" && slices.Contains(words, "-f")
	}
	switch {
	case slices.Contains(words, "--direct"), slices.Contains(remote.OwnCommands, strings.TrimPrefix(name, "ichor ")):
		return ""
	case c == nil || slices.ContainsFunc(c.Direct, direct):
		return "for " + name + ", ask someone with direct access to Temporal and the store"
	}
	needs, args := c.Needs, words[1+strings.Count(name, " "):]
	for _, arg := range args {
		needs = cmp.Or(flagNeeds[[2]string{strings.TrimPrefix(name, "ichor "), arg}], needs)
	}
	if needs == "" || needs == access.View || f.rights.MayOnAll(needs) {
		return ""
	}
	ask := "for " + name + ", ask someone with the role " + string(needs.Needs())
	lacked := func(one string) bool { return !f.rights.May(needs, f.d.cluster(one)) }
	if words[1] == "source" || words[1] == "fleet" {
		if len(args) == 0 {
			return ""
		}
		if source := f.d.sources[args[0]]; !slices.ContainsFunc(args[1:], func(arg string) bool { return slices.Contains(source.affects, arg) }) {
			return onlyIf(slices.ContainsFunc(source.affects, lacked), ask+" on all its clusters")
		}
		args = args[1:]
	}
	if i := slices.IndexFunc(args, func(arg string) bool { _, known := f.d.clusters[clusterIn(arg)]; return known }); i >= 0 {
		return onlyIf(lacked(clusterIn(args[i])), ask+" on cluster "+clusterIn(args[i]))
	}
	return onlyIf(needs == access.Talosconfig && !f.rights.Administers(), ask)
}

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func clusterIn(argument string) string {
	name, _, _ := strings.Cut(argument, "/")
	return name
}

// commandOf returns the name of a command with its program, and nil for one that no server runs.
func commandOf(words []string) (string, *remote.Served) {
	switch words[0] {
	case "talosctl":
		return words[0], &remote.Served{Needs: access.Talosconfig}
	case "temporal":
		return words[0], nil
	}
	name := words[1]
	if len(words) > 2 && slices.Contains([]string{"addons", "fleet", "machines", "source", "spec", "store", "token"}, name) {
		name += " " + words[2]
	}
	if c, served := remote.Commands[name]; served {
		return "ichor " + name, &c
	}
	return "ichor " + name, nil
}
