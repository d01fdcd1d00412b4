package kubeact_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// drainingKube lets a test answer the rounds of a drain.
type drainingKube struct {
	fixture.KubeOf
	round func(live.Drain) (live.DrainState, error)
}

func (k drainingKube) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return k, nil
}

func (k drainingKube) DrainRound(_ context.Context, d live.Drain) (live.DrainState, error) {
	return k.round(d)
}

// bothDrains are the activities that drain.
var bothDrains = map[string]func(context.Context, *kubeact.Kube) (kubeact.DrainResult, error){
	"DrainNode": func(ctx context.Context, k *kubeact.Kube) (kubeact.DrainResult, error) {
		return k.DrainNode(ctx, kubeact.DrainNodeInput{Kube: wire.KubeTarget{Ref: fixture.Ref}, Name: "n"})
	},
	"DrainForWork": func(ctx context.Context, k *kubeact.Kube) (kubeact.DrainResult, error) {
		return k.DrainForWork(ctx, kubeact.DrainForWorkInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0])})
	},
}

// The last pod is gone after a minute. Its volume delays the end of the drain, and never makes it fail.
func TestDrainWaitsForVolumes(t *testing.T) {
	const never = 24 * time.Hour
	for _, tc := range []struct {
		name                  string
		detached, limit, took time.Duration
		noted                 bool
		then                  error // instead of the detachment
		want                  fault.Kind
	}{
		{name: "detached", detached: 2 * time.Minute, limit: 9 * time.Minute, took: 2 * time.Minute},
		{name: "stays attached", detached: never, limit: 9 * time.Minute, took: time.Minute + kubeact.VolumesTimeout, noted: true},
		{name: "the drain's time is over", detached: never, limit: 95 * time.Second, took: 90 * time.Second, noted: true},
		{name: "node gone", detached: 2 * time.Minute, then: fault.New(fault.NotFound, "drain", "gone"), limit: 9 * time.Minute, took: 2 * time.Minute},
		{
			name: "API away", detached: 2 * time.Minute, then: fault.New(fault.Unavailable, "drain", "refused"), limit: 185 * time.Second,
			took: 3 * time.Minute, want: fault.Unavailable,
		},
	} {
		for name, drain := range bothDrains {
			t.Run(tc.name+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					k, begun := (&fixture.Group{}).Kube(), time.Now()
					k.Timing.Poll = 10 * time.Second
					k.Clients.Kube = drainingKube{round: func(live.Drain) (live.DrainState, error) {
						switch since := time.Since(begun); {
						case since < time.Minute:
							return live.DrainState{Pods: []live.RemainingPod{{Name: "db"}}}, nil
						case since < tc.detached:
							return live.DrainState{Volumes: []string{"data"}}, nil
						}
						return live.DrainState{}, tc.then
					}}
					var out kubeact.DrainResult
					fixture.WantType(t, fixture.Execute(t, nil, func(ctx context.Context) (err error) {
						ctx, cancel := context.WithTimeout(ctx, tc.limit)
						defer cancel()
						out, err = drain(ctx, k)
						return err
					}), tc.want)
					if took := time.Since(begun); took != tc.took || strings.Contains(out.Note, "data") != tc.noted {
						t.Errorf("took %s, want %s; note %q", took, tc.took, out.Note)
					}
				})
			})
		}
	}
}

// A budget holds the last pod for a minute, and it terminates for another.
func TestDrainReturnsEarly(t *testing.T) {
	for early, want := range map[bool]time.Duration{true: time.Minute, false: 2 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			k, begun := (&fixture.Group{}).Kube(), time.Now()
			k.Timing.Poll = 10 * time.Second
			k.Clients.Kube = drainingKube{round: func(live.Drain) (live.DrainState, error) {
				if since := time.Since(begun); since < 2*time.Minute {
					return live.DrainState{Pods: []live.RemainingPod{{Name: "db"}}, Terminating: since >= time.Minute}, nil
				}
				return live.DrainState{}, nil
			}}
			var out kubeact.DrainResult
			fixture.WantType(t, fixture.Execute(t, nil, func(ctx context.Context) (err error) {
				out, err = k.DrainForWork(ctx, kubeact.DrainForWorkInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Early: early})
				return err
			}), "")
			if took := time.Since(begun); took != want || out.Terminating != early {
				t.Errorf("early %t: %+v after %s, want %s", early, out, took, want)
			}
		})
	}
}

// All attempts of a drain have one id. The drain for new taints has another than that of the whole node.
func TestDrainsHaveTheirOwnIDs(t *testing.T) {
	s, ids := &fixture.Group{}, map[string]int{}
	k := s.Kube()
	k.Clients.Kube = drainingKube{round: func(d live.Drain) (live.DrainState, error) { ids[d.ID]++; return live.DrainState{}, nil }}
	for range 2 {
		for _, taints := range [][]cluster.Taint{nil, {{Key: "example.com/db"}}} {
			_, err := fixture.Act(t, k.DrainForWork,
				kubeact.DrainForWorkInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Options: cluster.DrainOptions{Taints: taints}})
			fixture.WantType(t, err, "")
		}
		_, err := fixture.Act(t, k.DrainNode, kubeact.DrainNodeInput{Kube: wire.KubeTarget{Ref: fixture.Ref}, Name: "n", ID: "k3vxa"})
		fixture.WantType(t, err, "")
	}
	if len(ids) != 3 || ids["k3vxa"] != 2 || ids[""] != 0 {
		t.Errorf("ids: %v", ids)
	}
}

// replacingKube lets a test answer the holds during a drain.
type replacingKube struct {
	drainingKube
	hold func(name, holder string) error
}

