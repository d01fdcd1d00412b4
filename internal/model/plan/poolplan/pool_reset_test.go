package poolplan

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestResetCheck(t *testing.T) {
	const address = "10.0.0.11"
	type change = func(*Reset)
	has := func(v live.Volume) change {
		return func(r *Reset) { r.Hardware.Volumes = append(r.Hardware.Volumes, v) }
	}
	allows := func(c cluster.ResetConsent) change { return func(r *Reset) { r.Claim.Use.Consent = c } }
	locked := has(live.Volume{ID: "u-a", Partition: true, Locked: true, Open: true})
	swap := has(live.Volume{ID: "s-a", Partition: true, Swap: true, Locked: true, Open: true})
	directory, mayLose := has(live.Volume{ID: "u-b", Directory: true}), allows(cluster.ResetConsent{Lose: []string{"u-a"}})
	static := func(r *Reset) { r.Hardware.Static = []netip.Addr{netip.MustParseAddr(address)} }
	imported, deletion := func(r *Reset) { r.Imported = true }, func(r *Reset) { r.Deletion = true }
	secure, retire := func(r *Reset) { r.Hardware.SecureBoot = true }, allows(cluster.ResetConsent{Retire: true})
	for name, tt := range map[string]struct {
		changes []change
		refusal string
		wipe    []string
	}{
		"a volume that stays":       {changes: []change{has(live.Volume{ID: "u-a", Partition: true, Open: true})}},
		"locked":                    {changes: []change{locked, deletion, retire}, refusal: "node1 --lose u-a"},
		"with consent":              {changes: []change{locked, mayLose}, wipe: []string{"u-a"}},
		"consent for one of two":    {changes: []change{locked, directory, mayLose}, refusal: "node1 --lose u-b"},
		"locked and not open":       {changes: []change{has(live.Volume{ID: "u-a", Partition: true, Locked: true}), mayLose}},
		"a whole disk":              {changes: []change{has(live.Volume{ID: "u-a", Locked: true, Open: true}), mayLose}},
		"swap":                      {changes: []change{swap}, wipe: []string{"s-a"}},
		"never a node":              {changes: []change{locked, secure, func(r *Reset) { r.Claim.Use.Private = "" }}, wipe: []string{"u-a"}},
		"only a backup says so":     {changes: []change{locked, func(r *Reset) { r.Claim.Use.Private, r.Claim.Use.Copied = "", true }}, refusal: "u-a"},
		"Secure Boot":               {changes: []change{secure}, refusal: "--retire"},
		"a cloud's platform":        {changes: []change{func(r *Reset) { r.Hardware.Platform = "aws" }}, refusal: "aws"},
		"no entry":                  {changes: []change{func(r *Reset) { r.Entry = cluster.PoolMachine{} }}, refusal: "does not list"},
		"retired":                   {changes: []change{secure, static, imported, retire}},
		"deleted":                   {changes: []change{secure, static, imported, deletion}},
		"static, imported":          {changes: []change{static, imported}, refusal: "--same-address"},
		"static, installed there":   {changes: []change{static}},
		"static, reserved":          {changes: []change{static, imported, allows(cluster.ResetConsent{SameAddress: true})}},
		"static, and another lease": {changes: []change{static, imported, func(r *Reset) { r.Entry.Address = "10.0.0.99" }}},
	} {
		r := Reset{Candidate: Candidate{
			Entry: cluster.PoolMachine{Name: "node1", Address: address}, Address: address,
			Claim:    cluster.Claim{Name: "node1", Use: cluster.MachineUse{Private: address}},
			Hardware: live.Hardware{Arch: cluster.DefaultArch, Platform: MetalPlatform, Disks: []live.Disk{{Serial: "A", System: true}}},
		}}
		for _, c := range tt.changes {
			c(&r)
		}
		if got := r.Check(); (got.Refusal == "") != (tt.refusal == "") || !strings.Contains(got.Refusal, tt.refusal) || !slices.Equal(got.Wipe, tt.wipe) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
