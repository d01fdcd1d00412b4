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
	"github.com/ichor-project/ichor/workflows/api"
)

// pool is a story about people's own machines. Its invariants are the promises of the world.
type pool struct {
	*life
	path string
	spec cluster.PoolSpec
	// cluster is the spec that commands get.
	cluster poolCluster
}

// poolCluster is a spec of a cluster on a pool.
type poolCluster struct {
	name, talos     string
	contract        string
	admins          string
	planes, workers int
	// more are further settings of the node group, and morePlanes of the control plane.
	more, morePlanes string
	// datastore are the lines of the spec that choose one.
	datastore string
}

const (
	olderTalos = "v1.13.5"
	newerTalos = "v1.13.9"
	nextTalos  = "v1.14.1"
	workerPath = demo + "/" + workers
)

// boxes returns machines with one blank disk each, named node1 and so on.
func boxes(n int) (out []world.Box) {
	for i := 1; i <= n; i++ {
		out = append(out, world.Box{
			Name: fmt.Sprint("node", i), Address: fmt.Sprint("10.0.0.", 10+i), MAC: fmt.Sprintf("02:00:00:00:00:%02x", i), Talos: olderTalos,
			Disks: []world.Disk{{Serial: fmt.Sprintf("SYSTEM-%d-A", i)}},
		})
	}
	return out
}

// newPool has some machines, of which the first have the flavor of control planes.
func newPool(t *testing.T, c poolCluster, all []world.Box) *pool {
	c.name, c.talos, c.contract = demo, cmp.Or(c.talos, olderTalos), cmp.Or(c.contract, "v1.13")
	p := &pool{life: newLife(t, nil), path: filepath.Join(t.TempDir(), "pool.yaml"), cluster: c}
	for i, b := range all {
		p.world.AddBox(b)
		flavor := map[bool]string{true: "small", false: "large"}[i < c.planes]
		p.spec.Machines = append(p.spec.Machines, cluster.PoolMachine{Name: b.Name, Address: b.Address, MAC: b.MAC, UUID: b.UUID, Flavor: flavor})
	}
	return p
}

// onPool tells a story about them.
func onPool(t *testing.T, c poolCluster, all []world.Box, story func(*pool)) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t, c, all)
		defer func() {
			if t.Failed() {
				t.Log(p.story(), p.run("machines", "list").out)
			}
		}()
		story(p)
		p.keepsPromises()
	})
}

func (p *pool) entry(name string) *cluster.PoolMachine {
	return &p.spec.Machines[slices.IndexFunc(p.spec.Machines, func(m cluster.PoolMachine) bool { return m.Name == name })]
}

// run writes the file of the pool, and runs a command with the spec as its input.
func (p *pool) run(args ...string) answer {
	text, err := yaml.Marshal(cluster.Pool{APIVersion: cluster.APIVersion, Kind: cluster.PoolKind, Spec: p.spec})
	p.must(err)
	p.must(os.WriteFile(p.path, text, 0o600))
	c := p.cluster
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
`, c.name, p.path, c.talos, c.contract, cmp.Or(c.admins, "127.0.0.0/8"), 200+len(c.name), c.planes, c.morePlanes)
	if c.workers > 0 {
		spec += fmt.Sprintf("  nodeGroups: [{name: worker, flavor: large, min: 0, max: %d, count: %d%s}]\n", max(3, c.workers), c.workers, c.more)
	}
	defer p.slowQueries()()
	return p.runWith(spec+c.datastore, args...)
}

// says runs a command, which must end with exit code 0 or another one, and print some texts.
func (p *pool) says(succeeds bool, command string, want ...string) {
	p.t.Helper()
	p.say("  ichor %s", command)
	a := p.run(strings.Fields(command)...)
	if succeeds != (a.code == 0) {
		p.t.Fatalf("ichor %s exits with %d:\n%s%s", command, a.code, a.out, a.errOut)
	}
	p.wantTexts("ichor "+command, a.out+a.errOut, want...)
	p.keepsPromises()
}

func (p *pool) does(command string, want ...string) {
	p.t.Helper()
	p.says(true, command, want...)
}

const applyFile = "apply -f - --yes"

func (p *pool) keepsPromises() {
	p.t.Helper()
	if broken := p.world.Violations(); len(broken) > 0 {
		p.t.Fatal(strings.Join(broken, "\n"))
	}
}

func (p *pool) until(what string, done func() bool) {
	p.t.Helper()
	for end := time.Now().Add(time.Hour); !done(); time.Sleep(30 * time.Second) {
		if p.keepsPromises(); time.Now().After(end) {
			p.t.Fatal("not after an hour: " + what)
		}
	}
}

func (p *pool) claim(name string) cluster.Claim {
	all := p.claims()
	mac := p.world.Box(name).MAC // the free claim of an earlier mainboard has the name, too
	if i := slices.IndexFunc(all, func(c cluster.Claim) bool { return c.Name == name && (!c.Free() || c.MAC == mac) }); i >= 0 {
		return all[i]
	}
	return cluster.Claim{}
}

// autoscaler sends a request of the Cluster Autoscaler to the worker nodes of a cluster.
func (p *pool) autoscaler(name, signal string, request api.ScaleRequest) {
	request.RequestID, request.Origin = fmt.Sprint("request-", p.say("  the autoscaler sends %s to %s", signal, name)), api.OriginAutoscaler
	p.must(p.client.SignalWorkflow(p.t.Context(), cluster.GroupID(name, workers), "", signal, request))
}

// wantFree wants machines in maintenance mode, without a cluster.
func (p *pool) wantFree(names ...string) {
	p.t.Helper()
	for _, name := range names {
		if c, b := p.claim(name), p.world.Box(name); !c.Free() || !b.Maintenance {
			p.t.Fatalf("%s is %s; in maintenance mode: %t", name, c.State, b.Maintenance)
		}
	}
}

// wantConfigs wants so many configs accepted in maintenance mode, by each machine in the order of the pool.
func (p *pool) wantConfigs(want ...int) {
	p.t.Helper()
	for i, n := range want {
		if b := p.world.Box(fmt.Sprint("node", i+1)); b.Configs != n {
			p.t.Fatalf("%s has got %d configs, want %d", b.Name, b.Configs, n)
		}
	}
}

// wantDisks wants the disks of a machine to have been overwritten so often.
func (p *pool) wantDisks(name string, installs ...int) {
	p.t.Helper()
	for i, d := range p.world.Box(name).Disks {
		if d.Installs != installs[i] {
			p.t.Fatalf("the disk %s of %s was overwritten %d times, want %d", d.Serial, name, d.Installs, installs[i])
		}
	}
}

// reading is a person who repeats a command, types commands of ichor, and carries out other instructions by a function.
func (p *pool) reading(command string, acts func()) advice.Person {
	return advice.Person{
		Sees: func() string {
			a := p.run(strings.Fields(command)...)
			return a.out + a.errOut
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
					words[i] = name + "=" + p.world.Box(name).Fingerprint
				}
			}
			if words[2] == "forget" || words[1] == "restore" || words[1] == "apply" {
				words = append(words, "--yes")
			}
			p.does(strings.Join(words[1:], " "))
			return ""
		},
		Waits: p.until,
	}
}

// follow carries out what the check of the spec advises for a problem.
func (p *pool) follow(problem string, r remedy.Remedy, acts func()) {
	p.t.Helper()
	person := p.reading("plan -f -", acts)
	person.Waits = nil
	advice.Follow(p.t, person, problem, r)
}
