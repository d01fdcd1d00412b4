package lives

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// applyStory is a life in which people edit any field of a spec. The spec does not allow an outage of the only control plane.
type applyStory struct {
	*life
	spec cluster.Cluster
}

// tellApplyStory creates a cluster with one worker node by a command. After the story, its deletion has to leave nothing.
func tellApplyStory(t *testing.T, f file, create string, story func(*applyStory)) {
	synctest.Test(t, func(t *testing.T) {
		s := &applyStory{life: newLife(t, nil)}
		defer func() {
			if t.Failed() {
				t.Log(s.story())
			}
		}()
		var err error
		s.spec, _, err = decode.Cluster([]byte(f.String()))
		s.must(err)
		s.spec.Spec.Updates, s.spec.Spec.NodeGroups[0].Count = nil, new(1)
		s.command(0, create)
		story(s)
		s.command(0, "delete demo --yes")
		if machines, resources := s.world.Machines(), s.world.Resources(); len(machines)+len(resources) > 0 {
			t.Errorf("%d machines are left, and %q", len(machines), resources)
		}
	})
}

func (s *applyStory) text() string {
	out, err := json.Marshal(s.spec)
	s.must(err)
	return string(out)
}

// command runs a command with the spec as its input, and wants an exit code and texts.
func (s *applyStory) command(code int, line string, texts ...string) answer {
	s.t.Helper()
	s.say("  ichor %s", line)
	a := s.runWith(s.text(), strings.Fields(line)...)
	s.wantAnswer(a, code, texts...)
	return a
}

func (s *applyStory) wantAnswer(a answer, code int, texts ...string) {
	s.t.Helper()
	if a.code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(a.out+a.errOut, text) }) {
		s.t.Fatalf("exit code %d, want %d and %q:\n%s%s", a.code, code, texts, a.out, a.errOut)
	}
	s.check()
}

// background runs a command while the story goes on.
func (s *applyStory) background(line string) <-chan answer {
	s.say("  ichor %s", line)
	out, text := make(chan answer, 1), s.text()
	go func() { out <- s.runWith(text, strings.Fields(line)...) }()
	return out
}

// watched runs a command that has to succeed, and calls look several times during each call that changes the world.
func (s *applyStory) watched(look func(), line string, texts ...string) {
	s.t.Helper()
	run := s.background(line)
	for ; len(run) == 0; time.Sleep(100 * time.Millisecond) {
		look()
	}
	s.wantAnswer(<-run, 0, texts...)
}

func (s *applyStory) addGroup(name string) {
	g := s.spec.Spec.NodeGroups[0]
	g.Name, g.Min, g.Max, g.Count = name, 1, 2, new(1)
	s.spec.Spec.NodeGroups = append(s.spec.Spec.NodeGroups, g)
}

func (s *applyStory) removeGroup(name string) {
	s.spec.Spec.NodeGroups = slices.DeleteFunc(s.spec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name })
}

func (s *applyStory) scaleTo(group string, size int) {
	s.t.Helper()
	n := strconv.Itoa(size)
	s.command(0, "scale demo/"+group+" --wait --to "+n, n+" of "+n+" ready")
}

func (s *applyStory) wantNothingToDo() {
	s.t.Helper()
	s.command(0, "apply -f -", "nothing was changed")
}

// wantGroups wants these sizes in the cloud and in ichor status, with nodes that are ready and that no run holds.
func (s *applyStory) wantGroups(want map[string]int) {
	s.t.Helper()
	inCloud, inStatus := map[string]int{}, map[string]int{}
	for _, m := range s.world.Machines() {
		inCloud[m.Group]++
		if !m.Ready || m.Cordoned || m.Holder != "" || m.EtcdMember != m.ControlPlane {
			s.t.Errorf("%s is ready: %t, cordoned: %t, held by %q, in etcd: %t", m.Name, m.Ready, m.Cordoned, m.Holder, m.EtcdMember)
		}
	}
	var status struct {
		Phase  cluster.Phase
		Groups []api.GroupStatus
	}
	s.must(json.Unmarshal([]byte(s.command(0, "status demo -o json").out), &status))
	for _, g := range status.Groups {
		for _, m := range g.Members {
			inStatus[g.Group] += when(m.Phase == "ready" && m.ProviderID != "" && m.Address != "" && m.Lease == nil, 1)
		}
		if g.Role != cluster.RoleControlPlane && g.Template == nil {
			s.t.Errorf("the autoscaler has no template of group %s", g.Group)
		}
	}
	if !cmp.Equal(inCloud, want) || !cmp.Equal(inStatus, want) || status.Phase != cluster.PhaseReady {
		s.t.Fatalf("the cluster is %s; the cloud has %v and the status %v, want %v", status.Phase, inCloud, inStatus, want)
	}
}

// wantVersions wants the versions of the spec on all nodes.
func (s *applyStory) wantVersions() {
	s.t.Helper()
	for _, m := range s.world.Machines() {
		if m.Talos != s.spec.Spec.Talos.Version || m.Kubelet != s.spec.Spec.Kubernetes.Version {
			s.t.Errorf("%s has Talos %s and kubelet %s", m.Name, m.Talos, m.Kubelet)
		}
	}
}

// wantReplaced wants that all machines of a group are new, and have a flavor.
func (s *applyStory) wantReplaced(old []world.Machine, flavor string) {
	s.t.Helper()
	for _, m := range s.machines(old[0].Group) {
		if m.Flavor != flavor || slices.ContainsFunc(old, func(o world.Machine) bool { return o.Name == m.Name }) {
			s.t.Errorf("%s has the flavor %s, want a new machine with %s", m.Name, m.Flavor, flavor)
		}
	}
}

// wantEffects wants that a part of the story does exactly this to machines.
func (s *applyStory) wantEffects(want effects, part func()) {
	s.t.Helper()
	before := len(s.world.Events())
	part()
	if did := s.effectsSince(before); did != want {
		s.t.Fatalf("it did %+v, want %+v", did, want)
	}
}
