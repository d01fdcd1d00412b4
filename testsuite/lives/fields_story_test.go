package lives

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	// general is the node group of ichor init.
	general      = "general"
	applyInitial = "apply -f demo.yaml --yes --single-control-plane"
)

// initCloud has the flags of ichor init for a provider, the zone that results, and another zone and flavor.
type initCloud struct{ name, flags, home, zone, flavor string }

var (
	initCloudscale = initCloud{"cloudscale", "--zone lpg1", "lpg1", "rma1", "flex-16-8"}
	initAWS        = initCloud{"aws", "--zone eu-central-1a", "eu-central-1a", "eu-central-1b", "t3.large"}
	initPool       = initCloud{"machines", "--machines 10.0.0.11,10.0.0.12 --cidr 10.0.0.0/24 --vip 10.0.0.200", cluster.DefaultPoolZone, "rack2", "big"}
)

// initial is a story about the smallest cluster that ichor init writes.
type initial struct {
	*life
	cloud initCloud
	pool  cluster.Pool
	hook  webhook
	// values replace words in the values of fields.
	values []string
}

// fromInit tells a story that begins with the files of ichor init, which are not applied yet.
func fromInit(t *testing.T, c initCloud, flags string, story func(*initial)) {
	synctest.Test(t, func(t *testing.T) {
		s := &initial{life: newLife(t, nil), cloud: c, values: []string{"HOME", c.home, "ZONE", c.zone, "FLAVOR", c.flavor}}
		network := http.DefaultTransport
		http.DefaultTransport = &s.hook
		t.Cleanup(func() { http.DefaultTransport = network })
		defer func() {
			if t.Failed() {
				t.Log(s.story())
			}
		}()
		s.provideChart()
		own := boxes(when(c == initPool, 10))
		for i := range own {
			own[i].Name = fmt.Sprintf("node-%06x", i+1) // as init names it
			s.world.AddBox(own[i])
		}
		s.world.AddDatabase(movingHost, databasePassword)
		s.world.SetSecret(movingURL, world.DatabaseURL(movingHost, databasePassword))
		s.exits(0, "init demo --yes --admin-cidrs 127.0.0.0/8 --cloud "+c.name+" "+c.flags+" "+flags)
		if c == initPool {
			s.addSpares(own[2:])
		}
		story(s)
	})
}

// addSpares gives the pool machines for more nodes, for the other flavor and for the other zone.
func (s *initial) addSpares(spares []world.Box) {
	s.read("pool.yaml", &s.pool)
	all, c := s.pool.Spec.Machines, s.cloud
	all[0].Zone, all[1].Zone = c.home, c.home
	plane, node := all[0].Flavor, all[1].Flavor
	for i, is := range [][2]string{
		{plane, c.home}, {plane, c.home}, {plane, c.home}, {node, c.home}, {node, c.home}, {c.flavor, c.home}, {plane, c.zone}, {node, c.zone},
	} {
		b := spares[i]
		all = append(all, cluster.PoolMachine{Name: b.Name, Address: b.Address, MAC: b.MAC, Flavor: is[0], Zone: is[1]})
	}
	s.pool.Spec.Machines = all
	s.write("pool.yaml", s.pool)
}

// sellOut leaves no machines of a flavor; empty for none.
func (s *initial) sellOut(flavor string) {
	s.world.SellOut(flavor)
	for _, m := range s.pool.Spec.Machines {
		if !slices.ContainsFunc(s.of(""), func(used world.Machine) bool { return used.Name == m.Name }) {
			s.world.PowerBox(m.Name, m.Flavor != flavor)
		}
	}
	time.Sleep(5 * time.Minute) // until they have booted
}

func (s *initial) read(file string, into any) {
	text, err := os.ReadFile(file)
	s.must(err)
	s.must(yaml.Unmarshal(text, into))
}

func (s *initial) write(file string, value any) {
	text, err := yaml.Marshal(value)
	s.must(err)
	s.must(os.WriteFile(file, text, 0o600))
}

// set edits the spec by lines such as "nodeGroups[].max: 3". A name that ends with [] is the first element of a list.
func (s *initial) set(lines string) {
	var doc map[string]any
	s.read("demo.yaml", &doc)
	for line := range strings.Lines(lines) {
		s.say("%s", strings.TrimSpace(line))
		field, text, _ := strings.Cut(line, ": ")
		var value any
		s.must(yaml.Unmarshal([]byte(strings.NewReplacer(s.values...).Replace(text)), &value))
		at, path := doc, strings.Split("spec."+field, ".")
		for _, name := range path[:len(path)-1] {
			if list, ok := strings.CutSuffix(name, "[]"); ok {
				at = at[list].([]any)[0].(map[string]any)
			} else {
				if at[name] == nil {
					at[name] = map[string]any{}
				}
				at = at[name].(map[string]any)
			}
		}
		if at[path[len(path)-1]] = value; value == nil {
			delete(at, path[len(path)-1])
		}
	}
	s.write("demo.yaml", doc)
}

// exits runs a command, and wants an exit code, some texts, and no broken promise.
func (s *initial) exits(code int, line string, texts ...string) string {
	s.t.Helper()
	a := s.tell(strings.Fields(line)...)
	if a.code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(a.out+a.errOut, text) }) {
		s.t.Fatalf("ichor %s exits with %d, want %d and %q:\n%s%s", line, a.code, code, texts, a.out, a.errOut)
	}
	if broken := s.world.Violations(); len(broken) > 0 {
		s.t.Fatal(strings.Join(broken, "\n"))
	}
	return a.out
}

// of returns the machines of a group, or of all for "". Those of a pool have the flavor and zone that their owner knows.
func (s *initial) of(group string) (out []world.Machine) {
	for _, m := range s.world.Machines() {
		for _, e := range s.pool.Spec.Machines {
			if e.Address == m.Private {
				m.Flavor, m.Zone = e.Flavor, e.Zone
			}
		}
		if group == "" || m.Group == group {
			out = append(out, m)
		}
	}
	return out
}

func (s *initial) drift() ops.Drift {
	var d ops.Drift
	s.must(json.Unmarshal([]byte(s.tell("status", demo, "--drift", "-o", "json").out), &d))
	return d
}

func (s *initial) wantNoDrift() {
	s.t.Helper()
	if d := s.drift(); len(d.Differences)+len(d.Unknown) > 0 {
		s.t.Fatalf("drift: %v, unknown: %v", d.Differences, d.Unknown)
	}
}

// correctsDrift wants a difference with a text, carries out its remedy, and wants none left. It returns the check that has found it.
func (s *initial) correctsDrift(text string) plan.Check {
	s.t.Helper()
	found := s.drift().Differences
	i := slices.IndexFunc(found, func(d driftplan.Difference) bool { return strings.Contains(d.String(), text) })
	if i < 0 {
		s.t.Fatalf("the drift is %v, want %q", found, text)
	}
	advice := string(found[i].Remedy)
	if _, command, ok := strings.Cut(advice, "ichor "); ok {
		s.exits(0, strings.Replace(command, "apply -f "+remedy.File, applyInitial, 1))
	} else {
		var now any
		s.read("demo.yaml", &now)
		setting, _, _ := strings.Cut(strings.TrimPrefix(advice, "apply the spec with "), ", and then")
		s.set(setting)
		s.exits(0, applyInitial)
		s.write("demo.yaml", now)
		s.exits(0, applyInitial)
	}
	s.wantNoDrift()
	return found[i].Check
}
