package openstack

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// defaultPause is the delay after a 429 that names none.
const defaultPause = 2 * time.Second

// classify is the httpcall.Classifier of all services but Keystone. A 5xx after a create is Ambiguous: a proxy sends it, too, when its
// connection broke after the request. The error of gophercloud is never the cause, since it quotes the whole answer.
func classify(r httpcall.Request, err error, outcome *httpcall.Outcome) error {
	v, said := r.Verb, readAnswer(outcome)
	f := &fault.Error{Op: r.Op, HTTPStatus: outcome.Status, RequestID: outcome.RequestID, Code: said.code, Message: said.text}
	for _, cause := range []error{context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, cause) {
			f.Err = cause
		}
	}
	switch s := outcome.Status; {
	case s == 0:
		f.Kind, f.Message = outcome.Unanswered(v, httpcall.Describe(err))
	case s < 300:
		f.Kind, f.Message = v.Unknown(), "the answer could not be read"
	case s == http.StatusSeeOther, s == http.StatusRequestTimeout, s >= 500 && s != http.StatusNotImplemented:
		f.Kind, f.RetryAfter = v.Unknown(), outcome.RetryAfter
	case s < 400:
		f.Kind, f.Message = fault.Invalid, "the API redirects elsewhere; check its URL"
	case s == http.StatusTooManyRequests, s == http.StatusRequestEntityTooLarge && outcome.RetryAfter > 0:
		f.Kind, f.RetryAfter = fault.RateLimited, cmp.Or(outcome.RetryAfter, defaultPause)
	case s == http.StatusNotAcceptable:
		f.Kind, f.Message = fault.Invalid, "Ichor needs the compute API "+nova.microversion+" (OpenStack Stein) or later: "+said.text
	default:
		f.Kind = said.kind(v, s)
	}
	if f.Kind == fault.Invalid && absentImage.MatchString(said.text) {
		f.Reason = fault.ImageMissing
	}
	return f
}

// classifyLogin is that of Keystone. It answers 404 for an application credential that was deleted, and a 400 may quote the password.
func classifyLogin(r httpcall.Request, err error, outcome *httpcall.Outcome) error {
	return fault.Refine(classify(r, err, outcome), func(f *fault.Error) {
		switch s := outcome.Status; {
		case s == http.StatusNotFound && !readAnswer(outcome).keystone:
			f.Kind, f.Message = fault.Unavailable, "auth_url does not lead to version 3 of the identity API"
		case s == http.StatusBadRequest, s == http.StatusUnauthorized, s == http.StatusForbidden, s == http.StatusNotFound:
			f.Kind, f.Remedy = fault.Unauthorized, remedy.DownloadCredentials()
			f.Message = "the credentials are wrong, expired or deleted, or have no role in the project; " + string(f.Remedy)
		}
	})
}

// answer is what a refusal says.
type answer struct {
	// text has no values of the request. code is the type of the error, which Nova, Cinder and Neutron have.
	text, code string
	// absent says that a service itself has not found the resource, as opposed to a path that it does not know, or a proxy.
	absent, keystone bool
}

// readAnswer reads the forms of all services: {"NeutronError": {"type", "message"}}, {CODE: {"message"}} of Nova and Cinder, {"error": {"message"}}
// of Keystone, {"faultstring"} of Octavia, and {"message"} of Glance, which has the same form for unknown paths, but names no id then.
func readAnswer(outcome *httpcall.Outcome) answer {
	out := answer{text: strings.TrimSpace(http.StatusText(outcome.Status) + " " + outcome.ContentType)}
	var fields map[string]json.RawMessage
	if json.Unmarshal(outcome.Body, &fields) != nil {
		return out
	}
	for key, raw := range fields {
		var text string
		var inner struct {
			Type    string `json:"type"`
			Message string `json:"message"`
		}
		switch {
		case key == "faultstring" && json.Unmarshal(raw, &text) == nil:
			out.text, out.absent = safe(text), true
		case key == "message" && json.Unmarshal(raw, &text) == nil:
			out.text, out.absent = safe(strings.ReplaceAll(text, "<br />", " ")), uuid.MatchString(text)
		case json.Unmarshal(raw, &inner) != nil || inner.Message == "":
		case key == "error":
			out.text, out.keystone = safe(inner.Message), true
		default:
			out.text, out.code = safe(inner.Message), cmp.Or(inner.Type, key)
			out.absent = strings.HasSuffix(out.code, "NotFound") && out.code != codeNoPath
		}
	}
	return out
}

