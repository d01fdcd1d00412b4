package specfile

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/specs/check"
)

const (
	specOnPool = `apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: demo}
spec:
  cloud: {provider: machines, pool: {file: lab/pool.yaml}}
  talos: {version: v1.13.5}
  kubernetes: {version: v1.36.3}
  network: {cidr: 10.0.0.0/24, adminCIDRs: [10.0.0.0/24]}
  endpoint: {vip: 10.0.0.10}
  controlPlane: {replicas: 1, flavor: small}
  nodeGroups: [{name: w, flavor: large, min: 1, max: 2}]
`
	labPool = `apiVersion: ichor.dev/v1alpha1
kind: MachinePool
spec:
  machines:
  - {name: a, address: 10.0.0.11, mac: 52-54-00-00-00-01, flavor: small}
  - {name: b, address: 10.0.0.12, mac: 52-54-00-00-00-02, flavor: large, patches: [{file: b.yaml}]}
`
	bond = "apiVersion: v1alpha1\nkind: BondConfig\nname: bond0\nlinks: [eth0, eth1]\nbondMode: active-backup\naddresses: [{address: 10.0.0.12/24}]\n"
)

// readPool reads specOnPool with a text replaced in each of its files.
func readPool(t *testing.T, r Reader, edits ...string) (Loaded, input.Problems) {
	t.Helper()
	edit := func(text string) []byte { return []byte(strings.NewReplacer(edits...).Replace(text)) }
	r.Files = Beside(fstest.MapFS{"prod/lab/pool.yaml": {Data: edit(labPool)}, "prod/lab/b.yaml": {Data: edit(bond)}}, "prod")
	l, err := r.Read(t.Context(), edit(specOnPool))
	problems, ok := errors.AsType[input.Problems](err)
	if err != nil && !ok {
		t.Fatal(err)
	}
	return l, problems
}

func TestAPoolMayBeOnLoopback(t *testing.T) {
	if _, problems := readPool(t, Reader{}, "10.0.0.", "127.77.0."); len(problems) > 0 {
		t.Error(problems)
	}
}

func TestAPoolIsStoredWithItsPatches(t *testing.T) {
	l, problems := readPool(t, Reader{})
	pool, err := decode.Pool(l.Documents[cluster.PoolField])
	if len(problems)+len(l.Warnings) > 0 || err != nil {
		t.Fatal(problems, l.Warnings, err)
	}
	if b, _ := pool.Named("b"); len(b.Patches) != 1 || b.Patches[0] != (cluster.Source{Inline: bond}) {
		t.Errorf("the patches are %+v", b.Patches)
	}
	c := l.WithDigests()
	if s := c.Spec; s.Cloud.Zone != "default" || s.Endpoint.Address != "10.0.0.10" || s.Endpoint.LoadBalancer != nil || len(s.Manifests) > 0 {
		t.Errorf("the defaults are %+v", s)
	}
	if p := check.Spec(c, check.Options{FromTemporal: true}); len(p) > 0 {
		t.Errorf("the recorded spec is refused: %v", p)
	}
	if p := check.Spec(l.Cluster, check.Options{FromTemporal: true}); !p.Has(cluster.PoolField) {
		t.Errorf("a file passes through Temporal: %v", p)
	}
	if other, _ := readPool(t, Reader{}, "eth1", "eth2"); other.WithDigests().Digest() == c.Digest() {
		t.Error("the digest does not change with a patch")
	}
	if _, problems = readPool(t, Reader{}, "lab/pool.yaml", "lab/pool.yaml, sha256: "+cluster.Digest([]byte(labPool))); len(problems) > 0 {
		t.Errorf("the digest of the file is refused: %v", problems)
	}
	if IsSpec([]byte(labPool)) || IsSpec([]byte(labPool+"[")) || !IsSpec([]byte(specOnPool)) {
		t.Error("a source takes a pool for a spec, or a spec for none")
	}
}

