//go:build systems

package upgrade

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes/fake"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	rolls "github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func second(n int) time.Time { return time.Unix(int64(n), 0) }

func quorumEvent(n int, what, leader string, healthy int) quorum.Event {
	return quorum.Event{At: second(n), What: what, Sample: quorum.Sample{Members: 3, Voters: 3, Healthy: healthy, Leader: leader}}
}

func absence(member string, from, to int, sent bool) quorum.Absence {
	a := quorum.Absence{Member: member, Since: second(from), Sent: sent, Cause: "reboot"}
	if to > 0 {
		a.Until = second(to)
	}
	return a
}

// quorumCases are events of etcd during an upgrade.
var quorumCases = []struct {
	name  string
	talos bool
	c     quorum.Cluster
	want  string // empty: nothing is wrong
}{
	{name: "nothing happened", c: quorum.Cluster{}},
	{
		name: "one after the other", talos: true,
		c: quorum.Cluster{LeaderChanges: 1, Absences: []quorum.Absence{absence("b", 1, 2, true), absence("c", 2, 3, true), absence("a", 4, 5, true)}},
	},
	{
		name: "quorum lost", talos: true,
		c:    quorum.Cluster{LeastMargin: -1, Losses: []quorum.Loss{{Since: second(1), Cause: "b stopped"}}},
		want: "the quorum was lost",
	},
	{
		name: "quorum lost, by the margin alone", talos: true,
		c:    quorum.Cluster{LeastMargin: -2},
		want: "the quorum was lost by 2",
	},
	{
		name: "two taken out at once", talos: true,
		c:    quorum.Cluster{Absences: []quorum.Absence{absence("b", 1, 3, true), absence("c", 2, 4, true)}},
		want: "c was taken out while b was out",
	},
	{
		name: "two taken out in one moment", talos: true,
		c:    quorum.Cluster{Absences: []quorum.Absence{absence("b", 1, 3, true), absence("c", 1, 4, true)}},
		want: "c was taken out while b was out",
	},
	{
		name: "one taken out while another one never came back", talos: true,
		c:    quorum.Cluster{Absences: []quorum.Absence{absence("b", 1, 0, true), absence("c", 9, 10, true)}},
		want: "c was taken out while b was out",
	},
	{
		name: "one taken out while a fault keeps another one's voter away", talos: true,
		c: quorum.Cluster{
			Absences: []quorum.Absence{absence("b", 1, 0, false), absence("c", 2, 3, true)},
			Events:   []quorum.Event{quorumEvent(1, "b is away", "a", 2), quorumEvent(2, "c is away", "a", 2)},
		},
		want: "2 of 3 voters were healthy",
	},
	{
		name: "one taken out while a kubelet starts after a fault", talos: true,
		c: quorum.Cluster{
			Absences: []quorum.Absence{absence("b", 1, 0, false), absence("c", 2, 3, true)},
			Events:   []quorum.Event{quorumEvent(1, "b is away", "a", 2), quorumEvent(2, "c is away", "a", 3)},
		},
	},
	{
		name: "a fault hits one while another one is out", talos: true,
		c: quorum.Cluster{Absences: []quorum.Absence{absence("b", 1, 5, true), absence("c", 2, 3, false)}},
	},
	{
		name: "one leader too many, of which one is allowed", talos: true,
		c: quorum.Cluster{LeaderChanges: 2},
	},
	{
		name: "every node led once", talos: true,
		c:    quorum.Cluster{LeaderChanges: 3},
		want: "3 leaders followed each other, 0 of them forced",
	},
	{
		name: "leaders without a reboot",
		c:    quorum.Cluster{LeaderChanges: 2},
		want: "2 leaders followed each other",
	},
	{
		name: "a leader that a fault took out", talos: true,
		c: quorum.Cluster{
			LeaderChanges: 4, Absences: []quorum.Absence{absence("a", 1, 3, false)},
			Events: []quorum.Event{quorumEvent(0, "begun", "a", 3), quorumEvent(1, "a is away", "a", 3), quorumEvent(2, "a stopped", "b", 2)},
		},
	},
}

