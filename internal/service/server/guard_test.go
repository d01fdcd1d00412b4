package server_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/testsuite/people"
)

func TestOtherClustersStayHidden(t *testing.T) {
	inWorld(t, func(w *world) {
		shop, bank, planned := followed("shop"), followed("bank"), gitops.FollowedCluster{Name: "vault", File: "vault.yaml", State: gitops.FollowHeld}
		shop.State, shop.Wave, shop.Message, shop.Rollout = gitops.FollowHeld, "w", "it waits for clusters bank, vault", gitops.RolloutStatus{Since: time.Now()}
		bank.State, bank.Wave, bank.Message, bank.Rollout = gitops.FollowFailed, "w", "disk full", gitops.RolloutStatus{Since: time.Now()}
		w.putSource("both", gitops.SourceStatus{
			Commit: gitops.GitCommit{ID: "1234567", Subject: "Drain bank-worker-1"}, Warnings: []string{"teams/b.yaml is not read"},
			Clusters: []gitops.FollowedCluster{bank, shop, planned},
			Fleet: gitops.Fleet{
				File: "waves.yaml", Since: time.Now(), Canary: "bank",
				Halt: gitops.Halt{Since: time.Now(), Reason: "bank: disk full", Clusters: []string{"bank"}},
				Waves: gitops.Waves{
					Waves: []gitops.Wave{{Name: "w", Labels: map[string]string{"owner": "bank"}}}, Gates: []cluster.Gate{{URL: "https://x/?t0ken"}},
				},
			},
		})
		operator, root := w.member("operator"), w.member("root")
		root.Wants(http.StatusOK, "source", `{"source": "both"}`, "bank: disk full", "t0ken")
		w.member("viewer").Wants(http.StatusForbidden, "pause", `{"cluster": "shop", "reason": "as for cluster bank"}`)
		operator.Wants(http.StatusNotFound, "pause", `{"cluster": "bank"}`)
		operator.Wants(http.StatusForbidden, "resume-source", `{"source": "both"}`)
		operator.Wants(http.StatusForbidden, "pause-source", `{"source": "both"}`, "on all clusters of source both")
		operator.Wants(http.StatusServiceUnavailable, "pause-source", `{"source": "both", "cluster": "shop"}`, "reach Temporal")
		operator.Wants(http.StatusNotFound, "pause-source", `{"source": "both", "cluster": "bank"}`)
		for request, names := range map[string][]string{
			`{}`: {"list", "list-sources", "audit", "machines"}, `{"source": "both"}`: {"source", "fleet"}, `{"cluster": "shop"}`: {"status", "audit"},
			`{"within": {"names": ["bank"]}}`: {"list"},
		} {
			for _, name := range names {
				body := operator.Wants(http.StatusOK, name, request).Body
				for _, hidden := range []string{"bank", "vault", "disk full", "b.yaml", "t0ken"} {
					if strings.Contains(body, hidden) {
						w.t.Errorf("%s %s has %q: %s", name, request, hidden, body)
					}
				}
			}
		}
		operator.Wants(http.StatusOK, "fleet", `{"source": "both"}`, `"name":"shop"`, "it waits for clusters [hidden], [hidden]", `"size":1`)
		root.Wants(http.StatusOK, "audit", `{"cluster": "bank"}`, `"outcome":"refused"`, "operator@example.com")

		// A file for another's cluster gives no say in the source, and the next request sees new labels.
		w.putSource("rival", gitops.SourceStatus{Clusters: []gitops.FollowedCluster{bank, {Name: "shop", State: gitops.FollowRefused}}})
		operator.Wants(http.StatusNotFound, "pause-source", `{"source": "rival"}`)
		w.putCluster("shop", "b")
		operator.Wants(http.StatusNotFound, "status", `{"cluster": "shop"}`)
		if got := people.Read[ops.ClusterList](operator, "list", `{}`).Clusters; len(got) != 0 {
			w.t.Errorf("after a change of labels the list has %+v", got)
		}
	})
}

func TestRequestsStayWithTheCheckedCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		admin := w.member("admin")
		admin.Wants(http.StatusConflict, "delete", `{"cluster": "shop", "wasGone": true, "stopped": true, "seen": {"uid": "other"}}`, "nothing was done")
		key := fmt.Sprintf("backups/shop/%s/etcd/20000101T000000Z", uidOf("earlier"))
		if uid, err := backupfind.UIDOfBackup("shop", key); uid != uidOf("earlier") {
			w.t.Fatalf("%s is not the key of a backup: %v", key, err)
		}
		admin.Wants(http.StatusForbidden, "recover", `{"cluster": "shop", "backup": "`+key+`"}`, "not of this cluster")
	})
}

func TestWrongRequests(t *testing.T) {
	inWorld(t, func(w *world) {
		root, before := w.member("root"), w.objects("audit/")
		for _, tc := range []struct {
			status           int
			name, body, want string
		}{
			{400, "pause", ``, "the cluster name"},
			{400, "pause", `{`, "read the request"},
			{400, "pause", `{"cluster": "shop"} {}`, "more than one value"},
			{400, "pause", `{"cluster": "shop", "by": "another"}`, "unknown field"},
			{400, "pause", `{"cluster": "../shop"}`, "the cluster name"},
			{400, "pause", `{"cluster": "shop", "requestID": "a b"}`, "--request-id"},
			{400, "pause", `{"cluster": "shop", "timeout": "11m"}`, "at most 10m"},
			{400, "pause", `{"cluster": "shop", "reason": "` + strings.Repeat("x", audit.MaxText+1) + `"}`, "the limit is 1024"},
			{413, "pause", `{"reason": "` + strings.Repeat("x", remote.MaxBody) + `"}`, "256 KiB"},
			{400, "scale", `{"group": "shop"}`, "CLUSTER/GROUP"},
			{400, "rotate", `{"cluster": "shop", "input": {"state": {}}}`, "input.state"},
			{400, "rotate", `{"cluster": "shop", "input": {"secret": ["x"]}}`, "read the request: input: "},
			{400, "send-fleet-request", `{"source": "shop-git", "action": "go"}`, "must be one of"},
			{400, "audit", `{"limit": 501}`, "from 1 to 500"},
			{404, "apply", `{}`, "no such call"},
		} {
			root.Wants(tc.status, tc.name, tc.body, tc.want)
		}
		if n := w.objects("audit/") - before; n != 0 {
			w.t.Errorf("wrong requests have written %d entries", n)
		}
	})
}

