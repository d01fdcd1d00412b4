package httpcall

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// maxBody is the number of bytes that are read of an answer, about ten times a full page of
// machines.
const maxBody = 64 << 20

// maxRefusal is the number of bytes that are kept of an error, far more than any API sends.
const maxRefusal = 64 << 10

// Observe is called after every request with its route, of which there are few enough for the label
// of a metric, the method, the status (0 without an answer) and the duration.
type Observe = func(route, method string, status int, took time.Duration)

// Outcome is what is known about one HTTP request.
type Outcome struct {
	// Status is 0 without an answer.
	Status      int
	RetryAfter  time.Duration
	RequestID   string
	ContentType string
	// Body is that of an error (status 300 and above), as far as it was received.
	Body []byte

	sent atomic.Bool
}

// Sent reports whether there was a connection for the request. From then on the server may have
// received it.
func (outcome *Outcome) Sent() bool { return outcome.sent.Load() }

// Unanswered returns the kind and the message of a request without an answer. If it was not sent,
// the kind is Unavailable for all verbs.
func (outcome *Outcome) Unanswered(v Verb, reason string) (fault.Kind, string) {
	if !outcome.Sent() {
		return fault.Unavailable, "not sent: " + reason
	}
	return v.Unknown(), reason
}

type contextKey struct{}

// withOutcome returns a context whose request is recorded in ex.
func withOutcome(ctx context.Context, outcome *Outcome) context.Context {
	ctx = context.WithValue(ctx, contextKey{}, outcome)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { outcome.sent.Store(true) },
	})
}

// Transport records requests and reports them to Observe. It has no retries. It hides the tokens that a request
// already has, so credentials are added before it, not in Base.
type Transport struct {
	Base    http.RoundTripper
	Observe Observe // may be nil
	// Route returns the route for Observe.
	Route func(*http.Request) string
	Clock *Clock // may be nil
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	started := time.Now()
	resp, err := t.Base.RoundTrip(req)
	status := 0
	if resp != nil {
		status = resp.StatusCode
		t.Clock.compare(resp.Header, started, time.Now())
		resp.Body = bounded{io.LimitReader(resp.Body, maxBody), resp.Body}
		if outcome, ok := req.Context().Value(contextKey{}).(*Outcome); ok {
			outcome.record(req, resp, time.Now())
		}
	}
	if t.Observe != nil {
		t.Observe(t.Route(req), req.Method, status, time.Since(started))
	}
	return resp, err
}

type bounded struct {
	io.Reader
	io.Closer
}

// record stores the parts of an answer that SDKs do not return, and the body of an error. If the
// body is incomplete, it is dropped and the status remains.
func (outcome *Outcome) record(req *http.Request, resp *http.Response, now time.Time) {
	outcome.Status = resp.StatusCode
	outcome.ContentType, _, _ = strings.Cut(resp.Header.Get("Content-Type"), ";")
	outcome.RequestID = resp.Header.Get("X-Request-Id")
	outcome.RetryAfter = retryAfter(resp.Header.Get("Retry-After"), now)
	if resp.StatusCode < http.StatusMultipleChoices {
		return
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxRefusal))
	if cerr := resp.Body.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		body = nil
	}
	body = withoutTokens(body, req.Header)
	outcome.Body, resp.Body = body, io.NopCloser(bytes.NewReader(body))
}

// shortestToken is in bytes. What is shorter is no credential of a cloud, and may be part of any word.
const shortestToken = 8

// withoutTokens hides the tokens of a request in its refusal, whose text reaches logs, histories and terminals.
func withoutTokens(body []byte, sent http.Header) []byte {
	for name := range sent {
		token, bearer := strings.CutPrefix(sent.Get(name), "Bearer ")
		if (bearer || strings.HasSuffix(name, "-Token")) && len(token) >= shortestToken {
			body = bytes.ReplaceAll(body, []byte(token), []byte("[redacted]"))
		}
	}
	return body
}

// retryAfter parses both forms of the header (RFC 9110, 10.2.3).
func retryAfter(v string, now time.Time) time.Duration {
	if v == "" {
		return 0
	}
	if s, err := strconv.Atoi(v); err == nil {
		return max(0, time.Duration(s)*time.Second)
	}
	if at, err := http.ParseTime(v); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}

// idleConnections is the number of connections that are kept open to one host. There are rarely
// more calls at the same time.
const idleConnections = 20

// BaseTransport returns the transport of c, or a new one that keeps more connections open than
// net/http's default of two. It has no timeout, because each call has its own.
func BaseTransport(c *http.Client) http.RoundTripper {
	if c != nil && c.Transport != nil {
		return c.Transport
	}
	t, ok := http.DefaultTransport.(*http.Transport)
	if !ok {
		return http.DefaultTransport
	}
	t = t.Clone()
	t.MaxIdleConnsPerHost, t.MaxConnsPerHost = idleConnections, 2*idleConnections
	t.MaxResponseHeaderBytes = 256 << 10
	return t
}

// Client returns a client that follows no redirects: a redirected write would be sent twice, and a
// redirected read would send the credentials to another host.
func Client(t http.RoundTripper) *http.Client {
	return &http.Client{
		Transport:     t,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
