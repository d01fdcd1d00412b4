// Package openstack simulates the APIs of one project in an OpenStack cloud, for the conformance suite and the unit tests of the provider.
// It starts no goroutine and runs no guests. README.md says what else it leaves out.
package openstack

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// Cloud is a region. As an http.Handler it serves /identity, /compute, /network, /load-balancer, /image and /volume, without faults.
//
// Its records are in tables that are named as in the URLs: servers, os-server-groups, flavors, networks, subnets, routers, ports,
// floatingips, security-groups, security-group-rules, loadbalancers, listeners, pools, healthmonitors, members, images and volumes.
type Cloud struct {
	options  Options
	clock    guest.Clock
	mux      *http.ServeMux
	prefix   string // of its paths
	keystone *keystone
	regions  map[string]*Cloud

	mu sync.Mutex
	*store
}

// New returns a cloud whose project is empty.
func New(o Options) *Cloud {
	o = o.withDefaults()
	k := &keystone{options: o}
	c := newRegion(o, k, o.Regions[0])
	c.regions = map[string]*Cloud{o.Regions[0]: c}
	for _, name := range o.Regions[1:] {
		c.regions[name] = newRegion(o, k, name)
		c.mux.Handle(k.prefix(name)+"/", c.regions[name])
	}
	k.routes(c.mux)
	return c
}

func newRegion(o Options, k *keystone, name string) *Cloud {
	c := &Cloud{options: o, clock: guest.NewClock(o.Speed), mux: http.NewServeMux(), prefix: k.prefix(name), keystone: k}
	c.store = &store{
		clock: c.clock, now: time.Now(), tables: map[string][]Record{}, deleted: map[string]bool{}, paused: map[Service]bool{}, quotas: map[string]int{},
	}
	maps.Copy(c.quotas, o.Quotas)
	neutron{c}.start()
	nova{c}.start()
	glance{c}.start()
	if !o.NoOctavia {
		octavia{c}.start()
	}
	if !o.NoCinder {
		cinder{c}.start()
	}
	return c
}

// ServeHTTP implements http.Handler.
func (c *Cloud) ServeHTTP(rw http.ResponseWriter, r *http.Request) { c.mux.ServeHTTP(rw, r) }

// Region returns one of Options.Regions, or nil.
func (c *Cloud) Region(name string) *Cloud { return c.regions[name] }

// CloudsYAML returns a clouds.yaml with one cloud, "sim", and an application credential. base is the URL at which the cloud is served.
// The file names the region only if there is no other.
func (c *Cloud) CloudsYAML(base string) []byte {
	file := fmt.Appendf(nil, `clouds:
  sim:
    auth_type: v3applicationcredential
    auth:
      auth_url: %s/identity/v3
      application_credential_id: %s
      application_credential_secret: %s
    interface: public
    identity_api_version: 3
`, base, CredentialID, CredentialSecret)
	if len(c.options.Regions) == 1 {
		file = fmt.Appendf(file, "    region_name: %s\n", c.options.Regions[0])
	}
	return file
}

// Do sends a request as the project's user, with microversion 2.72 and past all faults. It takes no time. An example of a path is
// "/network/v2.0/networks".
func (c *Cloud) Do(method, path string, body Record) (status int, answer Record) {
	r := httptest.NewRequest(method, c.prefix+path, bytes.NewReader(encode(body)))
	r.Header.Set("X-Auth-Token", c.keystone.token())
	r.Header.Set("OpenStack-API-Version", fmt.Sprintf("compute 2.%d", min(72, c.options.Microversion)))
	rw := httptest.NewRecorder()
	c.ServeHTTP(rw, r)
	_ = json.Unmarshal(rw.Body.Bytes(), &answer) // some answers have no body
	return rw.Code, answer
}

// locked runs f after the work that is due.
func (c *Cloud) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.work(false)
	f()
}

// List returns copies of the stored records of a table, oldest first, with the operator's. They have hidden fields, such as the
// decoded "_user_data" of a server, and lack those that the API computes, such as its addresses.
func (c *Cloud) List(table string) (list []Record) {
	c.locked(func() { list = each(c.tables[table], Record.plain) })
	return list
}

// Set overwrites fields of a stored record, and reports whether it exists.
func (c *Cloud) Set(table, id string, fields Record) (found bool) {
	c.locked(func() {
		if r := c.get(table, id); r != nil {
			maps.Copy(r, fields.plain())
			found = true
		}
	})
	return found
}

