package starter

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func ichorOn(t *testing.T, r clitest.Rack, code int, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, errOut strings.Builder
	if got := (Systems{Hardware: r.Read}).Run(t.Context(), args, strings.NewReader(""), &out, &errOut); got != code {
		t.Errorf("ichor %s: exit code %d, want %d\n%s%s", strings.Join(args, " "), got, code, &out, &errOut)
	}
	return out.String(), errOut.String()
}

func TestInspectPrintsAPool(t *testing.T) {
	r := clitest.NewRack(6)
	r.AddDisk("192.168.1.11", "xfs")
	r["192.168.1.13"].Disks[0].Contents = []string{"gpt"}
	r["192.168.1.13"].UUID, r["192.168.1.13"].Serial, r["192.168.1.13"].Arch = strings.ToUpper(r["192.168.1.12"].UUID), "SN12", "arm64"
	r["192.168.1.13"].Links[1].MAC = "06:00:00:00:00:12"
	r["192.168.1.14"].Maintenance = false
	r["192.168.1.15"].Links = nil
	r["192.168.1.16"].Links = r["192.168.1.11"].Links
	out, stderr := ichorOn(t, r, report.ExitUnavailable, "machines", "inspect", "192.168.1.9", "192.168.1.11,192.168.1.12", "192.168.1.11", "192.168.1.13",
		"192.168.1.14", "192.168.1.15", "192.168.1.16")
	want := []cluster.PoolMachine{
		{
			Name: "node-000011", Address: "192.168.1.11", MAC: "02:00:00:00:00:11", Flavor: "4cpu-8gb", Arch: "amd64", CPUs: 4, MemoryMiB: 7900,
			UUID: r["192.168.1.11"].UUID, Serial: "SN11",
		},
		{Name: "node-000012", Address: "192.168.1.12", MAC: "02:00:00:00:00:12", Flavor: "4cpu-8gb", Arch: "amd64", CPUs: 4, MemoryMiB: 7900, Disk: "serial:A"},
		{Name: "node-060000000012", Address: "192.168.1.13", MAC: "06:00:00:00:00:12", Flavor: "4cpu-8gb-arm64", Arch: "arm64", CPUs: 4, MemoryMiB: 7900},
	}
	if diff := cmp.Diff(want, clitest.EntriesIn(t, out)); diff != "" {
		t.Error(diff)
	}
	opstest.WantText(t, out, "# Talos v1.13.5, fingerprint "+clitest.FingerprintOf("192.168.1.11"), `# disk "serial:B 2" (/dev/sdb, 500 GB, with xfs)`,
		"# Not usable yet: Talos could be installed on", "is not blank")
	opstest.WantText(t, stderr, "4 of 7 machines", "192.168.1.9: read 192.168.1.9: no answer\n", "192.168.1.14: it has a machine config",
		"192.168.1.15: it reports no permanent MAC", "192.168.1.16: it has the MAC address 02:00:00:00:00:11, as 192.168.1.11 has")

	out, _ = ichorOn(t, r, report.ExitOK, "machines", "inspect", "192.168.1.11", "-o", "json")
	var found []machinecmd.Inspected
	if err := json.Unmarshal([]byte(out), &found); err != nil || len(found) != 1 || found[0].Address != "192.168.1.11" || len(found[0].Hardware.Disks) != 3 {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestInspectTakesOnlySingleAddresses(t *testing.T) {
	for word, want := range map[string]string{
		"192.168.1.0/24": "never scans", "192.168.1.11-13": "never scans", "192.168.1.*": "never scans", "fd00::/64": "never scans",
		"node-1": "not the IP address", "0.0.0.0": "not the IP address", "224.0.0.1": "not the IP address", ",": "at least one",
	} {
		out, stderr := ichorOn(t, clitest.NewRack(1), report.ExitUsage, "machines", "inspect", word)
		if opstest.WantText(t, stderr, want); out != "" {
			t.Errorf("%s: %s", word, out)
		}
	}
}
