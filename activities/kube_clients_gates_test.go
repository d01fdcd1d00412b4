package activities_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestAskGates(t *testing.T) {
	gates := []cluster.Gate{{Name: "a"}, {Name: "b"}}
	node := func(n live.KubeNode) func(*fixture.Cluster) {
		return func(s *fixture.Cluster) { n.Name, s.ObjectsOf["new"] = "new", &n }
	}
	answers := func(a, b fault.Kind) func(*fixture.Cluster) {
		return func(s *fixture.Cluster) {
			s.Gates["a"], s.Gates["b"] = fault.New(a, "gate a", "one\nline"), fault.New(b, "gate b", "%s", strings.Repeat("long ", 1000))
		}
	}
	for name, c := range map[string]struct {
		set        func(*fixture.Cluster)
		state      cluster.GateState
		gate, says string
	}{
		"all hold":             {func(*fixture.Cluster) {}, cluster.GatesHold, "", ""},
		"a node joins":         {node(live.KubeNode{Joining: true}), cluster.GatesHold, "", ""},
		"Ichor deletes a node": {node(live.KubeNode{Deleting: true}), cluster.GatesHold, "", ""},
		"the autoscaler does":  {node(live.KubeNode{Taints: []cluster.Taint{{Key: cluster.AutoscalerTaint}}}), cluster.GatesHold, "", ""},
		"a node is lost":       {node(live.KubeNode{Cordoned: true, Reason: "silent"}), cluster.GatesFail, "", "node new is not Ready: silent"},
		"an empty list":        {func(s *fixture.Cluster) { clear(s.ObjectsOf) }, cluster.GatesFail, "", "no node is Ready"},
		"the API is away":      {func(s *fixture.Cluster) { s.KubeErr = fault.New(fault.Unavailable, "list", "refused") }, cluster.GatesFail, "", "refused"},
		"the API is busy":      {func(s *fixture.Cluster) { s.KubeErr = fault.New(fault.RateLimited, "list", "later") }, cluster.GatesUnanswered, "", "later"},
		"the record is no use": {func(s *fixture.Cluster) { s.Rec.Endpoint = "" }, cluster.GatesUnanswered, "", "cannot be asked"},
		"no answers":           {answers(fault.Unavailable, fault.Unauthorized), cluster.GatesUnanswered, "a", "gate a: one line"},
		"failure over silence": {answers(fault.Unavailable, fault.NotYet), cluster.GatesFail, "b", "gate b: long"},
		"refusal over failure": {answers(fault.NotYet, fault.Invalid), cluster.GatesRefused, "b", "gate b: long"},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.New()
			c.set(s)
			got := askGates(t, s.Activities().Clients, gates...)
			if got.State != c.state || got.Gate != c.gate || !strings.Contains(got.Message, c.says) || len(got.Message) > 700 {
				t.Errorf("%+v", got)
			}
		})
	}
}

func askGates(t *testing.T, k *activities.KubeClients, gates ...cluster.Gate) cluster.GateVerdict {
	t.Helper()
	out, err := fixture.Act(t, func(ctx context.Context, gates []cluster.Gate) (cluster.GateVerdict, error) {
		began := time.Now()
		out := k.AskGates(ctx, fixture.Ref, gates)
		if took := time.Since(began); took > activities.AskGatesTimeout {
			t.Errorf("it takes %s", took)
		}
		return out, nil
	}, gates)
	fixture.WantType(t, err, "")
	return out
}

// queried is a cluster whose Prometheus is a function.
type queried struct {
	fixture.Kube
	ask func(context.Context, cluster.PrometheusGate, secrets.Value) error
}

func (q queried) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return q, nil
}

func (q queried) PrometheusGate(ctx context.Context, g cluster.Gate, token secrets.Value) error {
	return q.ask(ctx, *g.Prometheus, token)
}

