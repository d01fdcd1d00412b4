package cloudscale

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// defaultPause is the delay after a 429 that names none.
const defaultPause = 2 * time.Second

// classify is the httpcall.Classifier of this API. The status decides, and the text of the answer
// where the status is not enough.
//
// A 5xx after a create is Ambiguous, 503 included. Other clients retry after a 503, which the API
// sends during maintenance. But a proxy also sends it when its connection to the server broke after
// the request, and a needless proof of absence costs a minute, while a second control plane can
// break the cluster.
func classify(r httpcall.Request, err error, outcome *httpcall.Outcome) error {
	v := r.Verb
	f := &fault.Error{Op: r.Op, HTTPStatus: outcome.Status, RequestID: outcome.RequestID, Err: err}
	text, structured := explain(outcome, r.Secret)
	f.Message = text
	said := readText(text)
	switch s := outcome.Status; {
	case s == 0:
		f.Kind, f.Message = outcome.Unanswered(v, httpcall.Describe(err))
	case s < 300:
		f.Message = "the answer could not be read: " + httpcall.Describe(err)
		f.Kind = v.Unknown()
	case s < 400:
		f.Message = "the API redirects elsewhere; check its URL"
		f.Kind = fault.Invalid
		if s == http.StatusSeeOther { // the request was processed
			f.Kind = v.Unknown()
		}
	case s == http.StatusTooManyRequests:
		f.Kind, f.RetryAfter = fault.RateLimited, cmp.Or(max(outcome.RetryAfter, 0), said.retryAfter, defaultPause)
	case s == http.StatusUnauthorized, s == http.StatusForbidden && said.kind != fault.Quota && said.kind != fault.Capacity:
		f.Kind = fault.Unauthorized
	case s == http.StatusNotFound:
		f.Kind = notFoundKind(v, structured)
	case s == http.StatusRequestTimeout, s >= 500:
		f.Kind, f.RetryAfter = v.Unknown(), outcome.RetryAfter
	default:
		f.Kind = refusalKind(v, s, said.kind)
		if f.Kind == fault.Invalid && names(outcome.Body, fieldUserData) {
			f.Code = codeUserData
		}
	}
	if f.Kind == fault.Invalid && (said.noImage || names(outcome.Body, fieldImage)) {
		f.Reason = fault.ImageMissing
	}
	return f
}

// fieldUserData and fieldImage are fields of servers. codeUserData is the code that this
// package gives to errors of the first.
const (
	fieldImage    = "image"
	fieldUserData = "user_data"
	codeUserData  = "UserData"
)

// names reports whether a refusal is about a field.
func names(body []byte, field string) bool {
	var fields map[string]json.RawMessage
	return json.Unmarshal(body, &fields) == nil && fields[field] != nil
}

// notFoundKind returns the kind of a 404. For a create a resource is missing to which the request
// refers, usually the image. For other calls it is NotFound only if the API itself sent it: the
// error page of a proxy proves nothing.
func notFoundKind(v httpcall.Verb, structured bool) fault.Kind {
	switch {
	case v == httpcall.Create:
		return fault.Invalid
	case structured:
		return fault.NotFound
	}
	return fault.Unavailable
}

// Texts of refusals. For limits the vendor's CSI driver has two sentences, "it is (currently) not
// possible to … more than N …"; the other words are those that an administrator might write.
// throttled is the text of a 429 in the API's framework (Django REST).
var (
	quota       = regexp.MustCompile(`(?i)quota|limit (of|for) .*(reached|exceeded)|(exceeds?|exceeded|reached) .*(limit|maximum)|maximum number|not( currently)? possible to .* more than \d+`)
	capacity    = regexp.MustCompile(`(?i)not enough (resources|capacity)|out of (stock|capacity)|insufficient (capacity|resources)|no valid host|capacity .*(available|exhausted)`)
	busy        = regexp.MustCompile(`(?i)currently (changing|being)|is changing|in use|still (being|in)|try again later|locked|process of being`)
	absentImage = regexp.MustCompile(`(?i)image not found`)
	throttled   = regexp.MustCompile(`available in (\d{1,5}) second`)
)

