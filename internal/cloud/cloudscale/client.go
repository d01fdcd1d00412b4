package cloudscale

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"time"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Timeouts of calls, from the vendor's Cluster API provider. Creates can take more than a
// minute when the API is busy.
const (
	readTimeout   = 10 * time.Second
	changeTimeout = 2 * time.Minute
)

// service has the methods of the SDK's services that this package uses.
type service[T, C any] interface {
	Create(ctx context.Context, req *C) (*T, error)
	Get(ctx context.Context, id string) (*T, error)
	List(ctx context.Context, modifiers ...sdk.ListRequestModifier) ([]T, error)
	Delete(ctx context.Context, id string) error
}

// lister and getter are the parts of services that read.
type (
	lister[T any] interface {
		List(ctx context.Context, modifiers ...sdk.ListRequestModifier) ([]T, error)
	}
	getter[T any] interface {
		Get(ctx context.Context, id string) (*T, error)
	}
)

func newSDK(base *url.URL, token secrets.Value, t http.RoundTripper, observe httpcall.Observe, clock *httpcall.Clock) *sdk.Client {
	t = &httpcall.Transport{Base: t, Observe: observe, Route: route, Clock: clock}
	c := sdk.NewClient(httpcall.Client(&authorized{base: t, token: token}))
	c.BaseURL = base
	return c
}

// authorized adds the token to requests. It sends no Idempotency-Key: the API ignores it, and
// net/http would repeat a POST because of it.
type authorized struct {
	base  http.RoundTripper
	token secrets.Value
}

// RoundTrip implements http.RoundTripper.
func (t *authorized) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.Header.Set("Authorization", "Bearer "+t.token.RevealString())
	req.Header.Set("User-Agent", "ichor")
	return t.base.RoundTrip(req)
}

var idInPath = regexp.MustCompile(`/[0-9a-fA-F]{8}-[0-9a-fA-F-]{27}`)

// route is the path of a request with ids replaced by ":id".
func route(r *http.Request) string { return idInPath.ReplaceAllString(r.URL.Path, "/:id") }

func get[T any](ctx context.Context, c *httpcall.Caller, what string, s getter[T], id string) (*T, error) {
	if !plausibleID(id) {
		return nil, fault.New(fault.Invalid, "read "+what, "%q is not an id of this cloud", id)
	}
	var out *T
	err := c.Call(ctx, httpcall.Request{Op: "read " + what}, func(ctx context.Context) (err error) {
		out, err = s.Get(ctx, id)
		return err
	})
	if err != nil {
		return nil, err
	}
	return fromAPI(out), nil
}

// remove requests the deletion of a resource. It succeeds if the resource does not exist.
func remove(ctx context.Context, c *httpcall.Caller, what, id string, del func(context.Context, string) error) error {
	if !plausibleID(id) {
		return fault.New(fault.Invalid, "delete "+what, "%q is not an id of this cloud", id)
	}
	err := c.Call(ctx, httpcall.Request{Op: "delete " + what, Verb: httpcall.Remove}, func(ctx context.Context) error { return del(ctx, id) })
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// plausibleID checks an id before it becomes part of a path. An empty id would list all resources
// instead of reading one.
func plausibleID(id string) bool {
	if id == "" || len(id) > 64 {
		return false
	}
	for _, r := range id {
		if r != '-' && r != '.' && r != ':' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') {
			return false
		}
	}
	return id != "." && id != ".."
}