func TestAskPrometheusGates(t *testing.T) {
	s := fixture.New()
	s.Values = map[secrets.Ref]string{"env:METRICS": fixture.Canary}
	with := func(ask func(context.Context, cluster.PrometheusGate, secrets.Value) error) *activities.KubeClients {
		k := s.Activities().Clients
		k.Kube = queried{fixture.Kube{Cluster: s}, ask}
		return k
	}
	g := cluster.Gate{Name: "errors", Prometheus: &cluster.PrometheusGate{URL: "/CLUSTER_NAME", Query: `up{c="CLUSTER_NAME"}`, Token: "env:METRICS"}}
	k := with(func(_ context.Context, q cluster.PrometheusGate, token secrets.Value) error {
		if q.URL != "/demo" || q.Query != `up{c="demo"}` || token.RevealString() != fixture.Canary {
			t.Errorf("asked %+v", q)
		}
		return nil
	})
	if got := askGates(t, k, g); got.State != cluster.GatesHold || g.Prometheus.URL != "/CLUSTER_NAME" {
		t.Errorf("%+v, and the gate for the next cluster is %+v", got, g.Prometheus)
	}

	hanging := with(func(ctx context.Context, _ cluster.PrometheusGate, _ secrets.Value) error {
		<-ctx.Done()
		return ctx.Err()
	})
	var many []cluster.Gate
	for range 40 {
		many = append(many, g)
	}
	if got := askGates(t, hanging, many...); got.State != cluster.GatesUnanswered {
		t.Errorf("%+v", got)
	}

	g.Prometheus.Token = "env:MISSING"
	if got := askGates(t, k, g); got.State != cluster.GatesUnanswered || !strings.Contains(got.Message, "gate errors: its token cannot be read") {
		t.Errorf("%+v", got)
	}
}

// workerState answers for the group worker. No other group's workflow runs.
type workerState struct {
	members []activities.GroupMember
	err     error
}

func (w workerState) GroupState(_ context.Context, _ cluster.Ref, group string) (activities.GroupState, error) {
	if group != "worker" {
		return activities.GroupState{}, fault.New(fault.NotFound, "read", "it does not run")
	}
	return activities.GroupState{Members: w.members}, w.err
}

func TestGateCountsNodes(t *testing.T) {
	beside := func(phase string) workerState {
		return workerState{members: []activities.GroupMember{{Name: "one", Phase: "ready"}, {Name: "two", Phase: phase}}}
	}
	for name, c := range map[string]struct {
		min   int
		group workerState
		state cluster.GateState
	}{
		"it grows above its min":      {1, beside("creating"), cluster.GatesHold},
		"it is below its min":         {2, beside("creating"), cluster.GatesFail},
		"a Node object is gone":       {2, beside("ready"), cluster.GatesFail},
		"a machine has failed":        {1, beside("failed"), cluster.GatesFail},
		"it does not answer":          {1, workerState{err: fault.New(fault.NotYet, "read", "later")}, cluster.GatesUnanswered},
		"no workflow runs":            {1, workerState{err: fault.New(fault.NotFound, "read", "none")}, cluster.GatesHold},
		"and the sum lacks some, too": {50, workerState{err: fault.New(fault.NotFound, "read", "none")}, cluster.GatesFail},
	} {
		s := fixture.New()
		s.Rec.Spec.NodeGroups[0].Min, s.ObjectsOf["one"] = c.min, &live.KubeNode{Name: "one", Ready: true}
		k := s.Activities().Clients
		k.Groups = c.group
		if got := askGates(t, k); got.State != c.state {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestGateNamesTheGroupsWithNodes(t *testing.T) {
	s := fixture.New()
	clear(s.ObjectsOf)
	for _, n := range []live.KubeNode{
		{Name: "demo-cp-a", Ready: true}, {Name: "demo-cp-b", Ready: true}, {Name: "demo-db-a"}, {Name: "demo-gpu-a", Joining: true}, {Name: "other"},
	} {
		s.ObjectsOf[n.Name] = &n
	}
	if got := askGates(t, s.Activities().Clients); got.Groups != "cp db" {
		t.Errorf("%+v", got)
	}
}
