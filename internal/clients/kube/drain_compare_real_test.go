//go:build systems

package kube_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/kubectl/pkg/drain"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// How a drain ends.
const (
	drained = "drained"
	refused = "refused"
	waits   = "waits"
)

// outcome is how a drain has ended, and which of the pods that it found are gone, by their apps.
type outcome struct {
	End  string
	Gone []string
}

// Who drains: kubectl, and Ichor for a node that stays and for one whose machine is deleted.
var drainers = []string{"kubectl", "stays", "deleted"}

// comparison has pods and budgets, and what kubectl does with them. Each of differs is in docs/reference/disruptions.md.
type comparison struct {
	name     string
	settings cluster.DrainSettings
	fill     func(*lot)
	// meanwhile is done after the cordon, once Ichor or kubectl has been refused an eviction.
	meanwhile func(*lot)
	// returning are apps whose successors come to the drained node.
	returning []string
	want      outcome
	differs   map[string]outcome
}

var comparisons = []comparison{
	{
		name: "ordinary",
		fill: func(l *lot) {
			l.deployment("web", 1)
			l.statefulSet("db")
			l.daemonSet("agent")
			l.pod("static", l.mirror)
			l.pod("finished")
			l.deployment("scratch", 1, withEmptyDir)
			l.deployment("tolerant", 1, l.tolerant)
			l.deployment("pinned", 1, func(p *corev1.PodSpec) { p.NodeName = l.name })
			l.deployment("pair", 2)
			l.budget("pair", "pair", 1, policyv1.PodDisruptionBudgetSpec{MaxUnavailable: number(1)})
			l.deployment("unready", 1)
			l.budget("unready", "unready", 0, policyv1.PodDisruptionBudgetSpec{MinAvailable: number(1), UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow)})
		},
		meanwhile: func(l *lot) { l.node(l.name + "-spare") }, // the second of the pair may go when the first runs there
		returning: []string{"pinned", "tolerant"},
		want:      outcome{drained, []string{"db", "finished", "pair", "pair", "pinned", "scratch", "tolerant", "unready", "web"}},
	},
	{
		name: "bare", fill: func(l *lot) { l.deployment("web", 1); l.pod("bare") },
		want: outcome{End: refused}, differs: map[string]outcome{"deleted": {waits, []string{"web"}}},
	},
	{
		name: "forced", settings: cluster.DrainSettings{Force: true, Grace: cluster.Duration(time.Second)},
		fill: func(l *lot) { l.pod("bare") }, want: outcome{drained, []string{"bare"}},
	},
	{
		name: "data", settings: cluster.DrainSettings{DeleteEmptyDir: new(false)},
		fill: func(l *lot) { l.deployment("web", 1); l.deployment("scratch", 1, withEmptyDir) },
		want: outcome{End: refused}, differs: map[string]outcome{"deleted": {waits, []string{"web"}}},
	},
	{
		name: "frozen",
		fill: func(l *lot) {
			l.deployment("web", 1)
			l.deployment("frozen", 1)
			l.budget("frozen", "frozen", 0, policyv1.PodDisruptionBudgetSpec{MinAvailable: number(1)})
		},
		want: outcome{waits, []string{"web"}},
	},
	{
		name: "twice",
		fill: func(l *lot) {
			l.deployment("web", 1)
			l.deployment("twice", 1)
			// Their counts do not matter, and the controller updates only one of them when the pod changes.
			guard(l.t, l.api, l.name, "first", "twice", policyv1.PodDisruptionBudgetSpec{MaxUnavailable: number(1)})
			guard(l.t, l.api, l.name, "second", "twice", policyv1.PodDisruptionBudgetSpec{MaxUnavailable: number(1)})
		},
		want: outcome{refused, []string{"web"}}, differs: map[string]outcome{"stays": {waits, []string{"web"}}, "deleted": {waits, []string{"web"}}},
	},
	{
		name: "operator",
		fill: func(l *lot) {
			l.pod("primary", l.ofOperator)
			l.budget("primary", "primary", 0, policyv1.PodDisruptionBudgetSpec{MinAvailable: number(1)})
		},
		meanwhile: func(l *lot) { l.relabel("primary", "replica") },
		want:      outcome{drained, []string{"primary"}},
	},
}

