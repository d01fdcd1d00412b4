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

const head = `# Benchmarks

<!-- Written by ` + "`make bench`" + `; do not edit. -->

` + "`make bench`" + ` measures Ichor's commands with a real Temporal server and real Kubernetes API servers.
The clouds and their machines are simulated by [devcloud](../../testsuite/devcloud/README.md). Everything shares one host.
Unless a section says otherwise, that host has ` + usualHost + `.

The critical path is how long an operation would take if every step started as soon as its dependencies were ready.
Each step lasts as long as the cloud, Talos or Kubernetes took in that run. The dependencies are:

- A machine needs the image, its subnet and the endpoint's address. The clouds return that address before
  the load balancer is running.
- All machines are created at the same time. Kubelets on worker nodes retry until the API answers.
- etcd starts on the first control plane that boots. The other control planes join one by one.
- The endpoint needs an API server, the load balancer and one backend. A node needs the endpoint and the cloud
  controller manager.
- The machines and the load balancer are deleted at the same time. On AWS, the network must be deleted after them.

Temporal actions are what Temporal Cloud [bills](https://docs.temporal.io/cloud/actions). They are counted from workflow histories,
so the counts exclude queries by ` + "`ichor watch`" + ` and ` + "`ichor-grpcprovider`" + `. API calls are Ichor's calls to the cloud.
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
// further notes.
func introduction(title, args, host, notes string) string {
	return fmt.Sprintf("## %s\n\n```sh\ngo run ./testsuite/bench %s -out docs/reference/benchmarks.md\n```\n\n%s\n%s\n\n", title, args, host, notes)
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
