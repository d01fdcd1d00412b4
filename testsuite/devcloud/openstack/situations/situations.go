// Package situations asserts what OpenStack answers in thirteen situations, which its API reference does not show and on which the provider's
// design rests. They run on the simulator and on the real OpenStack, and so keep the simulator true.
package situations

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

// Cloud is an empty project with an external network and pages of five items. Its flavors are "small", "diskless", and "huge", which fits no
// host but its quota.
type Cloud struct {
	// Handler serves the APIs below /identity, /compute, /network, /load-balancer and /image.
	Handler                        http.Handler
	CredentialID, CredentialSecret string
	// FilesURL is where Glance reaches Files.
	FilesURL string

	DeleteCredential func()
	// SetQuota sets "instances" or "gigabytes".
	SetQuota func(name string, limit int)
	// Pause and BreakCell last until their result is called, or the test ends. Pause gets openstack.Scheduler or openstack.Compute.
	Pause     func(openstack.Service) (resume func())
	BreakCell func() (restore func())
}

// Files serves a compressed disk.
func Files(rw http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/talos.raw.xz" {
		http.NotFound(rw, r)
		return
	}
	http.ServeContent(rw, r, "", time.Time{}, bytes.NewReader(append([]byte("\xfd7zXZ\x00"), make([]byte, 1<<20)...)))
}

// Situation is one of All.
type Situation struct {
	Name string
	run  func(*project)
}

// Run asserts the situation. It leaves resources in the project.
func (s Situation) Run(t *testing.T, c Cloud) { s.run(open(t, c)) }

// All are the situations. Some pause a service or break a database, so they run one after the other in one cloud.
var All = []Situation{
	{"01_CellDownEmptiesLists", cellDown},
	{"02_LoserUnbindsThePort", onePort},
	{"03_SameCreateTwice", twice},
	{"04_ErrorQuotesUserData", userData},
	{"05_RefusalsComeLate", lateRefusals},
	{"06_QuotaIsCountedLate", quotaForOne},
	{"07_TagsInACreate", tags},
	{"08_FiltersAreIgnored", filters},
	{"09_DeletedCredential", deletedCredential},
	{"10_FailedImportIsQueued", failedImport},
	{"11_BalancerInOneCreate", wholeBalancer},
	{"12_Deletion", deletion},
	{"13_DeletedMarker", deletedMarker},
}

func version(v string) []string { return []string{"OpenStack-API-Version", "compute " + v} }

// While the cell's database is down, only a list without parameters, from microversion 2.69, shows that servers exist.
func cellDown(p *project) {
	id := p.runs(p.create(record{"metadata": record{"ichor_cluster": "u1"}}))
	restore := p.BreakCell()
	for _, query := range []string{"?tags=" + tag, "?limit=100"} {
		p.equal("servers of "+query, len(p.servers(query)), 0)
	}
	p.equal("servers at 2.53", len(p.servers("", version("2.53")...)), 0)
	p.is(http.StatusInternalServerError, p.send(http.MethodGet, nova+"/servers/"+id, nil, version("2.53")...))
	var seen [][]any
	for _, s := range append(p.servers(""), p.server(id)) {
		seen = append(seen, []any{s.ID(), s["status"], s["metadata"]})
	}
	p.equal("the server in a list and alone", seen, [][]any{{id, "UNKNOWN", nil}, {id, "UNKNOWN", nil}})
	p.is(http.StatusInternalServerError, p.get(nova+"/servers/detail?marker="+id))
	p.is(http.StatusInternalServerError, p.send(http.MethodDelete, nova+"/servers/"+id, nil))
	restore()
	p.equal("servers afterwards", len(p.servers("?tags="+tag)), 1)
}

// Nova accepts two creates with one port until it is bound. The second fails, and unbinds the port of the first.
func onePort(p *project) {
	port := p.make(neutron, "port", record{"network_id": p.network}).ID()
	same := record{"networks": []record{{"port": port}}}
	device := func() string { return p.get(neutron + "/ports/" + port).Sub("port").Text("device_id") }

	// The first waits at its host and the second at the scheduler, so that the race has one outcome.
	resumeHosts := p.Pause(openstack.Compute)
	winner := p.create(same)
	p.until("it is scheduled", func() bool { return p.server(winner).Text("OS-EXT-AZ:availability_zone") != "" })
	resumeScheduler := p.Pause(openstack.Scheduler)
	loser := p.create(same)
	resumeHosts()
	p.runs(winner)
	p.equal("device of the port", device(), winner)
	p.is(http.StatusConflict, p.request(same))
	resumeScheduler()
	p.fails(loser, "Failed to allocate the network(s)")
	p.until("the port is unbound", func() bool { return device() == "" })
	p.runs(winner)
}