func TestProblemsOfASpecOnAPool(t *testing.T) {
	const own, group = "spec.cloud.pool[b].patches[0]", "spec.nodeGroups[0]."
	for _, tc := range []struct{ old, new, field, reason string }{
		{", pool: {file: lab/pool.yaml}", "", "spec.cloud.pool", "is required"},
		{"provider: machines", "provider: machines, credentials: 'env:A'", "spec.cloud.credentials", "does not apply"},
		{"cidr: 10.0.0.0/24, ", "", "spec.network.cidr", "the machines have their addresses"},
		{"adminCIDRs", "privateNodes: true, adminCIDRs", "spec.network.privateNodes", "does not apply"},
		{"{vip: 10.0.0.10}", "{}", "spec.endpoint", "needs vip"},
		{"{vip: 10.0.0.10}", "{loadBalancer: {}}", "spec.endpoint.loadBalancer", "does not apply"},
		{"vip: 10.0.0.10", "vip: 10.0.1.10", "spec.endpoint.vip", "must be in spec.network.cidr"},
		{"vip: 10.0.0.10", "vip: 10.0.0.255", "spec.endpoint.vip", "broadcast"},
		{"vip: 10.0.0.10", "vip: 10.0.0.12", "spec.endpoint.vip", "is the address of b"},
		{"  endpoint", "  cloudControllerManager: builtin\n  endpoint", "spec.cloudControllerManager", "does not apply"},
		{"max: 2", "max: 2, diskGiB: 20", group + "diskGiB", "does not apply"},
		{"max: 2", "max: 2, spot: true", group + "spot", "does not apply"},
		{"max: 2", "max: 2, count: 2", group + "count", "only 1 of the flavor large"},
		{"w, flavor: large", "w, flavor: small", group + "min", "only 0 of the flavor small"},
		{"w, flavor: large", "w, flavor: huge", group + "flavor", "which has large, small"},
		{"name: a,", "name: a, zone: z,", "spec.controlPlane.replicas", "for the zone default"},
		{"name: a,", "name: a, disk: /dev/sda,", "spec.cloud.pool", "in lab/pool.yaml, spec.machines[0].disk (line 5)"},
		{"lab/pool.yaml", "lab/pool.yaml, sha256: " + strings.Repeat("0", 64), "spec.cloud.pool.sha256", "is not the digest"},
		{"b.yaml", "../../../b.yaml", "spec.cloud.pool", "(line 6): cannot be read"},
		{"bondMode", "bondMod", own, "unknown fields"},
		{bond, "machine: {install: {disk: /dev/sda}}", own, "Ichor chooses the disk"},
		{bond, "machine: {install: {wipe: true}}", own, "Ichor chooses the disk"},
		{bond, "machine: {nodeLabels: {node-role.kubernetes.io/worker: ''}}", own, "NodeRestriction"},
		{bond, "{apiVersion: v1alpha1, kind: HostnameConfig, auto: 'off', hostname: x}", own, "name of its entry"},
	} {
		_, got := readPool(t, Reader{}, tc.old, tc.new)
		if len(got) != 1 || got[0].Field != tc.field || !strings.Contains(got[0].Reason, tc.reason) || got[0].Line == 0 {
			t.Errorf("%s: %v, want %s: %s", tc.new, got, tc.field, tc.reason)
		}
	}
	_, got := readPool(t, Reader{}, "provider: machines", "provider: cloudscale, zone: lpg1")
	if !got.Has(cluster.PoolField) || !got.Has("spec.endpoint.vip") {
		t.Errorf("on a cloud: %v", got)
	}
}

func TestPolicyLimitsPools(t *testing.T) {
	l, _ := readPool(t, Reader{})
	body := l.Documents[cluster.PoolField]
	byRef := []string{"file: lab/pool.yaml", "ref: " + cluster.BodyPrefix("demo") + cluster.Digest(body) + ", sha256: " + cluster.Digest(body)}
	stored := func(context.Context, cluster.Source) ([]byte, error) { return body, nil }
	for _, tc := range []struct {
		allow, want string
		edits       []string
	}{
		{"pool:10.0.0.0/24", "", nil},
		{"pool:10.0.0.0/24", "", byRef},
		{"env:A", "as pool:10.0.0.11/32", nil},
		{"pool:10.0.0.11/32", "as pool:10.0.0.12/32", byRef},
		{"pool:10.0.0.0/24", "staticAddress", []string{"name: a,", "name: a, staticAddress: 10.0.1.1,"}},
		{"pool:10.0.0.0/24", "has a URL that specs from here may not refer to", []string{"file: b.yaml", "url: 'https://127.0.0.1:1/b'"}},
	} {
		_, got := readPool(t, Reader{Policy: &Policy{References: []string{tc.allow}}, Stored: stored}, tc.edits...)
		if (len(got) == 0) != (tc.want == "") || !strings.Contains(got.Error(), tc.want) {
			t.Errorf("%s with %v: %v, want %q", tc.allow, tc.edits, got, tc.want)
		}
	}
}