// Finish does all pending work at once, except that of paused services.
func (c *Cloud) Finish() { c.locked(func() { c.work(true) }) }

// SetQuota changes one of Options.Quotas. A negative limit means none.
func (c *Cloud) SetQuota(name string, limit int) { c.locked(func() { c.quotas[name] = limit }) }

// SetPaused stops a service or lets it continue. Its work waits meanwhile.
func (c *Cloud) SetPaused(s Service, paused bool) { c.locked(func() { c.paused[s] = paused }) }

// SetCellDown makes the database of Nova's cell, which has all scheduled servers, fail or work again.
func (c *Cloud) SetCellDown(down bool) { c.locked(func() { c.cellDown = down }) }

// ExpireTokens ends all tokens.
func (c *Cloud) ExpireTokens() { c.keystone.expired.Add(1) }

// DeleteCredential deletes the application credential. Its tokens go on working, as they do while services have them in a cache.
func (c *Cloud) DeleteCredential() { c.keystone.deleted.Store(true) }

// Service works in the background.
type Service string

// Services.
const (
	Scheduler     Service = "nova-scheduler"
	Compute       Service = "nova-compute"
	OctaviaWorker Service = "octavia-worker"
	GlanceImport  Service = "glance-import"
	CinderVolume  Service = "cinder-volume"
)

// store is the state of a region.
type store struct {
	clock guest.Clock
	// now is the time of the current request or job.
	now      time.Time
	tables   map[string][]Record
	serial   int
	deleted  map[string]bool // ids
	quotas   map[string]int
	jobs     []job // by time
	paused   map[Service]bool
	cellDown bool
}

type job struct {
	at time.Time
	by Service
	do func()
}

// after gives a service a job.
func (s *store) after(d time.Duration, by Service, do func()) {
	s.jobs = append(s.jobs, job{s.now.Add(s.clock.Scale(d)), by, do})
	slices.SortStableFunc(s.jobs, func(a, b job) int { return a.at.Compare(b.at) })
}

// work does the jobs that are due, or all.
func (s *store) work(all bool) {
	now := time.Now()
	for {
		i := slices.IndexFunc(s.jobs, func(j job) bool {
			blocked := s.paused[j.by] || s.cellDown && (j.by == Scheduler || j.by == Compute)
			return !blocked && (all || !j.at.After(now))
		})
		if i < 0 {
			break
		}
		j := s.jobs[i]
		s.jobs = slices.Delete(s.jobs, i, i+1)
		if j.at.After(s.now) && j.at.Before(now) { // a job that has waited for its service runs when that continues
			s.now = j.at
		}
		j.do()
	}
	s.now = now
}

// add stores a record. Ids ascend, so that they order records of the same second by age.
func (s *store) add(table string, r Record) Record {
	if s.serial++; r.ID() == "" {
		r["id"] = fmt.Sprintf("%08x-0000-4000-8000-%012x", s.serial, s.serial)
	}
	r["_born"] = s.now
	s.tables[table] = append(s.tables[table], r)
	return r
}

func (s *store) get(table, id string) Record { return first(s.where(table, "id", id)) }

// where returns the records in which a field has a value.
func (s *store) where(table, key string, value any) (out []Record) {
	for _, r := range s.tables[table] {
		if r[key] == value {
			out = append(out, r)
		}
	}
	return out
}

func (s *store) remove(table, key string, value any) {
	for _, r := range s.where(table, key, value) {
		s.deleted[r.ID()] = true
	}
	s.tables[table] = slices.DeleteFunc(s.tables[table], func(r Record) bool { return r[key] == value })
}

func (s *store) limit(quota string) int {
	if n, ok := s.quotas[quota]; ok {
		return n
	}
	return -1
}

func (s *store) exceeds(quota string, n int) bool { return s.limit(quota) >= 0 && n > s.limit(quota) }

func (s *store) stamp(layout string) string { return s.now.UTC().Format(layout) }

// The services' layouts of times besides RFC 3339.
const (
	withoutZone  = "2006-01-02T15:04:05"
	microseconds = withoutZone + ".000000"
)

func first(list []Record) Record {
	if len(list) == 0 {
		return nil
	}
	return list[0]
}
