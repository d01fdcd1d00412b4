package lives

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Pool is a story about people's own machines. Its invariants are the promises of the world.
type Pool struct {
	*Life
	path string
	Spec cluster.PoolSpec
	// Cluster is the spec that commands get.
	Cluster PoolCluster
}

// PoolCluster is a spec of a cluster on a pool.
type PoolCluster struct {
	Name, Talos     string
	Contract        string
	Admins          string
	Planes, Workers int
	// More are further settings of the node group, and morePlanes of the control plane.
	More, MorePlanes string
	// Datastore are the lines of the spec that choose one.
	Datastore string
}

const (
	OlderTalos = "v1.13.5"
	NewerTalos = "v1.13.9"
	NextTalos  = "v1.14.1"
	WorkerPath = Demo + "/" + Workers
)

// Boxes returns machines with one blank disk each, named node1 and so on.
func Boxes(n int) (out []world.Box) {
	for i := 1; i <= n; i++ {
		out = append(out, world.Box{
			Name: fmt.Sprint("node", i), Address: fmt.Sprint("10.0.0.", 10+i), MAC: fmt.Sprintf("02:00:00:00:00:%02x", i), Talos: OlderTalos,
			Disks: []world.Disk{{Serial: fmt.Sprintf("SYSTEM-%d-A", i)}},
		})
	}
	return out
}

// NewPool has some machines, of which the first have the flavor of control planes.
func NewPool(t *testing.T, c PoolCluster, all []world.Box) *Pool {
	c.Name, c.Talos, c.Contract = Demo, cmp.Or(c.Talos, OlderTalos), cmp.Or(c.Contract, "v1.13")
	p := &Pool{Life: NewLife(t, nil), path: filepath.Join(t.TempDir(), "pool.yaml"), Cluster: c}
	for i, b := range all {
		p.World.AddBox(b)
		flavor := map[bool]string{true: "small", false: "large"}[i < c.Planes]
		p.Spec.Machines = append(p.Spec.Machines, cluster.PoolMachine{Name: b.Name, Address: b.Address, MAC: b.MAC, UUID: b.UUID, Flavor: flavor})
	}
	return p
}

// OnPool tells a story about them.
func OnPool(t *testing.T, c PoolCluster, all []world.Box, story func(*Pool)) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(t, c, all)
		defer p.LogStory("machines", "list")
		story(p)
		p.keepsPromises()
	})
}

func (p *Pool) Entry(name string) *cluster.PoolMachine {
	return &p.Spec.Machines[slices.IndexFunc(p.Spec.Machines, func(m cluster.PoolMachine) bool { return m.Name == name })]
}

// Run writes the file of the pool, and runs a command with the spec as its input.
func (p *Pool) Run(args ...string) Answer {
	text, err := yaml.Marshal(cluster.Pool{APIVersion: cluster.APIVersion, Kind: cluster.PoolKind, Spec: p.Spec})
	p.Must(err)
	p.Must(os.WriteFile(p.path, text, 0o600))
	c := p.Cluster
	spec := fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: %s}
spec:
  cloud: {provider: machines, pool: {file: %q}}
  talos: {version: %s, contract: %s}
  kubernetes: {version: v1.35.2}
  network: {cidr: 10.0.0.0/24, adminCIDRs: [%s]}
  endpoint: {vip: 10.0.0.%d}
  updates: {singleControlPlane: true}
  controlPlane: {replicas: %d, flavor: small%s}
`, c.Name, p.path, c.Talos, c.Contract, cmp.Or(c.Admins, "127.0.0.0/8"), 200+len(c.Name), c.Planes, c.MorePlanes)
	if c.Workers > 0 {
		spec += fmt.Sprintf("  nodeGroups: [{name: worker, flavor: large, min: 0, max: %d, count: %d%s}]\n", max(3, c.Workers), c.Workers, c.More)
	}
	defer p.SlowQueries()()
	return p.RunWith(spec+c.Datastore, args...)
}

// Says runs a command, which must end with exit code 0 or another one, and print some texts.
func (p *Pool) Says(succeeds bool, command string, want ...string) {
	p.T.Helper()
	p.Say("  ichor %s", command)
	a := p.Run(strings.Fields(command)...)
	if succeeds != (a.Code == 0) {
		p.T.Fatalf("ichor %s exits with %d:\n%s%s", command, a.Code, a.Out, a.ErrOut)
	}
	p.WantTexts("ichor "+command, a.Out+a.ErrOut, want...)
	p.keepsPromises()
}

func (p *Pool) Does(command string, want ...string) {
	p.T.Helper()
	p.Says(true, command, want...)
}

const ApplyFile = "apply -f - --yes"

func (p *Pool) keepsPromises() {
	p.T.Helper()
	if broken := p.World.Violations(); len(broken) > 0 {
		p.T.Fatal(strings.Join(broken, "\n"))
	}
}

func (p *Pool) Until(what string, done func() bool) {
	p.T.Helper()
	for end := time.Now().Add(time.Hour); !done(); time.Sleep(30 * time.Second) {
		if p.keepsPromises(); time.Now().After(end) {
			p.T.Fatal("not after an hour: " + what)
		}
	}
}

func (p *Pool) Claim(name string) cluster.Claim {
	all := p.Claims()
	mac := p.World.Box(name).MAC // the free claim of an earlier mainboard has the name, too
	if i := slices.IndexFunc(all, func(c cluster.Claim) bool { return c.Name == name && (!c.Free() || c.MAC == mac) }); i >= 0 {
		return all[i]
	}
	return cluster.Claim{}
}

// Reading is a person who repeats a command, types commands of ichor, and carries out other instructions by a function.
func (p *Pool) Reading(command string, acts func()) advice.Person {
	return advice.Person{
		Sees: func() string {
			a := p.Run(strings.Fields(command)...)
			return a.Out + a.ErrOut
		},
		Types: func(words []string) string {
			if words[0] != "ichor" {
				acts()
				return ""
			}
			if i := slices.Index(words, remedy.File); i >= 0 {
				words[i] = map[bool]string{true: p.path, false: "-"}[words[1] == "machines"]
			}
			for i, word := range words {
				if name, ok := strings.CutSuffix(word, "=FINGERPRINT"); ok {
					words[i] = name + "=" + p.World.Box(name).Fingerprint
				}
			}
			if words[2] == "forget" || words[1] == "restore" || words[1] == "apply" {
				words = append(words, "--yes")
			}
			p.Does(strings.Join(words[1:], " "))
			return ""
		},
		Waits: p.Until,
	}
}

// Follow carries out what the check of the spec advises for a problem.
func (p *Pool) Follow(problem string, r remedy.Remedy, acts func()) {
	p.T.Helper()
	person := p.Reading("plan -f -", acts)
	person.Waits = nil
	advice.Follow(p.T, person, problem, r)
}

const (
	DataVolume = "u-data"
	// OnAbsentDisk passes the validation on each cloud, and matches no disk there.
	OnAbsentDisk = `provisioning: {diskSelector: {match: "disk.size > 300u * GB"}, maxSize: 400GB}`
	OnDataDisk   = `provisioning: {diskSelector: {match: "!system_disk"}, maxSize: 400GB}`
	LockedKey    = "{slot: 0, nodeID: {}, lockToState: true}"
	LockedVolume = OnDataDisk + ", encryption: {provider: luks2, keys: [" + LockedKey + "]}"
	SealedVolume = OnDataDisk + ", encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}"
	WouldLose    = "would lose the volume u-data"
)
