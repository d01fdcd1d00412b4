package server_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/testsuite/people"
)

// harmless has the calls that others than administrators may make, with the fields that destroy no data. Buttons make the same calls.
var harmless = map[string]string{
	// These change nothing.
	"status": "cluster", "list": "selector all behind within overview", "groups": "cluster", "group": "group", "backups": "cluster",
	"last-drift": "cluster", "check-drift": "cluster", "machines": "pool", "latest-run": "cluster", "progress": "cluster type runID replacing",
	"outcome": "run wait refusals", "group-progress": "group", "obstacles": "group run unanswered", "node-work-outcome": "cluster work",
	"list-sources": "", "source": "source", "fleet": "source", "describe-fleet-request": ofChange + "source action wave clusters all detach",
	"node": "cluster node", "log": "cluster node service lines after",
	// These leave things as they are. A manual backup lets no other expire.
	"pause": ofChange + "cluster", "pause-group": ofChange + "group", "pause-source": ofChange + "source cluster commit",
	"skip-node": ofChange + "cluster node", "backup": ofChange + "cluster",
	// These decide when a spec or an administrator's request is carried out, and waive neither a check of volumes nor an approval of deletions.
	"resume": ofChange + "cluster flag", "resume-group": ofChange + "group", "resume-source": ofChange + "source cluster commit",
	"approve": ofChange + "cluster node", "send-fleet-request": ofChange + "source action wave clusters all detach",
	// For these, see TestLossByTheStateOfTheCluster.
	"cancel": ofChange + "cluster", "scale": ofChange + "group to by",
}

const ofChange = "requestID reason timeout seen "

// Each field of a call is listed as harmless, or has a row in which TestEveryRouteAgainstEveryRole sees it refused.
func TestEveryFieldIsHarmlessOrNeedsAdmin(t *testing.T) {
	for _, op := range ops.Operations() {
		open, refused := false, map[string]any{}
		for _, e := range expected {
			if e.route != "POST "+remote.Prefix+op.Name {
				continue
			}
			if strings.Contains(e.who, "operator") {
				open = true
			} else if err := json.Unmarshal([]byte(e.body), &refused); err != nil {
				t.Fatal(err)
			}
		}
		fields, listed := harmless[op.Name]
		if open != listed {
			t.Errorf("%s: open to operators: %t; listed as harmless: %t", op.Name, open, listed)
		}
		for _, f := range reflect.VisibleFields(reflect.TypeOf(op.NewCall().Request).Elem()) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if open && !f.Anonymous && refused[name] == nil && !slices.Contains(strings.Fields(fields), cmp.Or(name, f.Name)) {
				t.Errorf("can %s of %s destroy data? Add it to harmless, or to checkLoss and expected", f.Name, op.Name)
			}
		}
	}
}

func TestLossByTheStateOfTheCluster(t *testing.T) {
	const (
		cancel, scale = "POST /api/v1/cancel", "POST /api/v1/scale"
		lossy         = `{"spec": {"updates": {"groups": [{"group": "worker", "deleteLocalVolumes": true}]}}}`
	)
	creating, failed := `{"phase": "`+string(cluster.PhaseCreating)+`"`, `{"phase": "`+string(cluster.PhaseFailed)+`"}`
	inWorld(t, func(w *world) {
		members := map[string]*people.Person{"operator": w.member("operator"), "admin": w.member("admin")}
		refusals := 0
		for _, tc := range []struct{ record, route, body, who string }{
			{creating + "}", cancel, aCluster, admins},
			{creating + "}", "POST /actions/cancel", clusterForm, admins},
			{failed, cancel, aCluster, admins},
			{creating + `, "spec": {"onFailure": "keep"}}`, cancel, aCluster, operators},
			{creating + `, "recovery": {}}`, cancel, aCluster, operators},
			{lossy, scale, `{"group": "shop/worker", "to": 1, "seen": {"target": 2}}`, admins},
			{lossy, scale, `{"group": "shop/worker", "to": 3}`, admins}, // the group does not answer
			{lossy, "POST /actions/scale", strings.Replace(clusterForm, "to=2", "to=0", 1), admins},
			{lossy, "POST /actions/scale", clusterForm, operators},
			{lossy, scale, `{"group": "shop/worker", "by": 1}`, operators},
			{lossy, scale, `{"group": "shop/other", "to": 0}`, operators},
		} {
			w.putCluster("shop", "a")
			rec, rev, err := w.store.Record(w.t.Context(), "shop")
			w.must(cmp.Or(err, json.Unmarshal([]byte(tc.record), &rec)))
			_, err = w.store.PutRecord(w.t.Context(), rec, rev)
			w.must(err)
			e := expectation{tc.route, tc.body, tc.who}
			for name, p := range members {
				a := e.send(p, "shop")
				if got, want := verdictOf(a, name), e.wanted(name, "shop"); got != want {
					w.t.Errorf("%s, %+v: %s, want %s\n%.300s", name, tc, got, want, a.Body)
				}
				if a.Status == http.StatusForbidden {
					refusals++
				}
			}
		}
		entries := people.Read[audit.Page](members["admin"], "audit", `{"cluster": "shop"}`).Entries
		if len(entries) != refusals || slices.ContainsFunc(entries, func(e audit.Entry) bool { return e.Action != "cancel" && e.Action != "scale" }) {
			w.t.Errorf("%d refusals have the entries %+v", refusals, entries)
		}
	})
}