// refusalText is the information that a refusal has in its text only.
type refusalText struct {
	kind       fault.Kind // Capacity, Quota, Conflict or none
	noImage    bool
	retryAfter time.Duration
}

// readText parses the text of a refusal.
//
// Vendor text: the API of cloudscale.ch has no error codes. Nothing else reads its texts.
func readText(text string) (out refusalText) {
	switch {
	case capacity.MatchString(text):
		out.kind = fault.Capacity
	case quota.MatchString(text):
		out.kind = fault.Quota
	case busy.MatchString(text):
		out.kind = fault.Conflict
	}
	out.noImage = absentImage.MatchString(text)
	if m := throttled.FindStringSubmatch(text); m != nil {
		if s, err := strconv.Atoi(m[1]); err == nil {
			out.retryAfter = time.Duration(s) * time.Second
		}
	}
	return out
}

// refusalKind returns the kind of the other 4xx, after which nothing was done.
func refusalKind(v httpcall.Verb, status int, said fault.Kind) fault.Kind {
	if v == httpcall.Remove { // "may still be in the process of being created"
		return fault.Conflict
	}
	switch {
	case said != "":
		return said
	case status == http.StatusConflict, status == http.StatusLocked:
		return fault.Conflict
	}
	return fault.Invalid
}

// explain returns the reason in the body of a refusal, and whether the body has the API's own form.
// A refusal may quote the refused field. User data contains secrets, so a message about it is shown
// only if it contains none of its values.
func explain(outcome *httpcall.Outcome, secret []byte) (text string, structured bool) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(outcome.Body, &fields); err != nil {
		var list []json.RawMessage
		if json.Unmarshal(outcome.Body, &list) != nil {
			if outcome.Status == 0 {
				return "", false
			}
			return strings.TrimSpace(fmt.Sprintf("%s %s", http.StatusText(outcome.Status), outcome.ContentType)), false
		}
		return httpcall.Clip(flatten(outcome.Body)), true
	}
	names := make([]string, 0, len(fields))
	for n := range fields {
		names = append(names, n)
	}
	slices.Sort(names)
	var parts []string
	for _, n := range names {
		switch {
		case strings.Contains(n, fieldUserData) && (len(secret) == 0 || repeats(flatten(fields[n]), secret)):
			parts = append(parts, n+": refused (its text is withheld)")
		case n == "detail":
			parts = append(parts, flatten(fields[n]))
		default:
			parts = append(parts, n+": "+flatten(fields[n]))
		}
	}
	return httpcall.Clip(strings.Join(parts, "; ")), true
}

// repeats reports whether a text contains a value of the document that was sent.
func repeats(text string, sent []byte) bool {
	const shortest = 4 // in characters; what is shorter is no secret
	for line := range strings.Lines(string(sent)) {
		value := strings.TrimLeft(line, " -")
		if _, after, ok := strings.Cut(value, ": "); ok {
			value = after
		}
		if value = strings.Trim(value, " \r\n\"'"); len(value) >= shortest && strings.Contains(text, value) {
			return true
		}
	}
	return false
}

// flatten converts a JSON value into text.
func flatten(raw json.RawMessage) string {
	var v any
	if json.Unmarshal(raw, &v) != nil {
		return ""
	}
	var parts []string
	var walk func(any)
	walk = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, e := range v {
				walk(e)
			}
		case map[string]any:
			keys := make([]string, 0, len(v))
			for k := range v {
				keys = append(keys, k)
			}
			slices.Sort(keys)
			for _, k := range keys {
				if !strings.Contains(k, fieldUserData) {
					walk(v[k])
				}
			}
		case nil:
		default:
			parts = append(parts, fmt.Sprint(v))
		}
	}
	walk(v)
	return strings.Join(parts, ", ")
}
