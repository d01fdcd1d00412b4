package dataplane

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/testsuite/openstack"
)

// Both are real time. Each request costs OpenStack about a tenth of a processor second, so the plane reads only what a request has changed.
const (
	// pause is the least time between two rounds.
	pause = time.Second
	// resync is the time after which changes are found that did not pass Observe.
	resync = 30 * time.Second
)

// A look reads one part of the project.
type look struct {
	// paths are the beginnings of the requests that change it.
	paths []string
	// read reports whether all that it has found is at rest.
	read func(context.Context) (settled bool, err error)
	due  atomic.Bool
}

func (p *Plane) allLooks() []*look {
	return []*look{
		{paths: []string{neutron + "security-group"}, read: into(p, &p.network.rules, "security-group-rules")},
		{paths: []string{neutron + "subnets"}, read: into(p, &p.network.subnets, "subnets")},
		{paths: []string{neutron + "routers"}, read: into(p, &p.network.routers, "routers")},
		{paths: []string{neutron + "ports", neutron + "routers"}, read: p.readPorts},
		{paths: []string{neutron + "floatingips"}, read: into(p, &p.network.floating, "floatingips")},
		{paths: []string{servers}, read: p.readServers},
		{paths: []string{"/load-balancer/"}, read: p.readBalancers},
	}
}

// list reads all resources of a kind in the project from Neutron or Octavia.
func list[T any](ctx context.Context, p *Plane, service, kind string) ([]T, error) {
	return openstack.List[T](ctx, p.opts.Admin, service+kind+"?project_id="+p.opts.Project, strings.ReplaceAll(kind, "-", "_"))
}

// into is a look that replaces a list of the network.
func into[T any](p *Plane, field *[]T, kind string) func(context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) {
		all, err := list[T](ctx, p, neutron, kind)
		if err != nil {
			return false, err
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		*field = all
		return true, nil
	}
}

func (p *Plane) watch(ctx context.Context) {
	all := time.NewTicker(resync)
	defer all.Stop()
	for p.schedule(""); ; {
		select {
		case <-ctx.Done():
			return
		case <-all.C:
			p.schedule("")
			continue
		case <-p.wake:
		}
		for _, l := range p.looks {
			if !l.due.Swap(false) {
				continue
			}
			settled, err := l.read(ctx)
			if err != nil && ctx.Err() == nil {
				p.opts.Log.Warn("OpenStack: read", "path", l.paths[0], "error", err)
			}
			if err != nil || !settled {
				p.again(l)
			}
			p.forward()
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// schedule repeats the looks at what a request for a path may change; for "", all.
func (p *Plane) schedule(path string) {
	for _, l := range p.looks {
		if path == "" || slices.ContainsFunc(l.paths, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
			p.again(l)
		}
	}
}

func (p *Plane) again(l *look) {
	l.due.Store(true)
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Observe tells the plane of the requests to the APIs. It acts on two of them before it returns, since no list would show them
// in time: Nova's fake hosts reboot at once, and a real machine is off before its server is gone.
func (p *Plane) Observe(apis http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/members") {
			p.withHealth(apis, rw, r)
			return
		}
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			apis.ServeHTTP(rw, r)
			return
		}
		rest, ofServer := strings.CutPrefix(r.URL.Path, servers+"/")
		id, sub, _ := strings.Cut(rest, "/")
		var body bytes.Buffer
		if ofServer && sub == "action" {
			r.Body = io.NopCloser(io.TeeReader(r.Body, &body))
		}
		answer := &statusWriter{ResponseWriter: rw}
		apis.ServeHTTP(answer, r)
		var created struct{ Server reference }
		var action struct{ Reboot json.RawMessage }
		switch {
		case ofServer && sub == "" && r.Method == http.MethodDelete && answer.status == http.StatusNoContent:
			p.note("server_delete", id)
			p.destroy(id)
		case r.URL.Path == servers && answer.status == http.StatusAccepted && json.Unmarshal(answer.body, &created) == nil:
			p.note("server_create", created.Server.ID)
		case r.Method == http.MethodDelete && answer.status == http.StatusNoContent && path.Base(path.Dir(r.URL.Path)) == "loadbalancers":
			p.note("load_balancer_delete", path.Base(r.URL.Path))
		case answer.status == http.StatusAccepted && json.Unmarshal(body.Bytes(), &action) == nil && action.Reboot != nil:
			p.machine(id).Reboot()
		}
		p.schedule(r.URL.Path)
	})
}

// statusWriter remembers the status and the body of an answer.
type statusWriter struct {
	http.ResponseWriter
	status int
	body   []byte
}

func (w *statusWriter) Write(b []byte) (int, error) {
	w.body = append(w.body, b...)
	return w.ResponseWriter.Write(b)
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}
