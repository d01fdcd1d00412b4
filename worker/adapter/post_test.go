package adapter

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// The answer of a receiver decides whether the message is sent again. No error contains the URL, which may be a secret.
func TestPostJSON(t *testing.T) {
	const secret = "/T000/B000/canary"
	for name, tc := range map[string]struct {
		answer http.HandlerFunc
		want   fault.Kind
		after  time.Duration
	}{
		"accepted": {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) }, "", 0},
		"unknown":  {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) }, fault.Invalid, 0},
		"moved": {func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://"+r.Host+"/other", http.StatusTemporaryRedirect)
		}, fault.Invalid, 0},
		"busy": {func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "30")
			w.WriteHeader(http.StatusTooManyRequests)
		}, fault.Unavailable, 30 * time.Second},
		"broken":      {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }, fault.Unavailable, 0},
		"lost answer": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, fault.Ambiguous, 0},
	} {
		t.Run(name, func(t *testing.T) {
			got := ""
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				got += r.URL.Path + " " + r.Header.Get("Content-Type") + " " + r.Header.Get("webhook-id") + " " + string(body)
				tc.answer(w, r)
			}))
			defer s.Close()
			err := PostJSON(t.Context(), s.URL+secret, map[string]string{"webhook-id": "7"}, []byte(`{}`))
			if fault.KindOf(err) != tc.want || fault.RetryAfter(err) != tc.after {
				t.Errorf("error %v, again after %s", err, fault.RetryAfter(err))
			}
			if want := secret + " application/json 7 {}"; got != want {
				t.Errorf("sent %q, want %q", got, want)
			}
			if err != nil && strings.Contains(err.Error(), secret) {
				t.Errorf("the error has the URL: %v", err)
			}
		})
	}
	err := PostJSON(t.Context(), "http://"+proc.Refusing(t)+secret, nil, []byte(`{}`))
	if !fault.Is(err, fault.Unavailable) || strings.Contains(err.Error(), secret) {
		t.Errorf("without a server: %v", err)
	}
}