func TestGuardsOfRequests(t *testing.T) {
	inWorld(t, func(w *world) {
		root, stranger := w.member("root"), people.Stranger(w.t, w)
		const post, whoami = http.MethodPost, remote.WhoAmIPath
		for name, tc := range map[string]struct {
			status int
			got    people.Answer
		}{
			"another host":           {421, root.Send(post, whoami, "", "Host", "other.invalid")},
			"another port":           {421, root.Send(post, whoami, "", "Host", "ichor.invalid:8443")},
			"the default port":       {200, root.Send(post, whoami, "", "Host", "Ichor.invalid:443")},
			"health on any host":     {200, stranger.Send(http.MethodGet, remote.HealthPath, "", "Host", "127.0.0.1:8080")},
			"a form on another port": {403, root.Send(post, remote.TerminalPage, "", "Sec-Fetch-Site", "same-site")},
			"an older browser":       {403, root.Send(post, remote.TerminalPage, "", "Origin", people.URL+":8443")},
			"a cookie for the API":   {401, stranger.Send(post, whoami, "", "Cookie", root.Cookie)},
			"a GET of a call":        {405, root.Send(http.MethodGet, whoami, "")},
		} {
			h, policy := tc.got.Header, tc.got.Header.Get("Content-Security-Policy")
			if tc.got.Status != tc.status || h.Get("Cache-Control") != "no-store" || !strings.HasPrefix(policy, "default-src 'self';") ||
				!strings.Contains(policy, "frame-ancestors 'none'") {
				w.t.Errorf("%s: want %d, got %+v", name, tc.status, tc.got)
			}
		}

		viewer := w.member("viewer")
		w.must(os.WriteFile(w.accessFile, []byte("grants: [{role: viewr"), 0o600))
		time.Sleep(time.Minute)
		viewer.Wants(http.StatusOK, "status", `{"cluster": "shop"}`)
		w.must(os.WriteFile(w.accessFile, []byte("grants: [{groups: [root], role: admin}]"), 0o600))
		time.Sleep(time.Minute)
		viewer.Wants(http.StatusNotFound, "status", `{"cluster": "shop"}`)
		viewer.Wants(http.StatusOK, "whoami", `{}`, `"groups":["viewer"]`, `"granted":false`)

		root.Wants(http.StatusOK, "logout", `{"user": "viewer@example.com"}`, `"ended":2`)
		viewer.Wants(http.StatusUnauthorized, "whoami", `{}`, "ichor login "+people.URL)
		root.Wants(http.StatusOK, "logout", `{}`)
		root.Wants(http.StatusUnauthorized, "whoami", `{}`)

		time.Sleep(signin.Lifetime)
		if a := root.Get("/"); a.Status != http.StatusUnauthorized {
			w.t.Errorf("an expired sign-in gets %+v", a)
		}
		if time.Sleep(2 * time.Hour); w.objects("sign-ins/") != 0 {
			w.t.Error("expired sign-ins stay in the store")
		}
	})
}

func TestLimits(t *testing.T) {
	inWorld(t, func(w *world) {
		passed := func(n int, send func(i int) people.Answer) (passed int) {
			for i := range n {
				if a := send(i); a.Status != http.StatusTooManyRequests {
					passed++
				} else if a.Header.Get("Retry-After") == "" {
					w.t.Fatalf("the refusal does not say when to retry: %+v", a)
				}
			}
			return passed
		}
		from := func(p *people.Person, forwarded string) people.Answer {
			return p.Send(http.MethodPost, remote.WhoAmIPath, "", "X-Forwarded-For", forwarded)
		}
		root, stranger := w.member("root"), people.Stranger(w.t, w)
		from(root, "2001:db8:1::1")
		if n := passed(120, func(i int) people.Answer { return from(stranger, fmt.Sprintf("192.0.2.%d, 2001:db8::%x", i, i)) }); n != 100 {
			w.t.Errorf("%d requests of one network have passed, want 100", n)
		}
		if a := from(stranger, "192.0.2.1"); a.Status != http.StatusUnauthorized {
			w.t.Errorf("another address gets %+v", a)
		}
		if n := passed(260, func(int) people.Answer { return from(root, "2001:db8::1") }); n != 250 {
			w.t.Errorf("%d requests of a person in that network have passed, want 250", n)
		}

		// People without a grant share their room in the trail, and have none of anybody else's.
		before := w.objects("audit/")
		for i := range 60 {
			people.SignIn(w.t, w, w.store, fmt.Sprint("guest", i)).Wants(http.StatusNotFound, "pause", `{"cluster": "shop"}`)
		}
		w.member("viewer").Wants(http.StatusForbidden, "pause", `{"cluster": "shop"}`)
		if n := w.objects("audit/") - before; n != 51 {
			w.t.Errorf("the trail has %d entries, want 51", n)
		}
		operator := w.member("operator")
		if n := passed(110, func(int) people.Answer { return operator.Call("pause", `{"cluster": "shop"}`) }); n != 100 {
			w.t.Errorf("%d changes have passed, want 100", n)
		}
		operator.Wants(http.StatusTooManyRequests, "check-drift", `{"cluster": "shop"}`)
	})
}
