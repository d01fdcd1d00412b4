package lives

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The file is lost with the machine, and the next one has another address.
func TestRecordedSpecReplacesALostFile(t *testing.T) {
	for _, c := range []initCloud{initCloudscale, initAWS, initPool} {
		t.Run(c.name, func(t *testing.T) {
			fromInit(t, c, "", func(s *initial) {
				s.set(`talos.patches: [{inline: "machine: {sysctls: {vm.max_map_count: '262145'}}"}]
nodeGroups[].labels: {example.com/empty: "", example.com/flag: "yes"}
addons: [{name: shop, namespace: shop, chart: {file: ` + chartFile + `}, values: [{inline: "edition: e1"}]}]`)
				s.exits(0, applyInitial)
				before, digest := s.of(""), s.record().SpecDigest
				s.must(os.Remove(chartFile))
				s.must(os.WriteFile("demo.yaml", []byte(s.exits(0, "spec get demo")), 0o600))
				if s.exits(0, applyInitial); s.record().SpecDigest != digest {
					t.Fatal("it is another spec")
				}
				if c == initPool {
					return // no load balancer leads in
				}

				s.loseTemporal()
				s.world.MoveWorker(newOffice)
				s.exits(0, "recover demo --take-over --yes")
				time.Sleep(healing)
				s.set(newAdmins)
				s.exits(0, applyInitial)
				s.wantOnlyNewOffice()
				s.wantManaged()
				if !slices.EqualFunc(before, s.of(""), func(a, b world.Machine) bool { return a.ID == b.ID && a.Boots == b.Boots }) {
					t.Error("a machine was rebooted or replaced")
				}
			})
		})
	}
}
