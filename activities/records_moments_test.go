package activities_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// The write of a pause comes after that of its end, as a late attempt does.
func TestPauseAndSoakAtEveryMoment(t *testing.T) {
	pause := cluster.Pause{Since: time.Unix(1, 0), Reason: "incident"}
	ended, soak := cluster.Pause{Since: pause.Since, Reason: pause.Reason, Ended: true}, cluster.Soak{Since: time.Unix(2, 0), Canary: "a"}
	fixture.EveryMoment(t, fixture.New, func(ctx context.Context, s *fixture.Cluster) error {
		changes := []activities.RecordChange{{Ref: fixture.Ref, Pause: ended}, {Ref: fixture.Ref, Soak: soak}, {Ref: fixture.Ref, Pause: pause}}
		var errs []error
		for _, c := range changes {
			_, err := s.Activities().UpdateRecord(ctx, c)
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if s.Rec.Pause != ended || s.Rec.Soak.Canary != soak.Canary {
			t.Errorf("the record has %+v and %+v", s.Rec.Pause, s.Rec.Soak)
		}
	})
}

// objectWrites is a store in which storing an object is a write at which a worker can be killed.
type objectWrites struct{ fixture.Store }

func (s objectWrites) EnsureObject(_ context.Context, _ cluster.Ref, name string, body secrets.Value) (key, sum string, err error) {
	err = s.Write("ensure object", name, func() error {
		if _, has := s.Objects[name]; !has {
			s.Objects[name] = body.RevealString()
		}
		sum = cluster.Digest([]byte(s.Objects[name]))
		return nil
	})
	return name, sum, err
}

// All attempts store one stage, which nodes can be compared with.
func TestStoredStageAtEveryMoment(t *testing.T) {
	fixture.EveryMoment(t, fixture.New, func(ctx context.Context, s *fixture.Cluster) error {
		u, spec := s.Activities(), s.Rec.Spec
		u.Versions.Store, spec.Kubernetes.Version = objectWrites{fixture.Store{Cluster: s}}, "v1.36.2"
		in := fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.36.2")
		in.Store = true
		out, err := u.FreezeLeg(ctx, in)
		if err == nil {
			stage := out.ForNode(fixture.Workers[0].Group, "")
			_, err = u.ObserveNodes(ctx, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.Workers[:1], Stage: &stage})
		}
		return err
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		var stages []string
		for key := range s.Objects {
			if strings.HasPrefix(key, "stage-") {
				stages = append(stages, key)
			}
		}
		if len(stages) != 1 {
			t.Errorf("the stored stages are %v", stages)
		}
	})
}
