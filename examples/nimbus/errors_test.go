package nimbus

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// TestKindsOfErrors holds answers, as they were recorded, to their kinds.
func TestKindsOfErrors(t *testing.T) {
	const page = "<h1>404 Not Found</h1>"
	for _, tc := range []struct {
		name   string
		verb   httpcall.Verb
		status int
		body   string
		want   fault.Kind
	}{
		{"quota", httpcall.Create, http.StatusForbidden, `{"code": "quota_exceeded", "message": "10 machines"}`, fault.Quota},
		{"stock", httpcall.Create, http.StatusServiceUnavailable, `{"code": "no_capacity", "message": "small"}`, fault.Capacity},
		{"a name", httpcall.Create, http.StatusConflict, `{"code": "name_taken", "message": "machines-1"}`, fault.Conflict},
		{"something to build on", httpcall.Create, http.StatusNotFound, `{"code": "not_found", "message": "networks-1"}`, fault.Invalid},
		{"absence", httpcall.Read, http.StatusNotFound, `{"code": "not_found", "message": "machines-1"}`, fault.NotFound},
		{"a proxy's 404", httpcall.Read, http.StatusNotFound, page, fault.Unavailable},
		{"a proxy's 404 of a deletion", httpcall.Remove, http.StatusNotFound, page, fault.NotYet},
		{"a proxy's 502 of a create", httpcall.Create, http.StatusBadGateway, page, fault.Ambiguous},
		{"half an answer of a create", httpcall.Create, http.StatusCreated, "", fault.Ambiguous},
		{"a new code of a create", httpcall.Create, http.StatusBadRequest, `{"code": "newer_than_this"}`, fault.Ambiguous},
		{"a page that slows down", httpcall.Read, http.StatusTooManyRequests, page, fault.RateLimited},
		{"a token", httpcall.Read, http.StatusUnauthorized, page, fault.Unauthorized},
		{"never sent", httpcall.Create, 0, "", fault.Unavailable},
	} {
		err := classify(httpcall.Request{Op: "try", Verb: tc.verb}, context.DeadlineExceeded, &httpcall.Outcome{Status: tc.status, Body: []byte(tc.body)})
		if !fault.Is(err, tc.want) {
			t.Errorf("%s: %v of kind %s, want %s", tc.name, err, fault.KindOf(err), tc.want)
		}
		if tc.want == fault.RateLimited && fault.RetryAfter(err) <= 0 {
			t.Errorf("%s: for how long?", tc.name)
		}
	}
	body := `{"code": "invalid", "field": "userData", "message": "not YAML: machine: token: s3cret"}`
	err := classify(httpcall.Request{Op: "try", Verb: httpcall.Create}, context.Canceled, &httpcall.Outcome{Status: http.StatusBadRequest, Body: []byte(body)})
	if !fault.Is(err, fault.Invalid) || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("refused user data: %v", err)
	}
}
