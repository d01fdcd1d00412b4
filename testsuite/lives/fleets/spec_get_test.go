package fleets

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The file is lost with the machine, and the next one has another address.
func TestRecordedSpecReplacesALostFile(t *testing.T) {
	for _, c := range []lives.InitCloud{lives.InitCloudscale, lives.InitAWS, lives.InitPool} {
		t.Run(c.Name, func(t *testing.T) {
			lives.FromInit(t, c, "", func(s *lives.Initial) {
				s.Set(`talos.patches: [{inline: "machine: {sysctls: {vm.max_map_count: '262145'}}"}]
nodeGroups[].labels: {example.com/empty: "", example.com/flag: "yes"}
addons: [{name: shop, namespace: shop, chart: {file: ` + lives.ChartFile + `}, values: [{inline: "edition: e1"}]}]`)
				s.Exits(0, lives.ApplyInitial)
				before, digest := s.Of(""), s.Record().SpecDigest
				s.Must(os.Remove(lives.ChartFile))
				s.Must(os.WriteFile("demo.yaml", []byte(s.Exits(0, "spec get demo")), 0o600))
				if s.Exits(0, lives.ApplyInitial); s.Record().SpecDigest != digest {
					t.Fatal("it is another spec")
				}
				if c == lives.InitPool {
					return // no load balancer leads in
				}

				s.LoseTemporal()
				s.World.MoveWorker(lives.NewOffice)
				s.Exits(0, "recover demo --take-over --yes")
				time.Sleep(lives.Healing)
				s.Set(lives.NewAdmins)
				s.Exits(0, lives.ApplyInitial)
				s.WantOnlyNewOffice()
				s.WantManaged()
				if !slices.EqualFunc(before, s.Of(""), func(a, b world.Machine) bool { return a.ID == b.ID && a.Boots == b.Boots }) {
					t.Error("a machine was rebooted or replaced")
				}
			})
		})
	}
}