// Nova has no token against a repeated create. A fixed address stops the second server only after it was accepted.
func twice(p *project) {
	fixed := record{"networks": []record{{"uuid": p.network, "fixed_ip": "198.51.100.250"}}}
	resume := p.Pause(openstack.Scheduler)
	one, two := p.create(fixed), p.create(fixed)
	resume()
	if p.built(one)["status"] == "ERROR" {
		one, two = two, one
	}
	p.runs(one)
	p.fails(two, "")
	one, two = p.create(nil), p.create(nil)
	p.runs(one)
	p.runs(two)
	p.equal("servers", len(p.servers("?tags="+tag)), 4)
}

func userData(p *project) {
	encoded := func(size int) string {
		return base64.StdEncoding.EncodeToString([]byte(config + strings.Repeat("#", size-len(config))))
	}
	p.contains(p.is(http.StatusBadRequest, p.request(record{"user_data": encoded(49150)})).Sub("badRequest").Text("message"), encoded(49150))
	p.runs(p.create(record{"user_data": encoded(49149)}))
}

// A lack of hosts, addresses or volumes shows only after the create.
func lateRefusals(p *project) {
	p.fails(p.create(record{"flavorRef": p.flavors["huge"]}), "No valid host was found")
	p.equal("instances in the quota", p.get(nova+"/limits").Sub("limits").Sub("absolute").Int("totalInstancesUsed"), 1)

	tiny := p.make(neutron, "network", record{}).ID()
	one := []record{{"start": "203.0.113.2", "end": "203.0.113.2"}}
	p.make(neutron, "subnet", record{"network_id": tiny, "cidr": "203.0.113.0/29", "ip_version": 4, "allocation_pools": one})
	p.make(neutron, "port", record{"network_id": tiny})
	p.fails(p.create(record{"networks": []record{{"uuid": tiny}}}), "No fixed IP addresses available")

	p.SetQuota("gigabytes", 10)
	p.is(http.StatusForbidden, p.request(record{"flavorRef": p.flavors["diskless"]}))
	disk := record{"boot_index": 0, "source_type": "image", "uuid": p.image, "destination_type": "volume", "volume_size": 20, "delete_on_termination": true}
	p.fails(p.create(record{"flavorRef": p.flavors["diskless"], "imageRef": "", "block_device_mapping_v2": []record{disk}}), "VolumeSizeExceedsAvailableQuota")
}

// Servers count once they are scheduled. Of two with a quota for one, either may fail, or both.
func quotaForOne(p *project) {
	p.SetQuota("instances", 1)
	resume := p.Pause(openstack.Scheduler)
	one, two := p.create(nil), p.create(nil)
	p.equal("servers that wait", len(p.servers("")), 2)
	resume()
	if p.built(one)["status"] == "ERROR" {
		two = one
	}
	p.fails(two, "Quota exceeded for instances")
	p.contains(p.is(http.StatusForbidden, p.request(nil)).Sub("forbidden").Text("message"), "Quota exceeded for instances")
}

func tags(p *project) {
	p.is(http.StatusBadRequest, p.request(record{"metadata": record{"ichor/cluster": "u1"}}))
	p.is(http.StatusBadRequest, p.request(record{"tags": []string{"ichor/cluster=u1"}}))
	p.is(http.StatusBadRequest, p.request(record{"tags": []string{strings.Repeat("x", 61)}}))
	group := record{"name": "g", "policy": "anti-affinity", "metadata": record{"a": "b"}}
	p.is(http.StatusBadRequest, p.send(http.MethodPost, nova+"/os-server-groups", record{"server_group": group}))
	for kind, fields := range map[string]record{
		"network": {}, "router": {}, "security_group": {"name": "g"}, "floatingip": {"floating_network_id": p.externalNetwork()},
		"subnet": {"network_id": p.network, "cidr": "203.0.113.0/24", "ip_version": 4},
	} {
		fields["tags"] = []string{tag}
		p.contains(p.is(http.StatusBadRequest, p.post(neutron, kind, fields)).text, "Attribute 'tags' not allowed in POST")
	}
	p.equal("tags of a port", p.make(neutron, "port", record{"network_id": p.network, "tags": []string{tag}}).Texts("tags"), []string{})
}

func filters(p *project) {
	one, two := p.create(record{"metadata": record{"ichor_cluster": "u1"}}), p.create(record{"name": "demo-worker-a10", "tags": []string{}})
	p.runs(one)
	p.runs(two)
	p.make(neutron, "network", record{"description": "ichor u1"})
	p.equal("items", map[string]int{
		"tag":                    len(p.servers("?tags=" + tag)),
		"tag at 2.1":             len(p.servers("?tags="+tag, version("2.1")...)),
		"name":                   len(p.servers("?name=demo-worker-a1")),
		"metadata":               len(p.servers("?metadata=" + url.QueryEscape(`{"ichor_cluster":"u1"}`))),
		"description":            len(p.list(neutron+"/networks?description=ichor%20u1", "networks")),
		"start of a description": len(p.list(neutron+"/networks?description=ichor", "networks")),
	}, map[string]int{"tag": 1, "tag at 2.1": 2, "name": 2, "metadata": 2, "description": 1, "start of a description": 0})
	p.is(http.StatusBadRequest, p.get(neutron+"/networks?colour=red"))
}

