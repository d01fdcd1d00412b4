package openstack

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// service is one of the APIs.
type service struct {
	// kind is its type in the catalog, and preferred are those that are tried before.
	kind      string
	preferred []string
	// versions are what its URL in the catalog may end with. Requests have the first.
	versions     []string
	microversion string
}

// The services. Before 2.69 a list of Nova leaves out the servers of a cell that does not answer; 2.72 is that of the release Stein.
var (
	nova    = service{kind: "compute", microversion: "2.72"}
	neutron = service{kind: "network", versions: []string{"v2.0/"}}
	glance  = service{kind: "image", versions: []string{"v2/"}}
	octavia = service{kind: "load-balancer", versions: []string{"v2.0/", "v2/"}}
	cinder  = service{kind: "block-storage", preferred: []string{"volumev3"}}
	// keystone is at auth_url, whatever the catalog says.
	keystone = service{kind: "identity"}
)

// client makes the requests of all parts of a Provider.
type client struct {
	login *login
	// uploads is calls, with time for an image.
	calls, uploads *httpcall.Caller
	log            *slog.Logger
	servers        *httpcall.Batcher[server]
	addresses      *httpcall.Batcher[floatingIP]
}

const uploadTimeout = time.Hour

func newClient(l *login, limiter *httpcall.RateLimiter, waits cloud.Waits, log *slog.Logger) *client {
	caller := func(change time.Duration, classify httpcall.Classifier) *httpcall.Caller {
		return &httpcall.Caller{Limiter: limiter, Waits: waits, ReadTimeout: readTimeout, ChangeTimeout: change, Classify: classify}
	}
	l.calls = caller(changeTimeout, classifyLogin)
	c := &client{login: l, calls: caller(changeTimeout, classify), uploads: caller(uploadTimeout, classify), log: log}
	c.servers = sharedList(c.listServers)
	c.addresses = sharedList(func(ctx context.Context) ([]floatingIP, error) { return ofRouting(ctx, c, floatingIPs) })
	return c
}

// sharedList returns what has a whole list under the key "". Calls at the same time share one.
func sharedList[T any](list func(context.Context) ([]T, error)) *httpcall.Batcher[T] {
	return httpcall.NewBatcher(math.MaxInt, func(*T) string { return "" }, func(ctx context.Context, _ []string) ([]T, error) { return list(ctx) })
}

// request is one call of a service.
type request struct {
	httpcall.Request
	to           service
	method, path string
	// in is sent as JSON, or as it is if it is an io.Reader. out gets the JSON of the answer. Both may be nil.
	in, out any
}

// codeNoService is that of the error for a service which the region lacks.
const codeNoService = "NoService"

// youngToken is the age below which a refused token is not taken for an expired one.
const youngToken = time.Minute

// do makes a request. If an older token is refused, nothing has been done, and the request is sent with a new one.
func (c *client) do(ctx context.Context, r request) error {
	for {
		s, err := c.login.session(ctx)
		if err == nil {
			err = s.inRegion()
		}
		if err != nil {
			return err
		}
		young := time.Since(s.began) < youngToken
		if err = c.send(ctx, s, r); fault.HTTPStatusOf(err) != http.StatusUnauthorized {
			return err
		}
		c.login.drop(s)
		if _, stream := r.in.(io.Reader); young || stream {
			return err
		}
	}
}

func (c *client) send(ctx context.Context, s *session, r request) error {
	to := s.clientOf(r.to)
	if to == nil {
		return &fault.Error{Kind: fault.Invalid, Op: r.Op, Code: codeNoService, Message: "the region " + s.where.Region + " has no service " + r.to.kind}
	}
	calls := c.calls
	opts := gophercloud.RequestOpts{
		JSONBody: r.in, JSONResponse: r.out, OkCodes: []int{http.StatusOK, http.StatusCreated, http.StatusAccepted, http.StatusNoContent},
	}
	if stream, ok := r.in.(io.Reader); ok {
		calls, opts.JSONBody, opts.RawBody, opts.MoreHeaders = c.uploads, nil, stream, map[string]string{"Content-Type": "application/octet-stream"}
	}
	return calls.Call(ctx, r.Request, func(ctx context.Context) error {
		_, err := to.Request(ctx, r.method, to.ServiceURL(r.path), &opts) //nolint:bodyclose // gophercloud closes it
		return err
	})
}