func (k replacingKube) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return k, nil
}

func (k replacingKube) HoldNode(_ context.Context, name, holder string, _ bool) error {
	return k.hold(name, holder)
}

// Another workflow holds the replacement in the first round, and has released it in the second.
func TestDrainHoldsTheReplacementAgain(t *testing.T) {
	k, rounds, held := (&fixture.Group{}).Kube(), 0, ""
	k.Clients.Kube = replacingKube{
		drainingKube: drainingKube{round: func(live.Drain) (live.DrainState, error) {
			if rounds++; rounds > 2 {
				return live.DrainState{}, nil
			}
			return live.DrainState{Pods: []live.RemainingPod{{Name: "db"}}}, nil
		}},
		hold: func(name, holder string) error {
			if rounds == 1 {
				return fault.New(fault.Conflict, "hold", "held")
			}
			held += name + " by " + holder
			return nil
		},
	}
	_, err := fixture.Act(t, k.DrainNode, kubeact.DrainNodeInput{Kube: wire.KubeTarget{Ref: fixture.Ref}, Name: "old", Replacement: "new"})
	if want := "new by " + cluster.ReplacementHolder("old"); err != nil || held != want {
		t.Errorf("held %q, want %q; %v", held, want, err)
	}
}

// The record keeps the options of a group that its spec loses, through further stages and until the group is deleted.
func TestRecordKeepsTheDrainOfARemovedGroup(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	stages := []activities.CommitStageInput{fixture.PinnedStage(t, s, "v1.13.9", "v1.35.1"), fixture.PinnedStage(t, s, "v1.13.9", "v1.35.2")}
	s.Rec.Spec.NodeGroups = append(slices.Clone(s.Rec.Spec.NodeGroups), cluster.NodeGroup{Name: "old"})
	s.Rec.Spec.Updates = &cluster.UpgradeStrategy{Groups: []cluster.GroupStrategy{{Group: "old", Force: true}, {Group: "worker", Force: true}}}
	s.Rec.GroupWorkflows = []string{cluster.GroupID("demo", "cp"), cluster.GroupID("demo", "worker"), cluster.GroupID("demo", "old")}
	forced := func(group string) (force bool) {
		k := &kubeact.Kube{
			Timing: fixture.Quick,
			Clients: &activities.KubeClients{Store: u.Records.Store, Kube: drainingKube{round: func(d live.Drain) (live.DrainState, error) {
				force = d.Options.Force
				return live.DrainState{}, nil
			}}},
		}
		_, err := fixture.Act(t, k.DrainNode, kubeact.DrainNodeInput{Kube: wire.KubeTarget{Ref: fixture.Ref}, Name: "n", Group: group})
		fixture.WantType(t, err, "")
		return force
	}
	for _, stage := range stages {
		stage.From = ""
		_, err := fixture.Act(t, u.CommitLeg, stage)
		fixture.WantType(t, err, "")
		if !forced("old") || forced("worker") {
			t.Errorf("the record has %+v and %+v", s.Rec.Former.Drains, s.Rec.Spec.Updates)
		}
	}
	rec, err := fixture.Act(t, u.SettleRecord, activities.SettleRecordInput{Ref: fixture.Ref, Groups: []string{"old"}})
	if err != nil || rec.Former.Drains != nil {
		t.Errorf("after the group's deletion the record has %+v; %v", rec.Former.Drains, err)
	}
}

func TestDrainNode(t *testing.T) {
	web := live.RemainingPod{Namespace: "apps", Name: "web", Why: "The disruption budget web needs 2 healthy pods and has 2 currently", Budget: "web"}
	job := live.RemainingPod{Namespace: "apps", Name: "job", Why: "is ending"}
	many := make([]live.RemainingPod, 7)
	for i := range many {
		many[i] = live.RemainingPod{Namespace: "a", Name: fmt.Sprint("p", i), Why: "is ending"}
	}
	for _, tc := range []struct {
		name  string
		s     fixture.Group
		kube  wire.KubeTarget
		want  fault.Kind
		words []string
	}{
		{name: "empties in rounds", s: fixture.Group{Pods: [][]live.RemainingPod{{job, web}, {web}, {}}}},
		{
			name: "budget holds", s: fixture.Group{Pods: [][]live.RemainingPod{{job, web}, {web}}}, want: fault.NotYet,
			words: []string{"drain node n", "budget web blocks 1 pod: apps/web: The disruption budget web needs 2", "kubectl -n apps edit pdb web"},
		},
		{
			name: "names a few", s: fixture.Group{Pods: [][]live.RemainingPod{many}}, want: fault.NotYet,
			words: []string{"7 pods left: a/p0", "and 2 more"},
		},
		{name: "node gone", s: fixture.Group{Absent: true}},
		{name: "no way to the API", kube: wire.KubeTarget{None: true}, s: fixture.Group{EvictErr: errors.New("must not be asked")}},
		{name: "API down", s: fixture.Group{EvictErr: fault.New(fault.Unavailable, "drain node", "refused")}, want: fault.Unavailable},
		{name: "not allowed", s: fixture.Group{EvictErr: fault.New(fault.Unauthorized, "evict", "cannot")}, want: fault.Unauthorized},
	} {
		t.Run(tc.name, func(t *testing.T) {
			k := tc.s.Kube()
			tc.kube.Ref = fixture.Ref
			err := tc.s.Run(t, func(ctx context.Context) error {
				_, err := k.DrainNode(ctx, kubeact.DrainNodeInput{Kube: tc.kube, Name: "n"})
				return err
			})
			fixture.WantType(t, err, tc.want, tc.words...)
		})
	}
}
