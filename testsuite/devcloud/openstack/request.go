package openstack

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// request is one to a service, with what a fault changes about it.
type request struct {
	*http.Request
	faults.Override
	data  []byte
	body  Record
	query url.Values
}

type answer struct {
	status int
	body   Record
}

// pass is the result of a check that has found nothing.
var pass answer

func (a answer) failed() bool { return a.status >= http.StatusBadRequest }

func ok(body Record) answer { return answer{http.StatusOK, body} }

func (a answer) write(rw http.ResponseWriter) {
	if a.body == nil {
		rw.WriteHeader(a.status)
		return
	}
	rw.Header().Set("Content-Type", "application/json")
	rw.WriteHeader(a.status)
	rw.Write(encode(a.body))
}

func parse(r *http.Request) *request {
	q := &request{Request: r, Override: faults.FromContext(r.Context()), query: r.URL.Query()}
	q.data, _ = io.ReadAll(r.Body)      // the services refuse a part as they refuse a wrong body
	_ = json.Unmarshal(q.data, &q.body) // and one that is no JSON
	return q
}

// handle serves a route, such as "GET /limits", below a path. It needs a token.
func (c *Cloud) handle(below, route string, f func(*request) answer) {
	method, path, _ := strings.Cut(route, " ")
	c.mux.HandleFunc(method+" "+c.prefix+below+path, func(rw http.ResponseWriter, r *http.Request) {
		q, a := parse(r), unauthorized
		if _, valid := c.keystone.callerOf(r); valid {
			c.locked(func() { a = f(q); a.body = a.body.plain() })
		}
		a.write(rw)
	})
}

// versions serves the document that names the version of a service, at its root.
func (c *Cloud) versions(root, id string) {
	serve := func(rw http.ResponseWriter, r *http.Request) {
		self := []Record{{"rel": "self", "href": origin(r) + c.prefix + root + "/" + id + "/"}}
		ok(Record{"versions": []Record{{"id": id, "status": "CURRENT", "links": self}}}).write(rw)
	}
	c.mux.HandleFunc("GET "+c.prefix+root, serve)
	c.mux.HandleFunc("GET "+c.prefix+root+"/{$}", serve)
}

func origin(r *http.Request) string {
	if r.TLS != nil {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

// visible returns the records of a table that a fault does not hide.
func (c *Cloud) visible(q *request, table string) []Record {
	return slices.DeleteFunc(slices.Clone(c.tables[table]), func(r Record) bool {
		born, _ := r["_born"].(time.Time)
		return c.now.Sub(born) < q.Stale
	})
}

// paging are the parameters of a list that are no filters.
var paging = []string{"limit", "marker", "sort_key", "sort_dir", "sort", "fields"}

// filter keeps the records in which each parameter has one of its values, and which have all of the tags. unknown is a parameter that
// is none of the fields.
func filter(q *request, list []Record, fields ...Record) (kept []Record, unknown string) {
	for _, key := range slices.Sorted(maps.Keys(q.query)) {
		values := q.query[key]
		switch {
		case slices.Contains(paging, key):
		case key == "tags" || key == "tag":
			want := strings.Split(strings.Join(values, ","), ",")
			list = slices.DeleteFunc(list, func(r Record) bool {
				return slices.ContainsFunc(want, func(tag string) bool { return !slices.Contains(r.Texts("tags"), tag) })
			})
		case len(fields) > 0 && !slices.ContainsFunc(fields, func(f Record) bool { _, has := f[key]; return has }):
			return nil, key
		default:
			list = slices.DeleteFunc(list, func(r Record) bool {
				_, isBool := r[key].(bool)
				have := fmt.Sprint(r[key])
				return !slices.ContainsFunc(values, func(v string) bool { return v == have || isBool && strings.EqualFold(v, have) })
			})
		}
	}
	return list, ""
}

// page returns the records after the marker, and the query of the next page. As in OpenStack, a full page has one even if it is the last.
// The list is sorted by id, descending if newestFirst is set.
func (c *Cloud) page(q *request, list []Record, newestFirst bool) (page []Record, next string) {
	order := func(a, b string) int {
		if newestFirst {
			a, b = b, a
		}
		return strings.Compare(a, b)
	}
	slices.SortFunc(list, func(a, b Record) int { return order(a.ID(), b.ID()) })
	if marker := q.query.Get("marker"); marker != "" {
		list = slices.DeleteFunc(list, func(r Record) bool { return order(r.ID(), marker) <= 0 })
	}
	size := c.pageSize(q)
	if len(list) < size {
		return append([]Record{}, list...), ""
	}
	query := maps.Clone(q.query)
	query.Set("marker", list[size-1].ID())
	return list[:size], "?" + query.Encode()
}

func (c *Cloud) pageSize(q *request) int {
	if n, err := strconv.Atoi(q.query.Get("limit")); err == nil && n > 0 {
		return min(n, c.options.PageSize)
	}
	return c.options.PageSize
}

// linked returns a page in the form of all services but Glance.
func (c *Cloud) linked(q *request, key string, list []Record, newestFirst bool) answer {
	page, next := c.page(q, list, newestFirst)
	body := Record{key: page}
	if next != "" {
		body[key+"_links"] = []Record{{"rel": "next", "href": origin(q.Request) + q.URL.Path + next}}
	}
	return ok(body)
}

// staleMarker reports whether the marker of a page is no record of the table.
func (c *Cloud) staleMarker(q *request, table string) bool {
	return q.query.Has("marker") && c.get(table, q.query.Get("marker")) == nil
}

// unknownField returns a field of a request that is not among the known ones.
func unknownField(in, known Record) string {
	for _, key := range slices.Sorted(maps.Keys(in)) {
		if _, has := known[key]; !has {
			return key
		}
	}
	return ""
}
