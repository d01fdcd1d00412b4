// Package faults has the fault matrix. Each fault of the package world strikes on each provider: at rest, during a node's turn in each
// operation that goes from node to node, and during both kinds of soak. Its row says which condition the cluster then has, which the
// console's first page must show, and which operations stop. The events of the world tell whether one has.
//
// A few cells run by default, and all with FAULTS=all. FAULTS=1 has each fault on each occasion once, on changing providers; the rounds 2 to 4
// have the other providers.
package faults

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestMain(m *testing.M) { lives.Main(m) }

// sample are the cells of make test.
var sample = []string{
	"worker hangs/canary/cloudscale", "worker hangs/replacement/machines", "worker loses its data disk/talos/machines", "cloud is away/rest/aws",
	"leases are refused/wave/openstack", "worker is deleted/reboot/openstack", "Git is away/rest/aws",
	"worker is stopped/reboot/aws", "worker loses its data disk/replacement/machines", "resets are ignored/replacement/machines",
	"gate fails/canary/cloudscale", "API server commits nothing/canary/openstack", "watches are behind/config/machines",
}

func TestMatrix(t *testing.T) {
	rounds := strings.Replace(os.Getenv("FAULTS"), "all", "1234", 1)
	if strings.Trim(rounds, "1234") != "" {
		t.Fatalf("FAULTS is %q, and neither all nor rounds such as 14", rounds)
	}
	missing := slices.Clone(sample)
	for i, r := range rows() {
		for j, o := range occasions() {
			for k, p := range r.providers() {
				name := r.name + "/" + o.name + "/" + p.name
				if r.never&o.is != 0 {
					continue
				}
				missing = slices.DeleteFunc(missing, func(s string) bool { return s == name })
				if round := 1 + (i+j+k)%len(r.providers()); strings.Contains(rounds, strconv.Itoa(round)) || rounds == "" && slices.Contains(sample, name) {
					t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { newCell(t, r, o, p).run() }) })
				}
			}
		}
	}
	if len(missing) > 0 {
		t.Errorf("the sample names cells that the matrix lacks: %q", missing)
	}
}