// read makes a GET.
func (c *client) read(ctx context.Context, op string, to service, path string, out any) error {
	return c.do(ctx, request{Request: httpcall.Request{Op: op}, to: to, method: http.MethodGet, path: path, out: out})
}

// change makes a request that has the same effect when it is repeated.
func (c *client) change(ctx context.Context, op string, to service, method, path string, in any) error {
	return c.do(ctx, request{Request: httpcall.Request{Op: op, Verb: httpcall.Change}, to: to, method: method, path: path, in: in})
}

// project returns the id of the project.
func (c *client) project(ctx context.Context) (string, error) {
	s, err := c.login.session(ctx)
	if err != nil {
		return "", err
	}
	return s.project, nil
}

// object is JSON for a request.
type object = map[string]any

// record has the fields that most resources have.
type record struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	Description string `json:"description"`
	Status      string `json:"status"`
	CreatedAt   moment `json:"created_at"`
}

func (r record) id() string { return r.ID }

// moment is a time in UTC, which some services write without a zone.
type moment struct{ time.Time }

// UnmarshalText leaves the time zero if it has an unknown form.
func (m *moment) UnmarshalText(text []byte) error {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05"} {
		if t, err := time.Parse(layout, string(text)); err == nil {
			m.Time = t
		}
	}
	return nil
}

// UnmarshalJSON hides that of time.Time.
func (m *moment) UnmarshalJSON(data []byte) error {
	var text string
	if err := json.Unmarshal(data, &text); err != nil {
		return err
	}
	return m.UnmarshalText([]byte(text))
}

// collection is a type of resource.
type collection[T interface{ id() string }] struct {
	of service
	// what is for people. one and many are the keys of a resource and of a list in JSON; one is empty if resources have none.
	what, path, one, many string
	// detail is appended to the path of lists.
	detail string
}

func (k collection[T]) pathOf(op, id string) (string, error) {
	if !plausibleID(id) {
		return "", fault.New(fault.Invalid, op, "%q is not an id of this cloud", id)
	}
	return k.path + "/" + id, nil
}

// unwrap makes a request whose answer is one resource.
func (k collection[T]) unwrap(ctx context.Context, c *client, r request) (out T, err error) {
	var wrapped map[string]json.RawMessage
	if r.to, r.out = k.of, &wrapped; k.one == "" {
		r.out = &out
	}
	if err := c.do(ctx, r); err != nil {
		return out, err
	}
	if k.one != "" && json.Unmarshal(wrapped[k.one], &out) != nil || !plausibleID(out.id()) {
		return out, fault.New(r.Verb.Unknown(), r.Op, "the answer has no %s", k.what)
	}
	return out, nil
}

func (k collection[T]) get(ctx context.Context, c *client, id string) (out T, err error) {
	op := "read " + k.what
	path, err := k.pathOf(op, id)
	if err != nil {
		return out, err
	}
	return k.unwrap(ctx, c, request{Request: httpcall.Request{Op: op}, method: http.MethodGet, path: path})
}

// create sends one create before sendBy, or none.
func (k collection[T]) create(ctx context.Context, c *client, name string, fields object, sendBy time.Time) (T, error) {
	if k.one != "" {
		fields = object{k.one: fields}
	}
	return k.unwrap(ctx, c, request{
		Request: httpcall.Request{Op: "create " + k.what + " " + name, Verb: httpcall.Create, SendBy: sendBy},
		method:  http.MethodPost, path: k.path, in: fields,
	})
}

