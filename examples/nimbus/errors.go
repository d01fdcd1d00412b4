package nimbus

import (
	"cmp"
	"encoding/json"
	"net/http"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// codes are the kinds of all errors in the API's reference.
var codes = map[string]fault.Kind{
	"invalid":         fault.Invalid,
	"image_not_found": fault.Invalid,
	"unauthorized":    fault.Unauthorized,
	"quota_exceeded":  fault.Quota,    // the limit of the account: a retry fails, too
	"no_capacity":     fault.Capacity, // for this size in this zone: another one may have capacity
	"name_taken":      fault.Conflict, // so this request created nothing
	"busy":            fault.Conflict,
	"in_use":          fault.Conflict,
	"rate_limited":    fault.RateLimited,
	"not_found":       fault.NotFound,
}

// classify returns the kind of an error: by the API's code if there is one, then by the status, and
// otherwise the kind of an unknown outcome. Only the API's own code is NotFound, since the error
// page of a proxy proves nothing.
func classify(r httpcall.Request, err error, outcome *httpcall.Outcome) error {
	var refusal struct{ Code, Message, Field string }
	if json.Unmarshal(outcome.Body, &refusal) != nil {
		refusal.Code = ""
	}
	f := &fault.Error{Op: r.Op, Code: refusal.Code, Message: httpcall.Clip(refusal.Message), HTTPStatus: outcome.Status, RequestID: outcome.RequestID}
	if refusal.Field == "userData" {
		f.Message = "the text is withheld, because it may quote the user data, which contains secrets"
	}
	kind, known := codes[refusal.Code]
	switch {
	case outcome.Status == 0: // no answer: the outcome is unknown, unless the request was not sent
		reason, ok := httpcall.Reason(err)
		if !ok {
			reason = "the request failed"
		}
		f.Kind, f.Message = outcome.Unanswered(r.Verb, reason)
	case known && kind == fault.NotFound && r.Verb == httpcall.Create:
		f.Kind = fault.Invalid // a resource is missing to which the request refers
	case known:
		f.Kind = kind
	case outcome.Status == http.StatusTooManyRequests:
		f.Kind = fault.RateLimited
	case outcome.Status == http.StatusUnauthorized, outcome.Status == http.StatusForbidden:
		f.Kind = fault.Unauthorized
	default: // the error page of a proxy, an incomplete answer, a new code
		f.Kind = r.Verb.Unknown()
	}
	if f.Kind == fault.RateLimited {
		f.RetryAfter = cmp.Or(outcome.RetryAfter, 2*time.Second)
	}
	return f
}