// codeNoPath is Neutron's type for a path that it does not know, such as that of an extension that is off.
const codeNoPath = "HTTPNotFound"

// kind returns the kind of a 4xx, after which nothing was done.
func (a answer) kind(v httpcall.Verb, status int) fault.Kind {
	switch {
	case status == http.StatusUnauthorized:
		return fault.Unauthorized
	case status == http.StatusNotFound && v == httpcall.Create: // the request refers to something that is missing
		return fault.Invalid
	case status == http.StatusNotFound && a.absent:
		return fault.NotFound
	case status == http.StatusNotFound:
		return fault.Unavailable
	case a.code == "OverQuota", a.code == "overLimit", quota.MatchString(a.text):
		return fault.Quota
	case a.code == "IpAddressGenerationFailure", a.code == "ExternalIpAddressExhausted":
		return fault.Capacity
	case status == http.StatusForbidden:
		return fault.Unauthorized
	case status == http.StatusConflict, status == http.StatusLocked, v == httpcall.Remove:
		return fault.Conflict
	}
	return fault.Invalid
}

// Vendor text: Nova and Octavia answer 403 for a quota as for a missing permission, and the fault of a server has no type. The
// sentences are those of the exceptions of Nova, Cinder and Octavia.
var (
	quota = regexp.MustCompile(`(?i)quota (exceeded|has been met)|ExceedsAvailableQuota|VolumeLimitExceeded|` +
		`Maximum number of \w+( allowed \(\d+\))? exceeded`)
	noRoom = regexp.MustCompile(`No valid host|Exhausted all hosts|Exceeded max scheduling attempts|` +
		`No fixed IP addresses available|No more available networks`)
	unsuitable  = regexp.MustCompile(`Invalid input received|is unacceptable|too small for requested image|smaller than the minimum size`)
	absentImage = regexp.MustCompile(`Can not find requested image|failed to get image|Image \S+ (is not active|could not be found)`)
)

var (
	uuid = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)
	// encoded is longer than any id or name of an exception, and shorter than any machine config in base64.
	encoded = regexp.MustCompile(`[A-Za-z0-9+/]{48,}=*`)
)

// safe returns a message without the values that it may quote. A refusal by Nova's schema has the whole user data after "Value:".
func safe(text string) string {
	text, _, _ = strings.Cut(text, " Value: ")
	return httpcall.Clip(strings.Join(strings.Fields(encoded.ReplaceAllString(text, "[withheld]")), " "))
}

// refusalOf reads the fault of a server that has never run.
//
// Vendor text: a fault has only a message.
func refusalOf(message string) cloud.Refusal {
	r := cloud.Refusal{Kind: fault.Internal, Message: cmp.Or(safe(message), "the cloud gives no reason")}
	switch {
	case quota.MatchString(message):
		r.Kind = fault.Quota
	case absentImage.MatchString(message):
		r.Kind, r.Reason = fault.Invalid, fault.ImageMissing
	case unsuitable.MatchString(message):
		r.Kind = fault.Invalid
	case noRoom.MatchString(message):
		r.Kind = fault.Capacity
	}
	return r
}

// codeOf returns the code of an error, "" if it has none.
func codeOf(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f.Code
	}
	return ""
}

// withheld reports whether an error says that the region lacks a service, or that the user may not use it.
func withheld(err error) bool {
	return codeOf(err) == codeNoService || fault.HTTPStatusOf(err) == http.StatusForbidden && fault.Is(err, fault.Unauthorized)
}
