package changes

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// applyStory is a life in which people edit any field of a spec. The spec does not allow an outage of the only control plane.
type applyStory struct {
	*lives.Life
	spec cluster.Cluster
}

// tellApplyStory creates a cluster with one worker node by a command. After the story, its deletion has to leave nothing.
func tellApplyStory(t *testing.T, f lives.File, create string, story func(*applyStory)) {
	synctest.Test(t, func(t *testing.T) {
		s := &applyStory{Life: lives.NewLife(t, nil)}
		defer s.LogStory()
		var err error
		s.spec, _, err = decode.Cluster([]byte(f.String()))
		s.Must(err)
		s.spec.Spec.Updates, s.spec.Spec.NodeGroups[0].Count = nil, new(1)
		s.command(0, create)
		story(s)
		s.command(0, "delete demo --yes")
		if machines, resources := s.World.Machines(), s.World.Resources(); len(machines)+len(resources) > 0 {
			t.Errorf("%d machines are left, and %q", len(machines), resources)
		}
	})
}

func (s *applyStory) text() string {
	out, err := json.Marshal(s.spec)
	s.Must(err)
	return string(out)
}

// command runs a command with the spec as its input, and wants an exit code and texts.
func (s *applyStory) command(code int, line string, texts ...string) lives.Answer {
	s.T.Helper()
	s.Say("  ichor %s", line)
	a := s.RunWith(s.text(), strings.Fields(line)...)
	s.wantAnswer(a, code, texts...)
	return a
}

func (s *applyStory) wantAnswer(a lives.Answer, code int, texts ...string) {
	s.T.Helper()
	if a.Code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(a.Out+a.ErrOut, text) }) {
		s.T.Fatalf("exit code %d, want %d and %q:\n%s%s", a.Code, code, texts, a.Out, a.ErrOut)
	}
	s.Check()
}

// background runs a command while the story goes on.
func (s *applyStory) background(line string) <-chan lives.Answer {
	s.Say("  ichor %s", line)
	out, text := make(chan lives.Answer, 1), s.text()
	go func() { out <- s.RunWith(text, strings.Fields(line)...) }()
	return out
}

// watched runs a command that has to succeed, and calls look several times during each call that changes the world.
func (s *applyStory) watched(look func(), line string, texts ...string) {
	s.T.Helper()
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
	s.T.Helper()
	n := strconv.Itoa(size)
	s.command(0, "scale demo/"+group+" --wait --to "+n, n+" of "+n+" ready")
}

func (s *applyStory) wantNothingToDo() {
	s.T.Helper()
	s.command(0, "apply -f -", "nothing was changed")
}

// wantGroups wants these sizes in the cloud and in ichor status, with nodes that are ready and that no run holds.
func (s *applyStory) wantGroups(want map[string]int) {
	s.T.Helper()
	inCloud, inStatus := map[string]int{}, map[string]int{}
	for _, m := range s.World.Machines() {
		inCloud[m.Group]++
		if !m.Ready || m.Cordoned || m.Holder != "" || m.EtcdMember != m.ControlPlane {
			s.T.Errorf("%s is ready: %t, cordoned: %t, held by %q, in etcd: %t", m.Name, m.Ready, m.Cordoned, m.Holder, m.EtcdMember)
		}
	}
	var status struct {
		Phase  cluster.Phase
		Groups []api.GroupStatus
	}
	s.Must(json.Unmarshal([]byte(s.command(0, "status demo -o json").Out), &status))
	for _, g := range status.Groups {
		for _, m := range g.Members {
			inStatus[g.Group] += lives.When(m.Phase == "ready" && m.ProviderID != "" && m.Address != "" && m.Lease == nil, 1)
		}
		if g.Role != cluster.RoleControlPlane && g.Template == nil {
			s.T.Errorf("the autoscaler has no template of group %s", g.Group)
		}
	}
	if !cmp.Equal(inCloud, want) || !cmp.Equal(inStatus, want) || status.Phase != cluster.PhaseReady {
		s.T.Fatalf("the cluster is %s; the cloud has %v and the status %v, want %v", status.Phase, inCloud, inStatus, want)
	}
}

// wantVersions wants the versions of the spec on all nodes.
func (s *applyStory) wantVersions() {
	s.T.Helper()
	for _, m := range s.World.Machines() {
		if m.Talos != s.spec.Spec.Talos.Version || m.Kubelet != s.spec.Spec.Kubernetes.Version {
			s.T.Errorf("%s has Talos %s and kubelet %s", m.Name, m.Talos, m.Kubelet)
		}
	}
}

// wantReplaced wants that all machines of a group are new, and have a flavor.
func (s *applyStory) wantReplaced(old []world.Machine, flavor string) {
	s.T.Helper()
	for _, m := range s.Machines(old[0].Group) {
		if m.Flavor != flavor || slices.ContainsFunc(old, func(o world.Machine) bool { return o.Name == m.Name }) {
			s.T.Errorf("%s has the flavor %s, want a new machine with %s", m.Name, m.Flavor, flavor)
		}
	}
}

// wantEffects wants that a part of the story does exactly this to machines.
func (s *applyStory) wantEffects(want lives.Effects, part func()) {
	s.T.Helper()
	before := len(s.World.Events())
	part()
	if did := s.EffectsSince(before); did != want {
		s.T.Fatalf("it did %+v, want %+v", did, want)
	}
}
