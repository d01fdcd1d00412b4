package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/server"
	"github.com/ichor-project/ichor/testsuite/people"
)

const ci people.CI = "ci"

// grants gives each role to the group of its name, on the cluster shop. The group root has all clusters. Each pipeline is like a group.
var grants = `pipelines: [` + ci.Pipeline("operator") + `, ` + ci.Pipeline("root") + `]
grants:
  - {pipelines: [operator], role: operator, labels: {team: a}}
  - {pipelines: [root], role: admin}
  - {groups: [viewer], role: viewer, labels: {team: a}}
  - {groups: [operator], role: operator, labels: {team: a}}
  - {groups: [admin], role: admin, labels: {team: a}}
  - {groups: [auditor], role: auditor}
  - {groups: [root], role: admin}
`

// world is a server without Temporal, and with the clusters shop and bank of two teams. The sources shop-git and bank-git follow one each.
type world struct {
	*server.Server
	t           *testing.T
	store       *store.Store
	accessFile  string
	storeFolder string
}

// inWorld runs a test in simulated time.
func inWorld(t *testing.T, test func(w *world)) { withTemporal(t, nil, test) }

func withTemporal(t *testing.T, temporal client.Client, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, accessFile: filepath.Join(t.TempDir(), "access.yaml"), storeFolder: filepath.Join(t.TempDir(), "store")}
		var err error
		w.store, err = store.Create(t.Context(), store.Options{URL: "file://" + w.storeFolder})
		w.must(err)
		defer func() { w.must(w.store.Close()) }()
		for name, team := range map[string]string{"shop": "a", "bank": "b"} {
			w.putCluster(name, team)
			w.putSource(name+"-git", gitops.SourceStatus{Clusters: []gitops.FollowedCluster{followed(name)}})
		}
		w.must(os.WriteFile(w.accessFile, []byte(grants), 0o600))
		holder, err := access.Open(w.accessFile, slog.New(slog.DiscardHandler))
		w.must(err)
		w.Server, err = server.New(server.Config{
			URL: people.URL, Issuer: people.Issuer, ClientID: people.ClientID, Access: holder, BehindProxy: true, Store: w.store,
			Installation: runs.Opened{Client: temporal},
		})
		w.must(err)
		ctx, stop := context.WithCancel(t.Context())
		var upkeep sync.WaitGroup
		defer upkeep.Wait()
		defer stop()
		upkeep.Go(func() { w.Run(ctx) })
		synctest.Wait()
		test(w)
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) putCluster(name, team string) {
	_, rev, _ := w.store.Record(w.t.Context(), name) // 0 for a new one
	rec := cluster.Record{Ref: cluster.Ref{Name: name, UID: uidOf(name)}, Phase: cluster.PhaseReady, Labels: map[string]string{"team": team}}
	_, err := w.store.PutRecord(w.t.Context(), rec, rev)
	w.must(err)
}

func uidOf(name string) string { return cluster.Digest([]byte(name))[:12] }

func followed(name string) gitops.FollowedCluster {
	return gitops.FollowedCluster{Name: name, UID: uidOf(name), File: name + ".yaml", State: gitops.FollowApplied}
}

func (w *world) putSource(name string, status gitops.SourceStatus) {
	src := gitops.GitSource{Name: name, UID: "1", Waves: "waves.yaml"}
	w.must(w.store.Sources().Put(w.t.Context(), src))
	w.must(w.store.Sources().PutStatus(w.t.Context(), src, status))
}

// member signs in a person with one group, which is also their name.
func (w *world) member(group string) *people.Person {
	return people.SignIn(w.t, w, w.store, group, group)
}

// pipeline has an ID token.
func (w *world) pipeline(name string) *people.Person {
	return people.WithToken(w.t, w, ci.Token(name, nil))
}

// tokenRequest returns the text of a new token, and the request that creates it with a grant in JSON.
func tokenRequest(name, grant string) (text, request string) {
	text, hash := signin.NewToken(name)
	return text, fmt.Sprintf(`{"name": %q, "hash": %q, "grant": %s, "expires": %q}`, name, hash, grant, time.Now().Add(24*time.Hour).Format(time.RFC3339))
}

// token has one that is valid for a day.
func (w *world) token(name, grant string) *people.Person {
	text, request := tokenRequest(name, grant)
	w.member("root").Wants(http.StatusOK, "create-token", request)
	return people.WithToken(w.t, w, text)
}

func (w *world) objects(folder string) int {
	keys, err := w.store.List(w.t.Context(), folder)
	w.must(err)
	return len(keys)
}