// The login answers 404, which proves nothing about any resource. Nova has the old token in its cache.
func deletedCredential(p *project) {
	p.is(http.StatusUnauthorized, p.login("wrong"))
	p.DeleteCredential()
	p.is(http.StatusNotFound, p.login(p.CredentialSecret))
	p.is(http.StatusOK, p.get(nova+"/servers/detail"))
}

// A failed import differs from one that never began only by a property. Glance does not notice that a raw disk is compressed.
func failedImport(p *project) {
	download := func(file, format string) []any {
		path := glance + "/images/" + p.newImage(format)
		p.is(http.StatusAccepted, p.send(http.MethodPost, path+"/import", record{"method": record{"name": "web-download", "uri": p.FilesURL + file}}))
		var image reply
		p.until("the import ends", func() bool {
			image = p.get(path)
			return image.record["os_glance_import_task"] == nil && (image.Text("status") == "active" || image.Text("os_glance_failed_import") != "")
		})
		return []any{image.Text("status"), image.Text("os_glance_failed_import"), image.Text("os_glance_importing_to_stores")}
	}
	p.equal("a missing file", download("/missing", "qcow2"), []any{"queued", "file", ""})
	p.equal("a compressed disk", download("/talos.raw.xz", "raw"), []any{"active", "", ""})
}

// Octavia 11.0.0 does not provision the parts in a load balancer's own create.
func wholeBalancer(p *project) {
	pool := record{"name": "api", "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"}
	listener := record{"protocol": "TCP", "protocol_port": 6443, "default_pool": pool}
	balancer := p.make(octavia, "loadbalancer", record{"vip_subnet_id": p.subnet, "listeners": []record{listener}})
	p.provisioned(balancer)
	path := octavia + "/pools/" + balancer.Records("pools")[0].ID()
	p.equal("status of the pool", p.get(path).Sub("pool")["provisioning_status"], "PENDING_CREATE")
	p.is(http.StatusConflict, p.send(http.MethodPut, path+"/members", record{"members": []record{{"address": "198.51.100.11", "protocol_port": 6443}}}))
}

// A server stays ACTIVE until its host has deleted it. Floating IPs outlive servers and load balancers.
func deletion(p *project) {
	public := p.externalNetwork()
	router := p.make(neutron, "router", record{"external_gateway_info": record{"network_id": public}}).ID()
	p.is(http.StatusOK, p.send(http.MethodPut, neutron+"/routers/"+router+"/add_router_interface", record{"subnet_id": p.subnet}))
	balancer := p.make(octavia, "loadbalancer", record{"vip_subnet_id": p.subnet})
	id := p.runs(p.create(nil))
	p.provisioned(balancer)
	for _, port := range []string{p.list(neutron+"/ports?device_id="+id, "ports")[0].ID(), balancer.Text("vip_port_id")} {
		p.make(neutron, "floatingip", record{"floating_network_id": public, "port_id": port})
	}
	resume := p.Pause(openstack.Compute)
	for range 2 {
		p.delete(nova + "/servers/" + id)
		s := p.server(id)
		p.equal("status and task", []any{s["status"], s["OS-EXT-STS:task_state"]}, []any{"ACTIVE", "deleting"})
	}
	resume()
	p.delete(octavia + "/loadbalancers/" + balancer.ID() + "?cascade=true")
	p.gone(nova + "/servers/" + id)
	p.gone(octavia + "/loadbalancers/" + balancer.ID())
	var ports []any
	for _, f := range p.list(neutron+"/floatingips", "floatingips") {
		ports = append(ports, f["port_id"])
	}
	p.equal("ports of the floating IPs", ports, []any{nil, nil})
}

// After the last item of a page is deleted, Nova continues and Neutron answers 404. The list of server groups ends without a link.
func deletedMarker(p *project) {
	var ids []string
	for i := range 6 {
		ids = append(ids, p.create(record{"name": fmt.Sprint("demo-", i)}))
		p.is(http.StatusOK, p.send(http.MethodPost, nova+"/os-server-groups", record{"server_group": record{"name": "g", "policy": "anti-affinity"}}))
	}
	for _, id := range ids {
		p.runs(id)
	}
	continued := func(path, key, query string) reply {
		page := p.get(path + query)
		if len(page.Records(key)) != 5 {
			p.t.Fatalf("the first page has %d %s", len(page.Records(key)), key)
		}
		last := path + "/" + page.Records(key)[4].ID()
		p.delete(last)
		p.gone(last)
		return p.get(page.next(key))
	}
	p.equal("servers on the next page", len(p.is(http.StatusOK, continued(nova+"/servers", "servers", "/detail?limit=1000")).Records("servers")), 1)
	p.equal("error of the next page", p.is(http.StatusNotFound, continued(neutron+"/ports", "ports", "")).Sub("NeutronError")["type"], "PortNotFound")
	for query, want := range map[string]int{"": 5, "?offset=5": 1} {
		p.equal("server groups of "+query, len(p.list(nova+"/os-server-groups"+query, "server_groups")), want)
	}
}
