package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// section is a part of the page that is measured by itself.
type section struct {
	name    string
	measure func(context.Context, settings) (string, error)
}

// sections are in the order of the page.
var sections = []section{
	{"provisioning", clusters(onCloudscale)},
	{"aws", clusters(onAWS)},
	{peersName, peers},
	{"provider", provider},
	{"loop", loop},
	{"scale-up", scaleUp},
	{"idle", idle},
	{"size", sizes},
	{"upgrade", upgrades},
	{"backup", backups},
}

// names are those of the sections. The functions in sections use them, so they are written down again.
func names() []string {
	return []string{"provisioning", "aws", peersName, "provider", "loop", "scale-up", "idle", "size", "upgrade", "backup"}
}

// peersName is the section that needs OpenTofu.
const peersName = "peers"

// usual are the sections that are measured if none is named.
func usual() []string {
	return slices.DeleteFunc(names(), func(name string) bool { return name == peersName })
}

const head = `# Benchmarks

<!-- Written by ` + "`make bench`" + `; do not edit. -->

` + "`make bench`" + ` measures Ichor's commands with a real Temporal server and real Kubernetes API servers.
The clouds and their machines are simulated by [devcloud](../../testsuite/devcloud/README.md). Everything
runs on one machine and shares its processors. The command above each table repeats its measurement.

The critical path is the time that a cluster would need if nothing waited without need. Each part counts as long as
the cloud, Talos or Kubernetes took for it in the same run, and begins as soon as it can:

- A machine needs the image, its subnet and the address of the endpoint. The clouds tell that address when they accept
  the load balancer, before it runs.
- All machines are created at the same time. The kubelets of workers repeat until the API answers.
- etcd starts on the first control plane that boots. The others join one after another.
- The endpoint needs an API server, the load balancer and one member. A node needs the endpoint and the cloud's
  controller.
- Machines and load balancer are deleted at the same time. AWS refuses to delete their network before they are gone.

Temporal actions are what Temporal Cloud [bills](https://docs.temporal.io/cloud/actions), counted in the
histories of all workflows. They do not include the queries of ` + "`ichor watch`" + ` and of the autoscaler's
provider. API calls are those of Ichor to the cloud.
`

func opening(name string) string { return "<!-- begin " + name + " -->\n" }

func closing(name string) string { return "<!-- end " + name + " -->\n" }

// find returns the text of a section of a page.
func find(page, name string) (string, bool) {
	_, rest, begins := strings.Cut(page, opening(name))
	text, _, ends := strings.Cut(rest, closing(name))
	return text, begins && ends
}

// replace returns the page with another text for one section. Sections that were never measured are left out.
func replace(page, name, text string) string {
	var b strings.Builder
	b.WriteString(head)
	for _, n := range names() {
		old, ok := find(page, n)
		if n == name {
			old, ok = text, true
		}
		if ok {
			b.WriteString("\n" + opening(n) + old + closing(n))
		}
	}
	return b.String()
}

// introduction is the beginning of a section: its title, the command that measures it, the machine, and
// and further notes.
func introduction(title, args, host, notes string) string {
	return fmt.Sprintf("## %s\n\n```sh\ngo run ./testsuite/bench %s -out docs/reference/benchmarks.md\n```\n\nMeasured on %s.\n%s\n\n", title, args, host,
		notes)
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
