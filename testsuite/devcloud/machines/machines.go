// Package machines puts Talos nodes with a real Kubernetes on devcloud's
// servers, and on a pool of machines that belong to no cloud.
package machines

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/kube"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

// Options configure the machines.
type Options struct {
	// ToolsDir holds the Kubernetes programs and kine.
	ToolsDir string
	// DataDir keeps their databases, keys and logs.
	DataDir string
	// SharedAPIServers runs one kube-apiserver per cluster instead of one per control plane
	// node: this needs less memory but is less realistic.
	SharedAPIServers bool
}

// Defect is a fault of new servers.
type Defect struct {
	// Name restricts the defect to servers whose name (or what their owner calls
	// them) contains it.
	Name string `json:"name"`
	// Count is how many servers get it; zero means 1, negative all.
	Count  int              `json:"count"`
	Faults talosnode.Faults `json:"faults"`
}

// faultAPI sets faults of the machines of one cloud, and of those that it will get.
type faultAPI struct {
	fleet *talosnode.Fleet
	kube  *kube.Runner

	mu      sync.Mutex
	defects []*Defect
}

// New returns what devcloud.Options.NewGuests takes.
func New(o Options) func(devcloud.Environment) (devcloud.Guests, error) {
	return func(e devcloud.Environment) (devcloud.Guests, error) {
		if err := os.MkdirAll(o.DataDir, 0o700); err != nil {
			return devcloud.Guests{}, fmt.Errorf("machines: %w", err)
		}
		runner := kube.New(kube.Options{
			ToolsDir: o.ToolsDir, DataDir: o.DataDir, Clock: e.Clock, CloudURL: e.CloudURL, Log: e.Log,
			AWS: kube.AWS{Variables: e.AWS.Variables, Locate: e.AWS.Locate, Credentials: e.AWS.Credentials},
		})
		p := &faultAPI{kube: runner}
		p.fleet = talosnode.New(talosnode.Options{
			Clock: e.Clock, Network: e.Network, Kubernetes: runner,
			ExclusiveAPIServers: !o.SharedAPIServers, Defects: p.faultsOf, Extensions: e.Extensions,
		})
		mux := p.handler()
		(&pool{fleet: p.fleet, network: e.Pool}).register(mux)
		return devcloud.Guests{Booter: p.fleet, Handler: mux, Close: func() error {
			p.fleet.Close() // the machines of the pool, which no cloud has destroyed
			return runner.Close()
		}}, nil
	}
}

// faultsOf returns the faults of a new server and uses up a defect.
func (p *faultAPI) faultsOf(s guest.Server) talosnode.Faults {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, d := range p.defects {
		if !strings.Contains(s.Name, d.Name) && !strings.Contains(s.Label, d.Name) {
			continue
		}
		if d.Count > 0 {
			if d.Count--; d.Count == 0 {
				p.defects = slices.Delete(p.defects, i, i+1)
			}
		}
		return d.Faults
	}
	return talosnode.Faults{}
}

// handler serves the faults of machines:
//
//	GET, PUT    /_devcloud/guests/{uuid}/faults  of one machine
//	GET         /_devcloud/guests/{uuid}/etcd    how many objects of Kubernetes its etcd has
//	POST        /_devcloud/guests/defects        of future machines
//	DELETE      /_devcloud/guests/defects
//	GET, DELETE /_devcloud/guests/quorum         the record of etcd clusters
func (p *faultAPI) handler() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+quorum.Path, func(rw http.ResponseWriter, _ *http.Request) {
		reply(rw, http.StatusOK, p.fleet.Quorum().Report())
	})
	mux.HandleFunc("DELETE "+quorum.Path, func(rw http.ResponseWriter, _ *http.Request) {
		p.fleet.Quorum().Reset()
		rw.WriteHeader(http.StatusNoContent)
	})
	mux.HandleFunc("GET /_devcloud/guests/{uuid}/faults", func(rw http.ResponseWriter, r *http.Request) {
		n := p.fleet.Node(r.PathValue("uuid"))
		if n == nil {
			reply(rw, http.StatusNotFound, detail("no machine runs on this server"))
			return
		}
		reply(rw, http.StatusOK, n.Faults())
	})
	mux.HandleFunc("PUT /_devcloud/guests/{uuid}/faults", func(rw http.ResponseWriter, r *http.Request) {
		n := p.fleet.Node(r.PathValue("uuid"))
		if n == nil {
			reply(rw, http.StatusNotFound, detail("no machine runs on this server"))
			return
		}
		var f talosnode.Faults
		if err := decode(r, &f); err != nil {
			reply(rw, http.StatusBadRequest, detail(err.Error()))
			return
		}
		n.Inject(f)
		reply(rw, http.StatusOK, f)
	})
	mux.HandleFunc("GET /_devcloud/guests/{uuid}/etcd", p.registryKeys)
	mux.HandleFunc("POST /_devcloud/guests/defects", func(rw http.ResponseWriter, r *http.Request) {
		var d Defect
		if err := decode(r, &d); err != nil {
			reply(rw, http.StatusBadRequest, detail(err.Error()))
			return
		}
		if d.Count == 0 {
			d.Count = 1
		}
		p.mu.Lock()
		p.defects = append(p.defects, &d)
		p.mu.Unlock()
		reply(rw, http.StatusCreated, d)
	})
	mux.HandleFunc("DELETE /_devcloud/guests/defects", func(rw http.ResponseWriter, _ *http.Request) {
		p.mu.Lock()
		p.defects = nil
		p.mu.Unlock()
		rw.WriteHeader(http.StatusNoContent)
	})
	return mux
}

func (p *faultAPI) registryKeys(rw http.ResponseWriter, r *http.Request) {
	n := p.fleet.Node(r.PathValue("uuid"))
	if n == nil {
		reply(rw, http.StatusNotFound, detail("no machine runs on this server"))
		return
	}
	keys, err := p.kube.RegistryKeys(r.Context(), n.Datastore())
	if err != nil {
		reply(rw, http.StatusServiceUnavailable, detail(err.Error()))
		return
	}
	reply(rw, http.StatusOK, map[string]int64{"registryKeys": keys})
}

func decode(r *http.Request, v any) error {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	return d.Decode(v)
}

func detail(s string) map[string]string { return map[string]string{"detail": s} }

func reply(rw http.ResponseWriter, status int, v any) {
	data, err := json.Marshal(v)
	if err != nil {
		http.Error(rw, errors.Join(errors.New("machines: encode"), err).Error(), http.StatusInternalServerError)
		return
	}
	rw.Header().Set("Content-Type", "application/json")
	rw.WriteHeader(status)
	if _, err := rw.Write(data); err != nil {
		return // the client has gone
	}
}
