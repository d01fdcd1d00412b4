//go:build systems

package pool

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

const name = "home"

// story is a system with four machines: three control planes and a worker.
type story struct {
	*e2e.System
	// last is how the machines were after the last step.
	last    stack.MachinePool
	secrets canary.Set
}

func TestClusterOnOwnMachines(t *testing.T) {
	t.Parallel()
	s := &story{System: e2e.Start(t, e2e.Options{})}
	var err error
	if s.last, err = stack.StartMachines(t.Context(), s.CloudURL, 4, e2e.NewTalos); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"init only reads", s.initOnlyReads},
		{"apply", s.apply},
		{"give a worker back", func() { s.scale(0) }},
		{"take it again", func() { s.scale(1) }},
		{"the shared address moves", s.sharedAddressMoves},
		{"export and release", s.release},
		{"import", s.importAgain},
		{"delete", s.delete},
		{"no secret", s.noSecret},
	} {
		stack.Step(t, step.name, func(t *testing.T) {
			s.On(t)
			t.Cleanup(func() {
				if pool, err := s.MachinePool(context.WithoutCancel(t.Context())); t.Failed() {
					t.Logf("the machines (%v):\n%s", err, pool)
				}
			})
			step.run()
		})
	}
}

func (s *story) must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

func (s *story) machines() stack.MachinePool {
	s.T.Helper()
	pool, err := s.MachinePool(s.T.Context())
	s.must(err)
	return pool
}

// edit replaces the first occurrence of a text in a file that ichor init has written.
func (s *story) edit(file, old, text string) {
	s.T.Helper()
	file = filepath.Join(s.Dir(), file)
	body, err := os.ReadFile(file)
	if s.must(err); !strings.Contains(string(body), old) {
		s.T.Fatalf("%s lacks %q:\n%s", file, old, body)
	}
	s.must(os.WriteFile(file, []byte(strings.Replace(string(body), old, text, 1)), 0o600))
}

// wantMembers requires that the first machines have a config, and that the others are free and in maintenance mode. The machines and ichor must agree.
func (s *story) wantMembers(count int) {
	s.T.Helper()
	var listed []struct{ State cluster.ClaimState }
	s.must(json.Unmarshal([]byte(s.Ichor(e2e.OK, nil, "machines", "list", "-f", "pool.yaml", "-o", "json").Stdout), &listed))
	now := s.machines()
	if len(listed) != len(now.Machines) {
		s.T.Fatalf("ichor machines list shows %v", listed)
	}
	for i, m := range now.Machines {
		state, claim := stack.Configured, cluster.ClaimMember
		if i >= count {
			state, claim = stack.Maintenance, cluster.ClaimFree
		}
		if m.State != state || listed[i].State != claim {
			promise.NoLeak.If(i >= count).Errorf(s.T, "%s is %s and %s, want %s and %s", m.Address, m.State, listed[i].State, state, claim)
		}
	}
	s.must(now.CheckSince(s.last))
	s.last = now
}

// checkNodes returns an error unless the API at the shared address has a Ready node for each of the first machines, and no other.
func (s *story) checkNodes(ctx context.Context, count int) error {
	nodes, err := s.Kube(name).CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	var got, want []string
	for _, n := range nodes.Items {
		ready := slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		})
		waits := slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return strings.HasSuffix(t.Key, "/uninitialized") })
		got = append(got, fmt.Sprint(n.Name, " ", n.Status.Addresses[0].Address, " ready ", ready && !waits && !n.Spec.Unschedulable,
			" identified ", strings.HasPrefix(n.Spec.ProviderID, "ichor://"+n.Name)))
	}
	for i, m := range s.last.Machines[:count] {
		want = append(want, fmt.Sprintf("node-%06d %s ready true identified true", i+1, m.Address))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		return fmt.Errorf("nodes (-want +got):\n%s", diff)
	}
	return nil
}

