//go:build systems

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/ichor-project/ichor/internal/model/cluster"
	rolls "github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// Every applyEvery-th seed, beginning with firstApply, applies edited specs instead of an upgrade.
	applyEvery, firstApply = 5, 3
	// applyTimeout limits one of them. Control planes join and leave one by one.
	applyTimeout = 12 * time.Minute
	// planes is how many control planes the cluster has before and after each seed.
	planes = 3
	// extra is a node group that edits add, resize and remove, and note a manifest with a ConfigMap of that name.
	extra, note = "extra", "note"
)

// applyFiles edits the spec and applies it, and then again with the former number of control planes: three, one and
// three, or three, five and three. The worker is killed at random, and no other fault happens. The workload never has
// fewer pods than its disruption budget demands.
func (s *upgrading) applyFiles(t *testing.T, seed uint64, dice *rand.Rand) {
	budget, passed := s.keepBudget(t), map[string]int{}
	other := []int{5, 1}[seed/applyEvery%2]
	for i, count := range []int{other, planes} {
		ctx, cancel := context.WithTimeout(t.Context(), applyTimeout)
		defer cancel()
		st := &faultSchedule{ctx: ctx, seed: seed, passed: passed, left: 2 + dice.IntN(4), faults: []*fault{budget}}
		was := s.Spec.Spec
		s.Spec.Spec = edit(was, dice, count, s.Flavors(), s.note)
		if i == 0 {
			s.Spec.Spec.Talos.Extensions = extensions(seed)
		} else if s.kubernetes+1 < len(kubernetesSteps) && dice.IntN(2) == 0 {
			s.kubernetes++
			s.Spec.Spec.Kubernetes.Version = kubernetesSteps[s.kubernetes]
		}
		s.Most[cluster.ControlPlaneGroup] = max(s.Most[cluster.ControlPlaneGroup], count)
		s.wantSpec(t, st, was, dice)
		enough := s.watchBudget(ctx)
		s.run(ctx, t, st)
		if err := enough(); err != nil {
			promise.Budget.Errorf(t, "seed %d: %v", seed, err)
		}
	}
	var again api.ApplyResult
	s.Finish(t, cluster.LifecycleID(harness.Cluster), api.TypeApplyCluster, api.ApplyInput{Cluster: s.Spec}, &again)
	if !again.Unchanged {
		t.Errorf("seed %d: the same spec once more: %s", seed, again.Message)
	}
}

// wantSpec makes the spec the goal of a schedule.
func (s *upgrading) wantSpec(t *testing.T, st *faultSchedule, was cluster.Spec, dice *rand.Rand) {
	t.Helper()
	want := s.Spec.Spec
	in := api.ApplyInput{
		Cluster: s.Spec, Removals: api.Removals{Shrink: true, Prune: true},
		Strategy: upgradeplan.UpgradeStrategy{
			Stable: cluster.Duration(time.Millisecond), MaxUnavailable: fmt.Sprint(1 + dice.IntN(2)), DrainTimeout: cluster.Duration(time.Minute),
		},
	}
	for _, g := range rolls.RemovedGroups(was, want) {
		in.RemoveGroups = append(in.RemoveGroups, g.Name)
	}
	var fields []string
	for _, c := range rolls.ChangedFields(was, want, nil) {
		fields = append(fields, fmt.Sprintf("%s: %q to %q", strings.TrimPrefix(c.Field, "spec."), c.From, c.To))
	}
	leaders := max(was.ControlPlane.Replicas-want.ControlPlane.Replicas, 0)
	if was.ControlPlane.Flavor != want.ControlPlane.Flavor {
		leaders = was.ControlPlane.Replicas
	}
	st.want = upgradeWant{what: strings.Join(fields, ", "), kind: api.TypeApplyCluster, input: in, kubernetes: want.Kubernetes.Version, leaders: leaders}
	if slices.Equal(was.Talos.Extensions, want.Talos.Extensions) {
		return
	}
	var err error
	if st.want.schematic, err = s.schematic(st.ctx, want.Talos.Extensions); err != nil {
		t.Fatal(err)
	}
	st.want.leaders++
}

// edit returns the spec with so many control planes, and with other node groups, flavors, administrators and manifests
// at random.
func edit(s cluster.Spec, dice *rand.Rand, count int, flavors [2]string, manifest cluster.Manifest) cluster.Spec {
	s.NodeGroups, s.Manifests = slices.Clone(s.NodeGroups), slices.Clone(s.Manifests)
	another := func(flavor string) string {
		if flavor == flavors[0] {
			return flavors[1]
		}
		return flavors[0]
	}
	// Five would be replaced one by one for minutes.
	if max(count, s.ControlPlane.Replicas) < 5 && dice.IntN(3) == 0 {
		s.ControlPlane.Flavor = another(s.ControlPlane.Flavor)
	}
	s.ControlPlane.Replicas = count
	if dice.IntN(3) == 0 {
		s.NodeGroups[0].Flavor = another(s.NodeGroups[0].Flavor)
	}
	i := slices.IndexFunc(s.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == extra })
	switch {
	case i < 0 && dice.IntN(4) > 0:
		g := s.NodeGroups[0]
		g.Name = extra
		i, s.NodeGroups = len(s.NodeGroups), append(s.NodeGroups, g)
		fallthrough
	case i >= 0 && dice.IntN(2) == 0:
		size := 1 + dice.IntN(2)
		s.NodeGroups[i].Min, s.NodeGroups[i].Max, s.NodeGroups[i].Count = size, size, new(size)
	case i >= 0:
		s.NodeGroups = slices.Delete(s.NodeGroups, i, i+1)
	}
	s.Network.AdminCIDRs = append(slices.Clone(s.Network.AdminCIDRs[:1]), [][]string{nil, {harness.FormerOffice}, {harness.NewOffice}}[dice.IntN(3)]...)
	if i := slices.IndexFunc(s.Manifests, func(m cluster.Manifest) bool { return m.Name == manifest.Name }); i >= 0 {
		s.Manifests = slices.Delete(s.Manifests, i, i+1)
	} else {
		s.Manifests = append(s.Manifests, manifest)
	}
	return s
}

