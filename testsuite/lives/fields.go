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

	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	// General is the node group of ichor init.
	General      = "general"
	ApplyInitial = "apply -f demo.yaml --yes --single-control-plane"
)

// InitCloud has the flags of ichor init for a provider, the zone that results, and another zone and flavor.
type InitCloud struct{ Name, flags, home, Zone, Flavor string }

var (
	InitCloudscale = InitCloud{"cloudscale", "--zone lpg1", "lpg1", "rma1", "flex-16-8"}
	InitAWS        = InitCloud{"aws", "--zone eu-central-1a", "eu-central-1a", "eu-central-1b", "t3.large"}
	InitPool       = InitCloud{"machines", "--machines 10.0.0.11,10.0.0.12 --cidr 10.0.0.0/24 --vip 10.0.0.200", cluster.DefaultPoolZone, "rack2", "big"}
)

// Initial is a story about the smallest cluster that ichor init writes.
type Initial struct {
	*Life
	Cloud InitCloud
	Pool  cluster.Pool
	Hook  webhook
	// Values replace words in the values of fields.
	Values []string
}

// FromInit tells a story that begins with the files of ichor init, which are not applied yet.
func FromInit(t *testing.T, c InitCloud, flags string, story func(*Initial)) {
	synctest.Test(t, func(t *testing.T) {
		s := &Initial{Life: NewLife(t, nil), Cloud: c, Values: []string{"HOME", c.home, "ZONE", c.Zone, "FLAVOR", c.Flavor}}
		network := http.DefaultTransport
		http.DefaultTransport = &s.Hook
		t.Cleanup(func() { http.DefaultTransport = network })
		defer s.LogStory()
		s.ProvideChart()
		own := Boxes(When(c == InitPool, 10))
		for i := range own {
			own[i].Name = fmt.Sprintf("node-%06x", i+1) // as init names it
			s.World.AddBox(own[i])
		}
		s.World.AddDatabase(MovingHost, DatabasePassword)
		s.World.SetSecret(MovingURL, world.DatabaseURL(MovingHost, DatabasePassword))
		s.Exits(0, "init demo --yes --admin-cidrs 127.0.0.0/8 --cloud "+c.Name+" "+c.flags+" "+flags)
		if c == InitPool {
			s.addSpares(own[2:])
		}
		story(s)
	})
}

// addSpares gives the pool machines for more nodes, for the other flavor and for the other zone.
func (s *Initial) addSpares(spares []world.Box) {
	s.Read("pool.yaml", &s.Pool)
	all, c := s.Pool.Spec.Machines, s.Cloud
	all[0].Zone, all[1].Zone = c.home, c.home
	plane, node := all[0].Flavor, all[1].Flavor
	for i, is := range [][2]string{
		{plane, c.home}, {plane, c.home}, {plane, c.home}, {node, c.home}, {node, c.home}, {c.Flavor, c.home}, {plane, c.Zone}, {node, c.Zone},
	} {
		b := spares[i]
		all = append(all, cluster.PoolMachine{Name: b.Name, Address: b.Address, MAC: b.MAC, Flavor: is[0], Zone: is[1]})
	}
	s.Pool.Spec.Machines = all
	s.Write("pool.yaml", s.Pool)
}

func (s *Initial) Read(file string, into any) {
	text, err := os.ReadFile(file)
	s.Must(err)
	s.Must(yaml.Unmarshal(text, into))
}

func (s *Initial) Write(file string, value any) {
	text, err := yaml.Marshal(value)
	s.Must(err)
	s.Must(os.WriteFile(file, text, 0o600))
}

// Set edits the spec by lines such as "nodeGroups[].max: 3". A name that ends with [] is the first element of a list.
func (s *Initial) Set(lines string) {
	var doc map[string]any
	s.Read("demo.yaml", &doc)
	for line := range strings.Lines(lines) {
		s.Say("%s", strings.TrimSpace(line))
		field, text, _ := strings.Cut(line, ": ")
		var value any
		s.Must(yaml.Unmarshal([]byte(strings.NewReplacer(s.Values...).Replace(text)), &value))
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
	s.Write("demo.yaml", doc)
}

// Exits runs a command, and wants an exit code, some texts, and no broken promise.
func (s *Initial) Exits(code int, line string, texts ...string) string {
	s.T.Helper()
	a := s.Tell(strings.Fields(line)...)
	if a.Code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(a.Out+a.ErrOut, text) }) {
		s.T.Fatalf("ichor %s exits with %d, want %d and %q:\n%s%s", line, a.Code, code, texts, a.Out, a.ErrOut)
	}
	if broken := s.World.Violations(); len(broken) > 0 {
		s.T.Fatal(strings.Join(broken, "\n"))
	}
	return a.Out
}

// Of returns the machines of a group, or of all for "". Those of a pool have the flavor and zone that their owner knows.
func (s *Initial) Of(group string) (out []world.Machine) {
	for _, m := range s.World.Machines() {
		for _, e := range s.Pool.Spec.Machines {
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

func (s *Initial) Drift() ops.Drift {
	var d ops.Drift
	s.Must(json.Unmarshal([]byte(s.Tell("status", Demo, "--drift", "-o", "json").Out), &d))
	return d
}

func (s *Initial) WantNoDrift() {
	s.T.Helper()
	if d := s.Drift(); len(d.Differences)+len(d.Unknown) > 0 {
		s.T.Fatalf("drift: %v, unknown: %v", d.Differences, d.Unknown)
	}
}