func (k collection[T]) update(ctx context.Context, c *client, id string, fields object) error {
	op := "change " + k.what + " " + id
	path, err := k.pathOf(op, id)
	if err != nil {
		return err
	}
	return c.change(ctx, op, k.of, http.MethodPut, path, object{k.one: fields})
}

// remove requests a deletion, with a query if there is one. It succeeds if the resource does not exist.
func (k collection[T]) remove(ctx context.Context, c *client, id, query string) error {
	op := "delete " + k.what + " " + id
	path, err := k.pathOf(op, id)
	if err == nil {
		err = c.do(ctx, request{Request: httpcall.Request{Op: op, Verb: httpcall.Remove}, to: k.of, method: http.MethodDelete, path: path + query})
	}
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// page reads one page, and reports whether another follows.
func (k collection[T]) page(ctx context.Context, c *client, query url.Values) (items []T, more bool, err error) {
	op, path := "list "+k.what+"s", k.path+k.detail
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	var answer map[string]json.RawMessage
	err = c.read(ctx, op, k.of, path, &answer)
	// Neutron answers 404, and Nova 400, if the last item of the page before has been deleted.
	if fault.Is(err, fault.NotFound) || query.Has("marker") && fault.Is(err, fault.Invalid) {
		return nil, false, fault.Refine(err, func(f *fault.Error) { f.Kind = fault.Unavailable })
	}
	if err != nil {
		return nil, false, err
	}
	if json.Unmarshal(answer[k.many], &items) != nil || items == nil {
		return nil, false, fault.New(fault.Unavailable, op, "the answer has no list")
	}
	var links []struct {
		Rel string `json:"rel"`
	}
	if raw := answer[k.many+"_links"]; raw != nil && json.Unmarshal(raw, &links) != nil {
		return nil, false, fault.New(fault.Unavailable, op, "the links of the answer could not be read")
	}
	_, more = answer["next"] // of Glance
	for _, l := range links {
		more = more || l.Rel == "next"
	}
	return items, more && len(items) > 0, nil
}

// list returns all resources that match a query, or an error. It follows no link: behind a proxy these often name another host.
func (k collection[T]) list(ctx context.Context, c *client, query url.Values) ([]T, error) {
	all, _, err := k.pages(ctx, c, query)
	return all, err
}

// pages is list, and also returns the number of requests.
func (k collection[T]) pages(ctx context.Context, c *client, filter url.Values) (all []T, n int, err error) {
	query, seen := url.Values{}, map[string]bool{}
	maps.Copy(query, filter)
	for more := true; more; n++ {
		var items []T
		if items, more, err = k.page(ctx, c, query); err != nil {
			return nil, n, err
		}
		before := len(all)
		for _, item := range items {
			if !seen[item.id()] {
				seen[item.id()], all = true, append(all, item)
			}
		}
		if more && len(all) == before {
			return nil, n, fault.New(fault.Unavailable, "list "+k.what+"s", "the cloud sends the same page again")
		}
		if more {
			query.Set("marker", items[len(items)-1].id())
		}
	}
	return all, n, nil
}

// own lists the project's resources. An administrator would get those of all projects, and anybody those that others share.
func (k collection[T]) own(ctx context.Context, c *client) ([]T, error) {
	project, err := c.project(ctx)
	if err != nil {
		return nil, err
	}
	return k.list(ctx, c, url.Values{"project_id": {project}})
}

// where returns the items for which keep is true. It leaves the argument as it is.
func where[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

var (
	idForm   = regexp.MustCompile(`^[0-9A-Za-z][-0-9A-Za-z_]{0,63}$`)
	idInPath = regexp.MustCompile(`/([0-9a-f]{8}-[0-9a-f-]{27}|[0-9a-f]{32}|ichor_[^/]*)`)
)

// plausibleID checks an id before it becomes part of a path. An empty id would list all resources instead of reading one.
func plausibleID(id string) bool { return idForm.MatchString(id) }

// route is the path of a request with ids replaced by ":id".
func route(r *http.Request) string { return idInPath.ReplaceAllString(r.URL.Path, "/:id") }
