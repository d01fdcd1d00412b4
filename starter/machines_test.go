package starter

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// poolWithStore writes shop.yaml and a pool of three machines into a new current folder. The store has the cluster demo, and no Temporal answers.
func poolWithStore(t *testing.T) *store.Store {
	t.Helper()
	recorded(t, specNamed(t, "demo"))
	t.Chdir(t.TempDir())
	ichorOn(t, clitest.NewRack(3), report.ExitOK,
		strings.Fields("init shop "+clitest.ThreeMachines+"--control-planes 1 --vip 192.168.1.10 --admin-cidrs 192.168.1.0/24")...)
	st, err := store.Open(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	return st
}

// putClaim stores a claim of the machine of newRack whose address ends with a number.
func putClaim(t *testing.T, st *store.Store, number string, state cluster.ClaimState, owner cluster.Ref) cluster.Claim {
	t.Helper()
	c := cluster.Claim{Name: "node-0000" + number, State: state, Since: time.Unix(1e9, 0).UTC(), Erased: "serial:A", Trusted: "old"}
	if c.MAC = "02:00:00:00:00:" + number; !c.Free() {
		c.Note, c.Use = "it does\nnot answer", cluster.MachineUse{Cluster: owner, Group: "general", MachineID: "abcde", Address: "192.168.1.99", Sent: c.Since}
	}
	c, err := st.Claims().Put(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func storedClaims(t *testing.T, st *store.Store) map[string]cluster.Claim {
	t.Helper()
	all, err := st.Claims().All(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]cluster.Claim{}
	for _, c := range all {
		out[c.Name] = c
	}
	return out
}

var demoRef = cluster.Ref{Name: "demo", UID: "0123456789ab"}

func TestMachinesList(t *testing.T) {
	st := poolWithStore(t)
	out, _ := ichor(t, report.ExitOK, "machines", "list")
	opstest.WantText(t, out, "No machines in the store")
	dirty := putClaim(t, st, "12", cluster.ClaimDirty, demoRef)
	putClaim(t, st, "13", cluster.ClaimFree, cluster.Ref{})
	out, _ = ichor(t, report.ExitOK, "machines", "list")
	if opstest.WantText(t, out, "node-000012  192.168.1.99", "dirty  demo/general", "it does not answer"); strings.Count(out, "\n") != 3 {
		t.Errorf("want two machines:\n%s", out)
	}
	want := []ops.ListedMachine{
		{Name: "node-000011", MAC: "02:00:00:00:00:11", Address: "192.168.1.11", State: "free"},
		{Name: "node-000012", MAC: dirty.MAC, Address: "192.168.1.99", State: "dirty", Cluster: "demo", Group: "general", Since: dirty.Since, Note: dirty.Note},
		{Name: "node-000013", MAC: "02:00:00:00:00:13", Address: "192.168.1.13", State: "free", Since: dirty.Since},
	}
	published, _ := ichor(t, report.ExitOK, "spec", "publish", "-f", "shop.yaml")
	if err := os.WriteFile("published.json", []byte(published), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"pool.yaml", "shop.yaml", "published.json"} {
		out, _ = ichor(t, report.ExitOK, "machines", "list", "-f", file, "-o", "json")
		var got []ops.ListedMachine
		if err := json.Unmarshal([]byte(out), &got); err != nil || !cmp.Equal(want, got) {
			t.Errorf("%s: %v\n%s", file, err, cmp.Diff(want, got))
		}
	}
}

func TestMachinesTrust(t *testing.T) {
	st := poolWithStore(t)
	member, sum := putClaim(t, st, "12", cluster.ClaimMember, demoRef), clitest.FingerprintOf("a")
	for pair, want := range map[string]string{
		"other=" + sum: `no machine "other"`, "node-000012": "44 characters", "node-000012=" + sum[4:]: "44 characters", "node-000011=" + sum: "given twice",
	} {
		_, stderr := ichor(t, report.ExitUsage, "machines", "trust", "node-000011="+sum, pair, "-f", "pool.yaml")
		opstest.WantText(t, stderr, want)
	}
	if got := storedClaims(t, st); len(got) != 1 {
		t.Errorf("a refused command has stored something: %v", got)
	}
	ichor(t, report.ExitOK, "machines", "trust", "node-000011="+sum, "node-000012="+sum, "-f", "pool.yaml")
	ichor(t, report.ExitUnavailable, "apply", "-f", "shop.yaml", "--fingerprint", "node-000013="+sum)
	got := storedClaims(t, st)
	member.Revision, member.Trusted, member.TrustedAt = 2, sum, got[member.Name].TrustedAt
	if diff := cmp.Diff(member, got[member.Name]); diff != "" || member.TrustedAt.IsZero() {
		t.Errorf("trusted at %s: %s", member.TrustedAt, diff)
	}
	for _, name := range []string{"node-000011", "node-000013"} {
		if c := got[name]; c.State != cluster.ClaimFree || c.Trusted != sum || c.Serial == "" {
			t.Errorf("%s: %+v", name, c)
		}
	}

	// Another writer comes between the first read and its write.
	err := machinecmd.ChangeClaim(t.Context(), st.Claims(), member.MAC, func(c cluster.Claim) (cluster.Claim, error) {
		if c.Revision == 2 {
			other := c
			other.State = cluster.ClaimReleasing
			if _, err := st.Claims().Put(t.Context(), other); err != nil {
				return c, err
			}
		}
		c.Trusted = "new"
		return c, nil
	})
	if c := storedClaims(t, st)[member.Name]; err != nil || c.State != cluster.ClaimReleasing || c.Trusted != "new" {
		t.Errorf("%v: %+v", err, c)
	}
}

func TestMachinesForget(t *testing.T) {
	st := poolWithStore(t)
	forget := func(code int, want string, args ...string) {
		t.Helper()
		out, stderr := ichor(t, code, append([]string{"machines", "forget"}, args...)...)
		opstest.WantText(t, out+stderr, want)
	}
	forget(report.ExitNotFound, "no such machine", "node-000011")
	for number, state := range map[string]cluster.ClaimState{"21": cluster.ClaimTaken, "22": cluster.ClaimMember, "23": cluster.ClaimReleasing} {
		forget(report.ExitConflict, `cluster "demo" has it`, putClaim(t, st, number, state, demoRef).Name, "--yes")
	}
	forget(report.ExitConflict, `cluster "unknown" has it`, putClaim(t, st, "24", cluster.ClaimMember, cluster.Ref{Name: "unknown", UID: "1"}).Name, "--yes")
	forget(report.ExitOK, "is free", putClaim(t, st, "25", cluster.ClaimMember, cluster.Ref{Name: "demo", UID: "ba9876543210"}).Name, "--yes")

	dirty := putClaim(t, st, "11", cluster.ClaimDirty, demoRef)
	forget(report.ExitUsage, `keeps the secrets of cluster "demo"`, dirty.Name)
	forget(report.ExitOK, "wipe its system disk", dirty.Name, "--yes")
	c := storedClaims(t, st)[dirty.Name]
	if !c.Free() || c.Use.MachineID != "" || c.Use.Cluster != (cluster.Ref{}) || c.LastCluster != "demo" || c.Erased != dirty.Erased {
		t.Errorf("the dirty machine: %+v", c)
	}
	forget(report.ExitOK, "once more", dirty.Name)
	if c = storedClaims(t, st)[dirty.Name]; c.Erased+c.Trusted != "" || c.LastCluster != "demo" {
		t.Errorf("the free machine: %+v", c)
	}
	taken := dirty
	taken.Use.MachineID = "fghij"
	if _, err := machinecmd.Forgotten("forget", dirty, taken, time.Time{}); !fault.Is(err, fault.Conflict) {
		t.Errorf("a machine that was used again during the question: %v", err)
	}

	dirty.MAC, dirty.Revision = "02:00:00:00:00:ab", 0
	if _, err := st.Claims().Put(t.Context(), dirty); err != nil {
		t.Fatal(err)
	}
	forget(report.ExitUsage, "02:00:00:00:00:11 (free) or 02:00:00:00:00:ab (dirty)", dirty.Name, "--yes")
	forget(report.ExitOK, "is free", "02-00-00-00-00-AB", "--yes")

	rec, revision, err := st.Record(t.Context(), "demo")
	if rec.Phase = cluster.PhaseDeleted; err == nil {
		_, err = st.PutRecord(t.Context(), rec, revision)
	}
	if err != nil {
		t.Fatal(err)
	}
	forget(report.ExitOK, "is free", "node-000022", "--yes")
}

func TestCommandsSpeakOfAPool(t *testing.T) {
	st := poolWithStore(t)
	plan, _ := ichor(t, report.ExitOK, "plan", "-f", "shop.yaml", "--offline")
	opstest.WantText(t, plan, "Cluster shop on your own machines", "192.168.1.10", "worker from the pool", "The machines were not checked")
	putRecord(t, st, "shop.yaml")
	status, _ := ichor(t, report.ExitOK, "status", "shop")
	_, question := ichor(t, report.ExitUsage, "delete", "shop")
	opstest.WantText(t, question, "machines are reset", "data disks are kept")
	for _, word := range []string{"zone default", "GiB", "load balancer", "account"} {
		if all := plan + status + question; strings.Contains(all, word) {
			t.Errorf("%q is about clouds:\n%s", word, all)
		}
	}
}
