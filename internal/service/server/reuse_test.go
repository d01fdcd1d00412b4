package server_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/people"
)

func (w *world) deleteCluster(name string) {
	rec, rev, err := w.store.Record(w.t.Context(), name)
	w.must(err)
	rec.Phase = cluster.PhaseDeleted
	_, err = w.store.PutRecord(w.t.Context(), rec, rev)
	w.must(err)
}

func TestNameThatIsUsedAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		file := func(source, name, team string) {
			c := gitops.FollowedCluster{Name: name, File: name + ".yaml", State: gitops.FollowHeld, Labels: map[string]string{"team": team}}
			w.putSource(source, gitops.SourceStatus{Clusters: []gitops.FollowedCluster{c}})
		}
		admin := w.member("admin")
		w.deleteCluster("shop")
		admin.Wants(http.StatusOK, "source", `{"source": "shop-git"}`)

		// The only backups of that name are those of an earlier cluster.
		earlier := cluster.Record{Ref: cluster.Ref{Name: "shop", UID: uidOf("earlier")}, Phase: cluster.PhaseReady}
		earlier.Spec.Datastore = cluster.DatastoreKine
		w.must(w.store.Backups().CopyCluster(w.t.Context(), time.Now(), store.ClusterCopy{Record: earlier}))
		w.member("root").Wants(http.StatusOK, "describe-recovery", `{"cluster": "shop"}`, earlier.Ref.UID)
		admin.Wants(http.StatusConflict, "describe-recovery", `{"cluster": "shop"}`)

		// Another team takes the name of the deleted cluster, and this team that of the other's.
		file("next", "shop", "b")
		admin.Wants(http.StatusNotFound, "source", `{"source": "next"}`)
		admin.Wants(http.StatusNotFound, "send-fleet-request", `{"source": "next", "action": "release", "clusters": ["shop"]}`)
		w.deleteCluster("bank")
		w.putSource("bank-git", gitops.SourceStatus{})
		file("next", "bank", "a")
		admin.Wants(http.StatusOK, "source", `{"source": "next"}`)

		// A file for a cluster that another source is about to create gives no say in that source.
		file("early", "vault", "a")
		file("next", "vault", "b")
		admin.Wants(http.StatusNotFound, "send-fleet-request", `{"source": "next", "action": "pause"}`)
	})
}

// Without Temporal, a request that passes the guard gets 503.
func TestRequestIDOfAnotherPerson(t *testing.T) {
	inWorld(t, func(w *world) {
		admin, operator := w.member("admin"), w.member("operator")
		_, err := audit.New(w.store, nil, time.Now).Begin(w.t.Context(), audit.Entry{
			Actor: audit.Verified(admin.Person), Action: access.Scale, Cluster: "shop", UID: uidOf("shop"), RequestID: "1",
		})
		w.must(err)
		const scale = `{"group": "shop/worker", "to": 2, "requestID": "1"}`
		operator.Wants(http.StatusConflict, "scale", scale, "admin@example.com has used the request id 1")
		admin.Wants(http.StatusServiceUnavailable, "scale", scale, "reach Temporal")

		const pause = `{"cluster": "shop", "requestID": "2"}`
		w.member("viewer").Wants(http.StatusForbidden, "pause", pause)
		operator.Wants(http.StatusServiceUnavailable, "pause", pause, "reach Temporal")
	})
}

func TestOwnEntriesConfirmNoName(t *testing.T) {
	inWorld(t, func(w *world) {
		nobody := w.member("nobody")
		nobody.Wants(http.StatusNotFound, "pause-source", `{"source": "bank or qqqq", "reason": "shop or qqqq"}`)
		nobody.Wants(http.StatusOK, "audit", `{}`, "bank or qqqq", "shop or qqqq")
	})
}

func TestPagesOfTheTrailAreSmallWithoutAGrant(t *testing.T) {
	inWorld(t, func(w *world) {
		nobody := w.member("nobody")
		for range 7 {
			nobody.Wants(http.StatusNotFound, "pause-source", `{"source": "none"}`)
		}
		if page := people.Read[audit.Page](nobody, "audit", `{"limit": 500}`); len(page.Entries) != 5 || page.Next == "" {
			w.t.Errorf("the page has %d entries, and goes on at %q", len(page.Entries), page.Next)
		}
	})
}