// likeKubectl drains the same pods and budgets with kubectl's package and with Ichor, each on a node of its own, with the real
// controllers and the real scheduler. Only make test-drain runs more than the first comparison.
func likeKubectl(t *testing.T, c *kube.Client, config *rest.Config) {
	comparisons := comparisons
	if os.Getenv("ICHOR_TEST_DRAINS") != "all" {
		comparisons = comparisons[:1]
	}
	config = rest.CopyConfig(config)
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	playKubelets(t, api)
	lots := map[string]*lot{}
	for _, tc := range comparisons {
		for _, by := range drainers {
			l := newLot(t, api, tc.name+"-"+by)
			tc.fill(l)
			lots[l.name] = l
		}
	}
	for _, tc := range comparisons {
		for _, by := range drainers {
			t.Run(tc.name+"/"+by, func(t *testing.T) {
				l := lots[tc.name+"-"+by]
				l.t = t
				l.settle()
				want, differs := tc.differs[by]
				if !differs {
					want = tc.want
				}
				meanwhile := sync.OnceFunc(func() {
					if tc.meanwhile != nil {
						tc.meanwhile(l)
					}
				})
				// held is called while evictions are refused, and says whether that is the end.
				held := func() bool { meanwhile(); return want.End == waits && len(l.gone()) >= len(want.Gone) }
				var end string
				if by == "kubectl" {
					end = l.byKubectl(tc.settings.Options(), held)
				} else {
					d := live.Drain{Node: live.NodeID{Name: l.name}, ID: "first", Final: by == "deleted", Options: tc.settings.Options()}
					end = l.byIchor(c, d, held)
					l.wantSuccessorsToStay(c, d, tc.returning)
				}
				if diff := cmp.Diff(want, outcome{end, l.gone()}); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			})
		}
	}
}

// onWrite is told of each text that is written to it.
type onWrite func()

func (f onWrite) Write(text []byte) (int, error) { f(); return len(text), nil }

// byKubectl does what kubectl drain --ignore-daemonsets does, but for its warnings.
func (l *lot) byKubectl(opts cluster.DrainOptions, held func() bool) string {
	ctx, cancel := context.WithCancel(l.t.Context())
	defer cancel()
	helper := &drain.Helper{
		Ctx: ctx, Client: l.api, Force: opts.Force, DeleteEmptyDirData: opts.DeleteEmptyDir, GracePeriodSeconds: opts.GraceSeconds,
		IgnoreAllDaemonSets: true, Timeout: kubetest.Patience, EvictErrorRetryDelay: 200 * time.Millisecond, Out: io.Discard,
		ErrOut: onWrite(func() {
			if held() {
				cancel()
			}
		}),
	}
	l.must(cordon(ctx, l.api, l.name, true))
	list, refusals := helper.GetPodsForDeletion(l.name)
	if len(refusals) > 0 {
		return refused
	}
	switch err := helper.DeleteOrEvictPods(list.Pods()); {
	case ctx.Err() != nil:
		return waits
	case err != nil:
		return refused
	}
	return drained
}

func (l *lot) byIchor(c *kube.Client, d live.Drain, held func() bool) (end string) {
	ctx := l.t.Context()
	if d.Final {
		kubetest.Eventually(l.t, "cordon", func() error { _, err := c.NodeObjects.CordonNode(ctx, d.Node); return err }, fault.Conflict)
	} else {
		l.must(c.NodeObjects.HoldNode(ctx, l.name, "upgrade", true))
	}
	kubetest.Eventually(l.t, "drain", func() error {
		left, err := c.Drainer.DrainRound(ctx, d)
		switch {
		case fault.Is(err, fault.Invalid):
			end = refused
		case err != nil:
			return err
		case len(left.Pods)+len(left.Volumes) == 0:
			end = drained
		case slices.ContainsFunc(left.Pods, func(p live.RemainingPod) bool { return !strings.HasPrefix(p.Why, "is terminating") }) && held():
			end = waits
		default:
			return fault.New(fault.NotYet, "drain", "%+v", left)
		}
		return nil
	}, fault.NotYet, fault.RateLimited)
	return end
}

// wantSuccessorsToStay requires that a later attempt of the drain leaves the pods that have come back, and that the next drain does not.
func (l *lot) wantSuccessorsToStay(c *kube.Client, d live.Drain, apps []string) {
	if len(apps) == 0 {
		return
	}
	kubetest.Eventually(l.t, "pods come back", func() error {
		for _, app := range apps {
			if !slices.ContainsFunc(l.pods(), func(p corev1.Pod) bool { return p.Labels["app"] == app && p.DeletionTimestamp == nil }) {
				return fault.New(fault.NotYet, "pods", "none of %s", app)
			}
		}
		return nil
	}, fault.NotYet)
	for i, want := range []int{0, len(apps)} {
		left, err := c.Drainer.DrainRound(l.t.Context(), d)
		if err != nil || len(left.Pods) != want {
			l.t.Errorf("drain %s: want %d pods, got %+v, %v", d.ID, want, left, err)
		}
		d.ID = fmt.Sprint("next-", i)
	}
}
