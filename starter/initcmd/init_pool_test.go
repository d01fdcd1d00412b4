package initcmd

import (
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// poolTrial runs ichor init on a machine in the network of a rack.
type poolTrial struct {
	initTrial
	result initResult
	err    error
}

func tryPool(t *testing.T, r clitest.Rack, input io.Reader, flags string, more ...string) *poolTrial {
	t.Helper()
	p := &poolTrial{}
	p.prepare(t, "shop", input, flags)
	if err := p.flags.Parse(more); err != nil {
		t.Fatal(err)
	}
	p.hardware = r.Read
	p.interfaces = func() ([]net.Addr, error) { return []net.Addr{&net.IPNet{IP: net.IPv4(192, 168, 1, 5)}}, nil }
	if p.result, p.err = p.run(t.Context(), p.specs); len(p.asked) > 0 || p.lookups.Load() > 0 {
		t.Errorf("a worker or the address service was asked: %v", p.asked)
	}
	return p
}

func (p *poolTrial) files(t *testing.T) (spec, pool string) {
	t.Helper()
	if p.err != nil {
		t.Fatalf("%v\n%s", p.err, &p.screen)
	}
	clitest.WantFolder(t, "pool.yaml", "shop.yaml")
	a, _ := os.ReadFile("shop.yaml")
	b, _ := os.ReadFile("pool.yaml")
	return string(a), string(b)
}

func TestInitLeadsFromAddressesToBothFiles(t *testing.T) {
	r := clitest.NewRack(6)
	r["192.168.1.12"].Version, r["192.168.1.12"].CPUs, r["192.168.1.16"].Arch = "v1.13.4", 8, "arm64"
	p := tryPool(t, r, nil, clitest.ThreeMachines+"--machines 192.168.1.14,192.168.1.15,192.168.1.16 --vip 192.168.1.10 --kubernetes 1.36.3")
	spec, pool := p.files(t)
	want := `# Create the cluster, or apply changes to this file, with: ichor apply -f shop.yaml
apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: shop}
spec:
  cloud: {provider: machines, pool: {file: pool.yaml}}
  talos: {version: v1.13.5}
  kubernetes: {version: v1.36.3}
  # Who may reach the Talos and Kubernetes APIs of the nodes. This must include the machine of Ichor's worker.
  network: {adminCIDRs: [192.168.1.0/24], cidr: 192.168.1.0/24}
  endpoint: {vip: "192.168.1.10"} # of the Kubernetes API; it can never change
  controlPlane:
    replicas: 3 # 3 or 5 for high availability
    flavor: control-plane # takes the machines with this flavor in pool.yaml
  nodeGroups:
    - name: general
      flavor: worker # takes the machines with this flavor in pool.yaml
      min: 2
      max: 2 # the limit for ichor scale and the autoscaler
    - name: general-arm64
      flavor: worker-arm64 # takes the machines with this flavor in pool.yaml
      min: 1
      max: 1 # the limit for ichor scale and the autoscaler
  # addons: [{preset: cert-manager}] # see: ichor addons list
`
	if diff := cmp.Diff(want, spec) + cmp.Diff(initResult{File: "shop.yaml", Name: "shop", PoolFile: "pool.yaml"}, p.result); diff != "" {
		t.Error(diff)
	}
	var flavors []string
	for _, e := range clitest.EntriesIn(t, pool) {
		flavors = append(flavors, e.Flavor)
	}
	if got := strings.Join(flavors, " "); got != "control-plane control-plane control-plane worker worker worker-arm64" {
		t.Errorf("flavors: %s", got)
	}
}

func TestInitMakesAClusterOfOneMachine(t *testing.T) {
	spec, _ := tryPool(t, clitest.NewRack(1), nil, "--cloud machines --machines 192.168.1.11").files(t)
	c, _, err := decode.Cluster([]byte(spec))
	if s := c.Spec; err != nil || s.Endpoint.Address != "192.168.1.11" || s.Endpoint.VIP != "" || s.ControlPlane.Replicas != 1 || len(s.NodeGroups) > 0 {
		t.Errorf("%v\n%s", err, spec)
	}
}

func TestInitFixesAddresses(t *testing.T) {
	p := tryPool(t, clitest.NewRack(3), nil,
		clitest.ThreeMachines+"--vip 192.168.1.10 --cidr 192.168.0.0/16 --gateway 192.168.1.1 --nameservers fd00::1,192.168.1.2")
	_, pool := p.files(t)
	want := &cluster.PoolNetwork{Gateway: "192.168.1.1", PrefixLength: 24, Nameservers: []string{"fd00::1", "192.168.1.2"}}
	for _, e := range clitest.EntriesIn(t, pool) {
		if diff := cmp.Diff(want, e.Network) + cmp.Diff(e.Address, e.StaticAddress); diff != "" || len(p.result.Warnings) > 0 {
			t.Error(e.Name, diff, p.result.Warnings)
		}
	}
}

func TestInitErasesOnlyWhenTold(t *testing.T) {
	r := clitest.NewRack(3)
	r.AddDisk("192.168.1.11")
	r.AddDisk("192.168.1.12", "xfs")
	r["192.168.1.12"].Disks[0].Contents, r["192.168.1.13"].Disks[0].Contents = []string{"gpt"}, []string{"gpt"}
	answers := []string{
		"192.168.1.0/24", "192.168.1.11 192.168.1.9", "192.168.1.11 192.168.1.12 192.168.1.13", "5", "", // machines and control planes
		"", "serial:B 2", "2", "erase", "y", // disks
		"", "", "192.168.1.12", "192.168.1.10", "", "", "", "",
	}
	p := tryPool(t, r, strings.NewReader(strings.Join(answers, "\n")+"\n"), "--cloud machines")
	spec, pool := p.files(t)
	opstest.WantText(t, p.screen.String(), "never scans", "1 of 2 machines", "more than the 3 machines", "names no single disk",
		"✘ enter an unused address in 192.168.1.0/24", "is an address of node-000012")
	var disks []string
	for _, e := range clitest.EntriesIn(t, pool) {
		disks = append(disks, e.Disk+"|"+e.Erase)
	}
	if diff := cmp.Diff([]string{"serial:B 2|", "serial:B 2|serial:B 2", "|"}, disks); diff != "" {
		t.Error(diff)
	}
	p.result.print(&p.screen)
	opstest.WantText(t, p.screen.String(), "Wrote shop.yaml and pool.yaml.", "node-000013: its disk", "cannot be created yet")

	if again, samePool := tryPool(t, r, nil, "", p.answers...).files(t); again != spec || samePool != pool {
		t.Errorf("the flags %q give other files:\n%s%s", p.answers, again, samePool)
	}
}

func TestInitRefusesBadFlagsForAPool(t *testing.T) {
	const good = clitest.ThreeMachines + "--vip 192.168.1.10 "
	r := clitest.NewRack(6)
	r.AddDisk("192.168.1.14", "xfs")
	r["192.168.1.15"].Version, r["192.168.1.16"].Arch = "v1.12.8", "arm64"
	for flags, want := range map[string]string{
		"--cloud machines":                                                    "--machines needs a value",
		"--cloud cloudscale --vip 192.168.1.10":                               "--vip is not used with --cloud cloudscale",
		"--cloud machines --machines 192.168.1.15":                            "the machines run v1.12.8",
		clitest.ThreeMachines:                                                 "--vip needs a value",
		clitest.ThreeMachines + "--vip 192.168.2.10":                          "--vip: ",
		good + "--endpoint api.example.com":                                   "either --vip or --endpoint",
		good + "--gateway 192.168.1.1":                                        "need both",
		good + "--nameservers 192.168.1.1":                                    "need both",
		good + "--gateway 192.168.1.1/24 --nameservers 192.168.1.1":           "--gateway: must be the IPv4 address",
		good + "--gateway 192.168.2.1 --nameservers 192.168.1.1":              "is not in the network",
		good + "--gateway 192.168.1.12 --nameservers 192.168.1.1":             "is an address of node-000012",
		good + "--gateway 192.168.1.1 --nameservers dns.example":              "is not an IP address",
		good + "--nodes 2":                                                    "--nodes is not used",
		good + "--cidr 192.168.2.0/24":                                        "has no address in 192.168.2.0/24",
		good + "--machines 192.168.1.14":                                      "--disk 192.168.1.14=DISK",
		good + "--disk 192.168.1.14=serial:A":                                 "an address of --machines",
		good + "--erase 192.168.1.11=/dev/sda":                                "names no single disk",
		good + "--machines 192.168.1.16,192.168.1.15 --control-planes 5":      "different architectures",
		good + "--disk 192.168.1.11=serial:A --erase 192.168.1.11=path:/ata2": "is not the disk for Talos",
	} {
		t.Run(flags, func(t *testing.T) {
			if p := tryPool(t, r, nil, flags); cli.ExitCode(p.err) != report.ExitUsage || !strings.Contains(p.err.Error(), want) {
				t.Errorf("got %v, want a usage error with %q", p.err, want)
			}
			clitest.WantFolder(t)
		})
	}
	if p := tryPool(t, r, nil, good+"--machines 192.168.1.9"); cli.ExitCode(p.err) != report.ExitUnavailable {
		t.Errorf("a machine that does not answer: %v", p.err)
	}
}

func TestInitKeepsFilesThatAppearMeanwhile(t *testing.T) {
	for _, file := range []string{"pool.yaml", "shop.yaml"} {
		input := io.MultiReader(readThen(func() { _ = os.WriteFile(file, nil, 0o600) }), strings.NewReader(strings.Repeat("\n", 7)))
		if p := tryPool(t, clitest.NewRack(1), input, "--cloud machines --machines 192.168.1.11"); cli.ExitCode(p.err) != report.ExitConflict {
			t.Errorf("%s: %v", file, p.err)
		}
		clitest.WantFolder(t, file)
	}
}
