package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// section is a part of the report that is measured by itself.
type section struct {
	name    string
	measure func(context.Context, settings) (string, error)
}

// sections are in the order of the report.
var sections = []section{
	{"provisioning", clusters(onCloudscale)},
	{"aws", clusters(onAWS)},
	{"machines", ownMachines},
	{peersName, peers},
	{openStackName, peersOnOpenStack},
	{"provider", provider},
	{"scale-up", scaleUp},
	{"idle", idle},
	{"quiet", quiet},
	{"fleet", gitFleets},
	{"size", sizes},
	{"upgrade", upgrades},
	{"upgrade-size", upgradesAtSize},
	{"backup", backups},
	{"datastore", datastores},
}

// names are those of the sections. The functions in sections use them, so they are written down again.
func names() []string {
	return []string{
		"provisioning", "aws", "machines", peersName, openStackName, "provider", "scale-up", "idle", "quiet", "fleet", "size", "upgrade",
		"upgrade-size", "backup", "datastore",
	}
}

// The sections that need OpenTofu.
const (
	peersName     = "peers"
	openStackName = "openstack"
)

// usual are the sections that are measured if none is named.
func usual() []string {
	return slices.DeleteFunc(names(), func(name string) bool { return name == peersName || name == openStackName })
}

// introduction is the beginning of a section: its title, the command that measures it, the machine, and
// further notes.
func introduction(title, args, host, notes string) string {
	return fmt.Sprintf("## %s\n\n```sh\ngo run ./testsuite/bench %s\n```\n\n%s\n%s\n\n", title, args, host, notes)
}

// table writes a row for each name, with a cell for each column.
type table[T any] struct {
	text    strings.Builder
	columns []T
}

func newTable[T any](columns []T, title func(T) string) *table[T] {
	t := &table[T]{columns: columns}
	t.row("What", title)
	t.text.WriteString("|---|" + strings.Repeat("---|", len(columns)) + "\n")
	return t
}

func (t *table[T]) row(name string, cell func(T) string) {
	t.text.WriteString("| " + name + " |")
	for _, c := range t.columns {
		t.text.WriteString(" " + cell(c) + " |")
	}
	t.text.WriteString("\n")
}

// String ends the table.
func (t *table[T]) String() string { return t.text.String() + "\n" }