func (s *story) initOnlyReads() {
	s.Ichor(e2e.OK, []string{"Wrote home.yaml and pool.yaml."}, append([]string{"init", name}, s.last.InitFlags()...)...)
	s.wantMembers(0)
}

func (s *story) apply() {
	s.edit("home.yaml", "min: 1", "min: 0\n      count: 1")
	patch := fmt.Sprintf("patches: [{inline: 'machine: {env: {CANARY: %s}}'}, {file: passwords.yaml}]", s.secrets.Plant("a patch of a machine"))
	s.must(os.WriteFile(filepath.Join(s.Dir(), "passwords.yaml"), s.passwords(), 0o600))
	s.must(os.WriteFile(filepath.Join(s.Dir(), "manifest.yaml"), s.inlineManifest(), 0o600))
	s.edit("home.yaml", "  controlPlane:\n", "  controlPlane:\n    patches: [{file: manifest.yaml}]\n")
	s.edit("pool.yaml", "flavor: worker", "flavor: worker\n      "+patch)
	s.Ichor(e2e.OK, nil, "apply", "-f", "home.yaml", "--yes")
	s.wantMembers(4)
	s.must(s.checkNodes(s.T.Context(), 4))
	s.WantReady(name, map[string]int{cluster.ControlPlaneGroup: 3, "general": 1})
	if got, want := s.Status(name).Endpoint, "https://"+s.last.VIP+":6443"; got != want {
		s.T.Errorf("the endpoint is %s, want %s", got, want)
	}
	s.Ichor(e2e.OK, []string{"No changes"}, "plan", "-f", "home.yaml")
	s.UntilBackedUp(name) // so that its history and its files are searched

	st := s.Store()
	rec, _, err := st.Record(s.T.Context(), name)
	s.must(err)
	bundle, err := st.GetObject(s.T.Context(), rec.Pinned.Bundle)
	s.must(err)
	if s.secrets.AddDocument("the PKI bundle", bundle.Reveal()); len(s.secrets.Names()) < 9 {
		s.T.Fatalf("the secrets are only %v", s.secrets.Names())
	}
}

func (s *story) scale(workers int) {
	s.Ichor(e2e.OK, nil, "scale", name+"/general", "--to", fmt.Sprint(workers), "--wait")
	s.wantMembers(3 + workers)
	s.must(s.checkNodes(s.T.Context(), 3+workers))
	if workers == 0 {
		s.Ichor(e2e.OK, []string{s.last.Machines[3].MAC}, "machines", "inspect", s.last.Machines[3].Address)
	}
}

// sharedAddressMoves switches off the control plane that has it.
func (s *story) sharedAddressMoves() {
	i := slices.IndexFunc(s.last.Machines, func(m stack.OwnMachine) bool { return m.Logged("[vip] enabled") > m.Logged("[vip] removed") })
	if i < 0 {
		s.T.Fatal("no machine has the shared address")
	}
	s.must(s.Power(s.T.Context(), s.last.Machines[i], "off"))
	stack.Eventually(s.T, "another control plane answers", func(ctx context.Context) error {
		return stack.Knock(ctx, "127.0.0.1", "https://"+s.last.VIP+":6443")
	})
	s.must(s.Power(s.T.Context(), s.last.Machines[i], "on"))
	s.Until("it has booted", func() bool { return len(s.machines().In(stack.Configured)) == 4 })
	s.last.Machines[i].Console = s.machines().Machines[i].Console // with the boot that this step has caused
	stack.Eventually(s.T, "all nodes are ready", func(ctx context.Context) error { return s.checkNodes(ctx, 4) })
}

func (s *story) delete() {
	s.Ichor(e2e.OK, nil, "delete", name, "--yes", "--reset-imported")
	s.wantMembers(0)
	s.WantEmpty()
}

func (s *story) noSecret() {
	s.WantNoSecret(&s.secrets, canary.TemporalOptions{Queries: []string{api.QueryProgress, api.QueryGroup}}, "in the end")
}
