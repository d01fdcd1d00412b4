package kube

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// heldClass is an API with one object that Ichor has applied, and that a finalizer holds for some time after its deletion.
type heldClass struct {
	holds   time.Duration
	deleted time.Time
}

func (h *heldClass) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodDelete {
		h.deleted = time.Now()
	}
	answers := map[string]string{
		"/api":                           `{"kind": "APIVersions"}`,
		"/api/v1/persistentvolumeclaims": `{"apiVersion": "v1", "kind": "PersistentVolumeClaimList", "items": []}`,
		"/apis":                          `{"groups": [{"name": "example.com", "versions": [{"groupVersion": "example.com/v1", "version": "v1"}]}]}`,
		"/apis/example.com/v1":           `{"groupVersion": "example.com/v1", "resources": [{"name": "classes", "kind": "Class"}]}`,
	}
	const object = `{"apiVersion": "example.com/v1", "kind": "Class", "metadata": {"name": "a", %s "managedFields": [{"manager": %q, "operation": "Apply"}]}}`
	if h.deleted.IsZero() {
		answers["/apis/example.com/v1/classes/a"] = fmt.Sprintf(object, "", FieldManager)
	} else if time.Since(h.deleted) < h.holds {
		answers["/apis/example.com/v1/classes/a"] = fmt.Sprintf(object, `"deletionTimestamp": "2026-01-02T03:04:05Z",`, FieldManager)
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if answers[r.URL.Path] == "" {
		w.WriteHeader(http.StatusNotFound)
	}
	_, err := io.WriteString(w, answers[r.URL.Path])
	return w.Result(), err
}

// The second call is that of a worker which repeats the step.
func TestPruneWaitsForFinalizers(t *testing.T) {
	for holds, want := range map[time.Duration][]string{
		FinalizersWithin / 2:     {live.ChangeDeleted, live.ChangeAbsent},
		FinalizersWithin * 3 / 2: {live.ChangeTerminating, live.ChangeDeleted},
		time.Hour:                {live.ChangeTerminating, live.ChangeTerminating},
	} {
		synctest.Test(t, func(t *testing.T) {
			api := &heldClass{holds: holds}
			c, err := New(kubetest.Kubeconfig("http://127.0.0.1:1"), Options{Wrap: func(http.RoundTripper) http.RoundTripper { return api }})
			if err != nil {
				t.Fatal(err)
			}
			for _, change := range want {
				got, err := c.Manifests.Prune(t.Context(), [][]byte{[]byte("{apiVersion: example.com/v1, kind: Class, metadata: {name: a}}")}, nil)
				if err != nil || len(got) != 1 || got[0].Change != change {
					t.Errorf("held for %s: %#v, %v; want %s", holds, got, err, change)
				}
			}
		})
	}
}
