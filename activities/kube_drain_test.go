package activities

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// drainingKube lets a test answer the rounds of a drain.
type drainingKube struct {
	kubeOf
	round func(cluster.Drain) (cluster.DrainState, error)
}

func (k drainingKube) Open(context.Context, cluster.Record, secrets.Value, string) (KubeAPI, error) {
	return k, nil
}

func (k drainingKube) DrainRound(_ context.Context, d cluster.Drain) (cluster.DrainState, error) {
	return k.round(d)
}

// bothDrains are the activities that drain.
var bothDrains = map[string]func(context.Context, *Kube) (DrainResult, error){
	"DrainNode": func(ctx context.Context, k *Kube) (DrainResult, error) {
		return k.DrainNode(ctx, DrainNodeInput{Kube: KubeTarget{Ref: testRef}, Name: "n"})
	},
	"DrainForWork": func(ctx context.Context, k *Kube) (DrainResult, error) {
		return k.DrainForWork(ctx, DrainForWorkInput{NodeWorkInput: workOn(workers[0])})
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
		{name: "stays attached", detached: never, limit: 9 * time.Minute, took: time.Minute + volumesTimeout, noted: true},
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
					k, begun := (&groupFixture{}).kube(), time.Now()
					k.Timing.Poll = 10 * time.Second
					k.Clients.Kube = drainingKube{round: func(cluster.Drain) (cluster.DrainState, error) {
						switch since := time.Since(begun); {
						case since < time.Minute:
							return cluster.DrainState{Pods: []cluster.RemainingPod{{Name: "db"}}}, nil
						case since < tc.detached:
							return cluster.DrainState{Volumes: []string{"data"}}, nil
						}
						return cluster.DrainState{}, tc.then
					}}
					var out DrainResult
					wantType(t, execute(t, nil, func(ctx context.Context) (err error) {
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
			k, begun := (&groupFixture{}).kube(), time.Now()
			k.Timing.Poll = 10 * time.Second
			k.Clients.Kube = drainingKube{round: func(cluster.Drain) (cluster.DrainState, error) {
				if since := time.Since(begun); since < 2*time.Minute {
					return cluster.DrainState{Pods: []cluster.RemainingPod{{Name: "db"}}, Terminating: since >= time.Minute}, nil
				}
				return cluster.DrainState{}, nil
			}}
			var out DrainResult
			wantType(t, execute(t, nil, func(ctx context.Context) (err error) {
				out, err = k.DrainForWork(ctx, DrainForWorkInput{NodeWorkInput: workOn(workers[0]), Early: early})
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
	s, ids := &groupFixture{}, map[string]int{}
	k := s.kube()
	k.Clients.Kube = drainingKube{round: func(d cluster.Drain) (cluster.DrainState, error) { ids[d.ID]++; return cluster.DrainState{}, nil }}
	for range 2 {
		for _, taints := range [][]cluster.Taint{nil, {{Key: "example.com/db"}}} {
			_, err := act(t, k.DrainForWork, DrainForWorkInput{NodeWorkInput: workOn(workers[0]), Options: cluster.DrainOptions{Taints: taints}})
			wantType(t, err, "")
		}
		_, err := act(t, k.DrainNode, DrainNodeInput{Kube: KubeTarget{Ref: testRef}, Name: "n", ID: "k3vxa"})
		wantType(t, err, "")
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

func (k replacingKube) Open(context.Context, cluster.Record, secrets.Value, string) (KubeAPI, error) {
	return k, nil
}

func (k replacingKube) HoldNode(_ context.Context, name, holder string, _ bool) error {
	return k.hold(name, holder)
}

// Another workflow holds the replacement in the first round, and has released it in the second.
func TestDrainHoldsTheReplacementAgain(t *testing.T) {
	k, rounds, held := (&groupFixture{}).kube(), 0, ""
	k.Clients.Kube = replacingKube{
		drainingKube: drainingKube{round: func(cluster.Drain) (cluster.DrainState, error) {
			if rounds++; rounds > 2 {
				return cluster.DrainState{}, nil
			}
			return cluster.DrainState{Pods: []cluster.RemainingPod{{Name: "db"}}}, nil
		}},
		hold: func(name, holder string) error {
			if rounds == 1 {
				return fault.New(fault.Conflict, "hold", "held")
			}
			held += name + " by " + holder
			return nil
		},
	}
	_, err := act(t, k.DrainNode, DrainNodeInput{Kube: KubeTarget{Ref: testRef}, Name: "old", Replacement: "new"})
	if want := "new by " + cluster.ReplacementHolder("old"); err != nil || held != want {
		t.Errorf("held %q, want %q; %v", held, want, err)
	}
}

// The record keeps the options of a group that its spec loses, through further stages and until the group is deleted.
func TestRecordKeepsTheDrainOfARemovedGroup(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	stages := []CommitStageInput{pinnedStage(t, s, "v1.13.9", "v1.35.1"), pinnedStage(t, s, "v1.13.9", "v1.35.2")}
	s.rec.Spec.NodeGroups = append(slices.Clone(s.rec.Spec.NodeGroups), cluster.NodeGroup{Name: "old"})
	s.rec.Spec.Updates = &cluster.UpgradeStrategy{Groups: []cluster.GroupStrategy{{Group: "old", Force: true}, {Group: "worker", Force: true}}}
	s.rec.GroupWorkflows = []string{cluster.GroupID("demo", "cp"), cluster.GroupID("demo", "worker"), cluster.GroupID("demo", "old")}
	forced := func(group string) (force bool) {
		k := &Kube{Timing: quick, Clients: &KubeClients{Store: u.Records.Store, Kube: drainingKube{round: func(d cluster.Drain) (cluster.DrainState, error) {
			force = d.Options.Force
			return cluster.DrainState{}, nil
		}}}}
		_, err := act(t, k.DrainNode, DrainNodeInput{Kube: KubeTarget{Ref: testRef}, Name: "n", Group: group})
		wantType(t, err, "")
		return force
	}
	for _, stage := range stages {
		stage.From = ""
		_, err := act(t, u.CommitLeg, stage)
		wantType(t, err, "")
		if !forced("old") || forced("worker") {
			t.Errorf("the record has %+v and %+v", s.rec.FormerDrains, s.rec.Spec.Updates)
		}
	}
	rec, err := act(t, u.SettleRecord, SettleRecordInput{Ref: testRef, Groups: []string{"old"}})
	if err != nil || rec.FormerDrains != nil {
		t.Errorf("after the group's deletion the record has %+v; %v", rec.FormerDrains, err)
	}
}
