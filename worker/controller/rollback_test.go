package controller

import (
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// The next attempt of a source needs the documents of its spec. All other ends of a cluster delete them.
func TestDocumentsOutlastTheRollbackOfASource(t *testing.T) {
	for name, tc := range map[string]struct {
		source     string
		rolledBack bool
		want       fault.Kind
	}{
		"rollback of a source": {source: "fleet", rolledBack: true},
		"deletion":             {source: "fleet", want: fault.NotFound},
		"rollback of a person": {rolledBack: true, want: fault.NotFound},
	} {
		t.Run(name, func(t *testing.T) {
			w := newObjectWorld(t, allowed)
			w.apply(w.spec())
			w.follow()
			spec, records := w.applied[0].Cluster, &activities.Records{Store: w.sources.Store, Checker: check.Checker{}, Now: time.Now}
			var s testsuite.WorkflowTestSuite
			env := s.NewTestActivityEnvironment().SetTestTimeout(5 * time.Minute)
			env.RegisterActivity(records)
			var opened activities.OpenRecordResult
			result, err := env.ExecuteActivity(records.OpenRecord, activities.OpenRecordInput{Cluster: spec, UID: "aaaaaaaaaaaa", Source: tc.source})
			if err == nil {
				err = result.Get(&opened)
			}
			if err == nil {
				_, err = env.ExecuteActivity(records.ForgetCluster, activities.ForgetClusterInput{Ref: opened.Record.Ref, RolledBack: tc.rolledBack})
			}
			if err != nil {
				t.Fatal(err)
			}
			doc := spec.Spec.Manifests[0].Source
			if _, err := w.sources.Body(t.Context(), cluster.Ref{Name: "demo"}, doc.Ref, doc.SHA256); fault.KindOf(err) != tc.want {
				t.Errorf("the manifest is read with %v, want kind %q", err, tc.want)
			}
		})
	}
}