// TestChaosUpgradeChecks requires that checkQuorum reports each kind of damage to etcd, and
// nothing else.
func TestChaosUpgradeChecks(t *testing.T) {
	t.Parallel()
	now := quorum.Sample{Members: 3, Voters: 3, Healthy: 3, Quorum: true, Leader: "a"}
	for _, tc := range quorumCases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			tc.c.Name, tc.c.Now = "etcd", now
			leaders := 0
			if tc.talos {
				leaders = 1
			}
			err := checkQuorum(quorum.Report{Clusters: []quorum.Cluster{tc.c}}, leaders)
			switch {
			case tc.want == "" && err != nil:
				t.Errorf("without damage: %v", err)
			case tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)):
				t.Errorf("got %v, want an error with %q", err, tc.want)
			}
		})
	}
	two := quorum.Report{Clusters: []quorum.Cluster{{Name: "etcd", Now: now}, {Name: "twin", Now: now}}}
	if err := checkQuorum(two, 1); err == nil || !strings.Contains(err.Error(), "2 etcd clusters") {
		t.Errorf("two etcd clusters: %v", err)
	}
}

// TestChaosUpgradeReports requires that explains accepts only reports of faults that have begun.
func TestChaosUpgradeReports(t *testing.T) {
	t.Parallel()
	hang := &fault{kind: "hang", node: "demo-cp-aaaaa", says: []string{"answer"}}
	budget := &fault{kind: "budget", says: []string{"budget"}}
	st := &faultSchedule{ctx: t.Context(), faults: []*fault{hang, budget}}
	wants := func(text string, explained bool) {
		t.Helper()
		if err := st.explains(text); (err == nil) != explained {
			t.Errorf("%q: %v", text, err)
		}
	}
	wants("demo-cp-aaaaa does not answer", false) // nothing has happened yet
	hang.began()
	wants("demo-cp-aaaaa does not answer", true)
	wants("demo-cp-bbbbb does not answer", false)
	wants("demo-cp-aaaaa is tired", false)
	wants("pod web: disruption budget", false)
	budget.began()
	wants("pod web: disruption budget", true)
}

// TestChaosUpgradeDraws requires that 200 seeds have every kind of fault, and one seed none.
func TestChaosUpgradeDraws(t *testing.T) {
	t.Parallel()
	seen, none := map[string]int{}, 0
	const many = 200
	for seed := range uint64(many) {
		dice := rand.New(rand.NewPCG(seed+1, 0)) // reproducible by seed, not secret
		k := &faultGenerator{
			upgrading: &upgrading{kube: fake.NewClientset()}, dice: dice, talos: (seed+1)%kubernetesEvery != 0,
			planes: []string{"cp-a", "cp-b", "cp-c"}, works: []string{"w-a", "w-b"},
		}
		all := k.draw()
		if len(all) == 0 {
			none++
		}
		for _, x := range all {
			seen[x.kind]++
		}
	}
	t.Logf("%d seeds: %d without a fault, %v", many, none, seen)
	for _, kind := range []string{
		"hang", "old slot", "exit code 1", "exit code 4", "silent installer", "broken stream", "lost answer to reboot", "lost answer to apply",
		"slow boot", "no pulls", "full disk", "alarm", "learner", "budget", "worker off", "control plane off", "deleted by hand",
	} {
		if seen[kind] == 0 {
			t.Errorf("no seed draws %s", kind)
		}
	}
	if none == 0 {
		t.Error("no seed is without a fault")
	}
}

// TestChaosUpgradeEdits requires that the edits of 200 seeds change every field that they can change, and that each results
// in a valid spec that the cluster can get.
func TestChaosUpgradeEdits(t *testing.T) {
	t.Parallel()
	home, root, _, err := stack.Suite()
	if err != nil {
		t.Fatal(err)
	}
	c, err := home.Spec(root, harness.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	seen, dice := map[string]int{}, rand.New(rand.NewPCG(1, 0)) // reproducible, not secret
	for i := range 200 {
		was := c.Spec
		c.Spec = edit(was, dice, []int{1, planes, 5, planes}[i%4], [2]string{"flex-8-4", "flex-16-4"},
			cluster.Manifest{Name: note, Source: cluster.Source{Inline: "{}"}})
		if problems := validate.Cluster(c); len(problems) > 0 {
			t.Fatalf("%+v: %v", c.Spec, problems)
		}
		for _, f := range rolls.ChangedFields(was, c.Spec, nil) {
			if seen[f.Field]++; f.Effect == rolls.EffectRefused {
				t.Errorf("%s is refused: %s", f.Field, f.Note)
			}
		}
	}
	t.Logf("%v", seen)
	for _, field := range []string{
		"controlPlane.replicas", "controlPlane.flavor", "network.adminCIDRs", "nodeGroups[general].flavor", "nodeGroups[extra]", "nodeGroups[extra].max",
		"manifests[note]",
	} {
		if seen["spec."+field] == 0 {
			t.Errorf("no edit changes %s", field)
		}
	}
}
