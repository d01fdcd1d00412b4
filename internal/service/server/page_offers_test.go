package server_test

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/people"
)

// In this state, a cancel and a smaller size destroy data.
func TestPagesOfferWhatTheGuardAllows(t *testing.T) {
	const lossy = `{"phase": "creating", "spec": {"updates": {"groups": [{"group": "worker", "deleteLocalVolumes": true}]}}}`
	inWorld(t, func(w *world) {
		rec, rev, err := w.store.Record(w.t.Context(), "shop")
		w.must(cmp.Or(err, json.Unmarshal([]byte(lossy), &rec)))
		_, err = w.store.PutRecord(w.t.Context(), rec, rev)
		w.must(err)
		for _, name := range strings.Fields(readers) {
			p := w.member(name)
			for _, e := range append([]expectation{{"POST /actions/scale", strings.Replace(clusterForm, "to=2", "to=0", 1), admins}}, expected...) {
				kind, isButton := strings.CutPrefix(e.route, "POST /actions/")
				if !isButton {
					continue
				}
				if kind == "cancel" {
					e.who = admins
				}
				time.Sleep(time.Second) // for the limits of rates
				f, err := url.ParseQuery(strings.ReplaceAll(e.body, "NAME", "shop"))
				a := report.Action{
					Kind: report.ActionKind(kind), Cluster: f.Get("cluster"), Group: f.Get("group"), Source: f.Get("source"), Wave: f.Get("wave"),
				}
				w.must(cmp.Or(err, json.Unmarshal([]byte(f.Get("seen")), &a.Seen)))
				entries := w.objects("audit/")
				off := w.Refusal(w.t.Context(), access.Person{Issuer: people.Issuer, Subject: name, Groups: []string{name}}, a, f.Get("to") == "0")
				if w.objects("audit/") != entries {
					w.t.Errorf("offering %s to %s has written to the trail", kind, name)
				}
				verdict, role := verdictOf(e.send(p, "shop"), name), strings.Fields(e.who)[0]
				if (off == "") != (verdict == "allowed") || off != "" && !strings.HasPrefix(off, "Needs the role "+role) {
					w.t.Errorf("%s of %s needs %s: the page says %q, and the request is %s", kind, name, role, off, verdict)
				}
			}
		}
	})
}
