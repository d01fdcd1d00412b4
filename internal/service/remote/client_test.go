package remote_test

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/remote"
)

// script answers the attempts in turn, and repeats its last step.
type script struct {
	steps      []step
	paths, ids []string
}

type step struct {
	status int
	body   string
	err    error
}

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	var sent ops.Request
	_ = json.NewDecoder(r.Body).Decode(&sent)
	next := s.steps[min(len(s.ids), len(s.steps)-1)]
	s.paths, s.ids = append(s.paths, r.URL.Path), append(s.ids, sent.ID)
	if next.err != nil {
		return nil, next.err
	}
	return &http.Response{StatusCode: next.status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(next.body))}, nil
}

func clientOf(t *testing.T, c remote.Config) *remote.Client {
	t.Helper()
	client, err := remote.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func scripted(t *testing.T, steps ...step) (*script, ops.API) {
	s := &script{steps: steps}
	return s, clientOf(t, remote.Config{URL: "https://ichor.invalid", Token: "token", Transport: s}).API()
}

func refusal(status int, err error, warnings ...report.Warning) step {
	body, _ := json.Marshal(remote.Refusal{Error: report.FailureOf(err), Warnings: warnings})
	return step{status: status, body: string(body)}
}

var (
	fine     = step{status: http.StatusOK, body: "{}"}
	lost     = step{err: io.ErrUnexpectedEOF}
	down     = step{err: &net.OpError{Op: "dial", Err: errors.New("refused")}}
	proxy    = step{status: http.StatusBadGateway, body: "<html>"}
	busy     = refusal(http.StatusTooManyRequests, fault.New(fault.Unavailable, "", "too many"))
	stopping = refusal(http.StatusServiceUnavailable, fault.New(fault.Unavailable, "", "stopping"))
	expired  = refusal(http.StatusUnauthorized, fault.New(fault.Unauthorized, "", "expired"))
	locked   = refusal(http.StatusConflict, fault.New(fault.Conflict, "", "locked"))
)

func TestChangesAreRepeatedWithOneID(t *testing.T) {
	for name, tc := range map[string]struct {
		steps []step
		code  int
		// attempts is zero for as many as fit into the time.
		attempts int
	}{
		"lost answers":                 {[]step{lost, down, proxy, stopping, busy, fine}, report.ExitOK, 6},
		"never sent":                   {[]step{down}, report.ExitUnavailable, 1},
		"refused":                      {[]step{stopping}, report.ExitUnavailable, 1},
		"rate limit":                   {[]step{busy, fine}, report.ExitOK, 2},
		"lost, and then down":          {[]step{lost, down}, report.ExitUnanswered, 0},
		"lost, and then signed out":    {[]step{lost, expired}, report.ExitUnanswered, 2},
		"lost, and then its answer":    {[]step{lost, locked}, report.ExitConflict, 2},
		"a proxy's page":               {[]step{{status: http.StatusOK, body: "<html>"}}, report.ExitUnanswered, 1},
		"a proxy's refusal":            {[]step{{status: http.StatusForbidden}}, report.ExitUnavailable, 1},
		"an error that claims success": {[]step{{status: http.StatusBadRequest, body: `{"error":{"error":"x","exitCode":0}}`}}, report.ExitUnavailable, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, api := scripted(t, tc.steps...)
			_, err := ops.Rotate.Call(t.Context(), api, ops.RotateRequest{})
			oneID := len(slices.Compact(slices.Clone(s.ids))) == 1 && s.ids[0] != ""
			if report.ExitCode(err) != tc.code || tc.attempts != 0 && len(s.ids) != tc.attempts || !oneID {
				t.Errorf("%s: exit code %d (%v) after the attempts %q", name, report.ExitCode(err), err, s.ids)
			}
			if tc.code == report.ExitUnanswered && report.FailureOf(err).RequestID != s.ids[0] {
				t.Errorf("%s: %+v lacks the request id", name, report.FailureOf(err))
			}
		})
	}
}

func TestAWatchOutlastsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told []string
		s := &script{steps: slices.Concat([]step{fine, stopping}, slices.Repeat([]step{down}, 10), []step{fine, down})}
		api := clientOf(t, remote.Config{URL: "ichor.invalid", Transport: s, Waiting: func(text string) { told = append(told, text) }}).API()
		for range 2 {
			if _, err := ops.GetOutcome.Call(t.Context(), api, ops.OutcomeQuery{}); err != nil {
				t.Fatal(err)
			}
		}
		s.steps = slices.Insert(s.steps, len(s.steps)-1, stopping, fine)
		if _, err := ops.GetObstacles.Call(t.Context(), api, ops.ObstaclesQuery{}); err != nil {
			t.Errorf("a read that a stopping server has ended: %v", err)
		}
		if len(told) != 1 {
			t.Errorf("told %q", told)
		}
		if _, err := ops.GetOutcome.Call(t.Context(), api, ops.OutcomeQuery{}); !fault.Is(err, fault.Unavailable) {
			t.Errorf("a server that stays away: %v", err)
		}
	})
}

func TestAnInterruptedChangeNamesItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, api := scripted(t, lost)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := ops.Scale.Call(ctx, api, ops.ScaleRequest{GroupRequest: ops.GroupRequest{Request: ops.Request{ID: "mine"}, Group: "demo/worker"}})
		stop, _ := errors.AsType[report.InterruptedError](err)
		if !strings.Contains(stop.Note, "mine") || !strings.Contains(stop.Note, string(remedy.Audit("demo"))) {
			t.Errorf("%#v", err)
		}
	})
}

func TestEveryOperationKeepsErrorsAndWarnings(t *testing.T) {
	want, warning := report.FailRun(fault.Unsafe, "it is paused; run: %s", remedy.Resume("demo")), report.Warning{Text: "mind this", Failed: true}
	s, api := scripted(t, refusal(http.StatusConflict, want, warning))
	for _, op := range ops.Operations() {
		call := op.NewCall()
		err := api(t.Context(), call)
		if diff := cmp.Diff(report.FailureOf(want), report.FailureOf(err)) + cmp.Diff([]report.Warning{warning}, call.Answer.TakeWarnings()) +
			cmp.Diff("/api/v1/"+op.Name, s.paths[len(s.paths)-1]); diff != "" {
			t.Errorf("%s: %s", op.Name, diff)
		}
	}
}

func TestURLs(t *testing.T) {
	for text, want := range map[string]string{
		"Ichor.example.com": "https://ichor.example.com", "https://a.example.com:8443/": "https://a.example.com:8443", "http://[::1]:80": "http://[::1]:80",
		"http://localhost:8080": "http://localhost:8080", "http://ichor.example.com": "", "http://127.0.0.1.example.com": "", "https://a:b@example.com": "",
		"https://example.com/path": "", "ftp://example.com": "", "": "",
	} {
		if got, err := remote.ParseURL(text); got != want || (want == "") != fault.Is(err, fault.Invalid) {
			t.Errorf("%q is %q, %v", text, got, err)
		}
	}
}

func TestTheTokenGoesOnlyToTheServer(t *testing.T) {
	var arrived atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer token" {
			arrived.Add(1)
		}
		if r.URL.Path == remote.LogoutPath {
			_, _ = io.Copy(w, io.LimitReader(zeros{}, remote.MaxAnswer+1))
			return
		}
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	wants := func(err error, text string, requests int32) {
		t.Helper()
		if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), text) || arrived.Load() != requests {
			t.Errorf("%v after %d requests, want %q", err, arrived.Load(), text)
		}
	}
	c := remote.Config{URL: server.URL, Token: "token"}
	wants(clientOf(t, c).Check(t.Context()), "--ca FILE", 0)
	c.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	wants(clientOf(t, c).Check(t.Context()), "follows no redirect", 1)
	_, err := clientOf(t, c).Logout(t.Context(), remote.LogoutRequest{})
	wants(err, "larger than the limit", 2)
	if _, err := remote.New(remote.Config{URL: server.URL, CA: "\n"}); !fault.Is(err, fault.Invalid) {
		t.Errorf("an empty CA: %v", err)
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