// checkSpec returns an error unless machines, administrators, etcd and the objects of manifests are as the spec says.
func (s *upgrading) checkSpec(ctx context.Context) error {
	spec := s.Spec.Spec
	state, err := s.State(ctx)
	if err != nil {
		return err
	}
	flavors := map[string]string{cluster.ControlPlaneGroup: spec.ControlPlane.Flavor}
	for _, g := range spec.NodeGroups {
		flavors[g.Name] = g.Flavor
	}
	var wrong []error
	for _, m := range state.Machines() {
		if want := flavors[m.Tags[cluster.TagGroup]]; m.Detail != want {
			wrong = append(wrong, fmt.Errorf("%s has the flavor %s, want %s", m.Name, m.Detail, want))
		}
	}
	admitted, err := s.Admitted(ctx)
	for _, office := range []string{harness.FormerOffice, harness.NewOffice} {
		if err != nil || strings.Contains(admitted, office) != slices.Contains(spec.Network.AdminCIDRs, office) {
			wrong = append(wrong, fmt.Errorf("administrators are %v, the cloud admits %s (%w)", spec.Network.AdminCIDRs, admitted, err))
		}
	}
	r, err := quorum.Fetch(ctx, s.CloudURL)
	if e, n := present(r).Now, spec.ControlPlane.Replicas; err != nil || e.Members != n || e.Voters != n || e.Healthy != n {
		wrong = append(wrong, fmt.Errorf("etcd is to have %d voters: %+v (%w)", n, e, err))
	}
	_, err = s.kube.CoreV1().ConfigMaps(metav1.NamespaceDefault).Get(ctx, note, metav1.GetOptions{})
	applied := slices.ContainsFunc(spec.Manifests, func(m cluster.Manifest) bool { return m.Name == note })
	if err != nil && !apierrors.IsNotFound(err) || applied != (err == nil) {
		wrong = append(wrong, fmt.Errorf("the spec has the manifest %s: %t; its object: %w", note, applied, err))
	}
	return errors.Join(wrong...)
}

// keepBudget demands one pod of the workload until the end of the test. It explains an upgrade that waits for the budget.
func (s *upgrading) keepBudget(t *testing.T) *fault {
	t.Helper()
	const name = web + "-minimum"
	budgets := s.kube.PolicyV1().PodDisruptionBudgets(metav1.NamespaceDefault)
	ctx, cancel := context.WithTimeout(t.Context(), settleTimeout)
	defer cancel()
	_, err := budgets.Create(ctx, &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: policyv1.PodDisruptionBudgetSpec{
			MinAvailable: new(intstr.FromInt32(1)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": web}},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := budgets.Delete(context.WithoutCancel(ctx), name, metav1.DeleteOptions{}); err != nil {
			t.Errorf("delete the budget: %v", err)
		}
	})
	for {
		b, err := budgets.Get(ctx, name, metav1.GetOptions{})
		if err == nil && b.Status.DisruptionsAllowed == 1 {
			return &fault{kind: "budget of one pod", says: []string{"budget", web}}
		}
		if waited := pause(ctx); waited != nil {
			t.Fatalf("the workload does not have two pods: %+v, %v", b, err)
		}
	}
}

// watchBudget counts the pods of the workload all the time. The function that it returns ends that, and returns an error
// if there was a time without any.
func (s *upgrading) watchBudget(ctx context.Context) (enough func() error) {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() {
		var lack error
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				result <- lack
				return
			case <-tick.C:
			}
			list, err := s.kube.CoreV1().Pods(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{LabelSelector: "app=" + web})
			if err != nil || slices.ContainsFunc(list.Items, serves) {
				continue // without an answer nothing is known
			}
			var pods []string
			for _, p := range list.Items {
				pods = append(pods, fmt.Sprintf("%s on %s %s", p.Name, p.Spec.NodeName, p.Status.Phase))
			}
			lack = fmt.Errorf("the budget demands one pod of the workload, and at %s none was there: %v", time.Now().Format(time.StampMilli), pods)
		}
	}()
	return func() error { cancel(); return <-result }
}

// serves reports whether a pod does its work. While a kubelet restarts, only the condition Ready goes.
func serves(p corev1.Pod) bool {
	return p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.ContainersReady && c.Status == corev1.ConditionTrue
	})
}
