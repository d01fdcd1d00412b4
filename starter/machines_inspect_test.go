package starter

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/cluster/decode"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// rack has simulated machines by their addresses.
type rack map[string]*cluster.Hardware

func fingerprintOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// newRack returns machines at 192.168.1.11 and the following addresses, each with one blank disk.
func newRack(machines int) rack {
	r := rack{}
	for n := 11; n < 11+machines; n++ {
		address := fmt.Sprint("192.168.1.", n)
		r[address] = &cluster.Hardware{
			Maintenance: true, Fingerprint: fingerprintOf(address), Version: "v1.13.5", Platform: "metal", Arch: "amd64", CPUs: 4, MemoryMiB: 7900,
			UUID: fmt.Sprint("4c4c4544-0042-3510-8052-b4c04f3056", n), Serial: fmt.Sprint("SN", n),
			Links: []cluster.Link{
				{Name: "eth0", MAC: fmt.Sprint("02:00:00:ff:00:", n)},
				{Name: "eth1", MAC: fmt.Sprint("02:00:00:00:00:", n), Addresses: []netip.Prefix{netip.MustParsePrefix(address + "/24")}},
			},
			Disks: []cluster.Disk{{Device: "/dev/sda", Bytes: 64e9, Serial: "A"}, {Device: "/dev/sr0", Bytes: 1e9, BusPath: "/ata2", ReadOnly: true}},
		}
	}
	return r
}

// addDisk gives a machine the disk "serial:B 2".
func (r rack) addDisk(address string, contents ...string) {
	r[address].Disks = append(r[address].Disks, cluster.Disk{Device: "/dev/sdb", Bytes: 500e9, Serial: "B 2", Contents: contents})
}

func (r rack) read(_ context.Context, _ secrets.Value, address string) (cluster.Hardware, error) {
	switch h := r[address]; {
	case h == nil:
		return cluster.Hardware{}, fault.New(fault.Unavailable, "read "+address, "no answer")
	case !h.Maintenance:
		return cluster.Hardware{}, fault.New(fault.Unauthorized, "read "+address, "certificate required")
	default:
		return *h, nil
	}
}

func ichorOn(t *testing.T, r rack, code int, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, errOut strings.Builder
	if got := (Systems{Hardware: r.read}).Run(t.Context(), args, strings.NewReader(""), &out, &errOut); got != code {
		t.Errorf("ichor %s: exit code %d, want %d\n%s%s", strings.Join(args, " "), got, code, &out, &errOut)
	}
	return out.String(), errOut.String()
}

func entriesIn(t rapid.TB, text string) []cluster.PoolMachine {
	t.Helper()
	pool, err := decode.Pool([]byte(text))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return pool.Spec.Machines
}

func TestInspectPrintsAPool(t *testing.T) {
	r := newRack(6)
	r.addDisk("192.168.1.11", "xfs")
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
	if diff := cmp.Diff(want, entriesIn(t, out)); diff != "" {
		t.Error(diff)
	}
	opstest.WantText(t, out, "# Talos v1.13.5, fingerprint "+fingerprintOf("192.168.1.11"), `# disk "serial:B 2" (/dev/sdb, 500 GB, with xfs)`,
		"# Not usable yet: Talos could be installed on", "is not blank")
	opstest.WantText(t, stderr, "4 of 7 machines", "192.168.1.9: read 192.168.1.9: no answer\n", "192.168.1.14: it has a machine config",
		"192.168.1.15: it reports no permanent MAC", "192.168.1.16: it has the MAC address 02:00:00:00:00:11, as 192.168.1.11 has")

	out, _ = ichorOn(t, r, report.ExitOK, "machines", "inspect", "192.168.1.11", "-o", "json")
	var found []inspected
	if err := json.Unmarshal([]byte(out), &found); err != nil || len(found) != 1 || found[0].Address != "192.168.1.11" || len(found[0].Hardware.Disks) != 3 {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestInspectTakesOnlySingleAddresses(t *testing.T) {
	for word, want := range map[string]string{
		"192.168.1.0/24": "never scans", "192.168.1.11-13": "never scans", "192.168.1.*": "never scans", "fd00::/64": "never scans",
		"node-1": "not the IP address", "0.0.0.0": "not the IP address", "224.0.0.1": "not the IP address", ",": "at least one",
	} {
		out, stderr := ichorOn(t, newRack(1), report.ExitUsage, "machines", "inspect", word)
		if opstest.WantText(t, stderr, want); out != "" {
			t.Errorf("%s: %s", word, out)
		}
	}
}

func TestInspectWaitsForAllMachinesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := newRack(2), time.Now()
		found, err := inspectAll(t.Context(), func(ctx context.Context, bundle secrets.Value, address string) (cluster.Hardware, error) {
			if r[address] == nil {
				<-ctx.Done()
			} else if time.Since(began) < 5*time.Second || ctx.Err() != nil {
				return cluster.Hardware{}, fault.New(fault.NotYet, "read "+address, "it boots")
			}
			return r.read(ctx, bundle, address)
		}, []string{"192.168.1.9", "192.168.1.11", "192.168.1.12"})
		if len(found) != 2 || exitCode(err) != report.ExitUnavailable || time.Since(began) != inspectTimeout {
			t.Errorf("%d machines after %s: %v", len(found), time.Since(began), err)
		}
	})
}

func TestTextOfMachinesStaysText(t *testing.T) {
	staysText := func(t rapid.TB, text string) {
		r := newRack(1)
		h := r["192.168.1.11"]
		h.Serial, h.UUID, h.Version, h.Fingerprint = text, text, text, text
		h.Disks[0] = cluster.Disk{Device: text, Model: text, Serial: text}
		found, err := inspectAll(context.Background(), r.read, []string{"192.168.1.11"})
		out := string(renderPool(found))
		if err != nil || strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && phrase.IsControl(r) }) {
			t.Fatalf("%v\n%q", err, out)
		}
		if e := entriesIn(t, out)[0]; e.Erase != "" || e.Serial != "" && e.Serial != text || e.Disk != "" && e.Disk != "serial:"+text {
			t.Fatalf("%+v\n%s", e, out)
		}
	}
	staysText(t, "\n      erase: x #")
	pieces := rapid.SampledFrom([]string{"\n      erase: x", "\r", "\x1b[2J", "\u2028", "\u202e", "\ufffe", "\xff", `"`, `\`, " #", "<x>", "{{a}}", "no", " ", "007"})
	rapid.Check(t, func(t *rapid.T) { staysText(t, strings.Join(rapid.SliceOfN(pieces, 1, 3).Draw(t, "text"), "")) })
}
