package situations

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

type record = openstack.Record

const (
	nova    = "/compute/v2.1"
	neutron = "/network/v2.0"
	octavia = "/load-balancer/v2/lbaas"
	glance  = "/image/v2"

	tag    = "ichor_cluster=u1"
	config = "version: v1alpha1\nmachine:\n  token: TOP-SECRET\n"
)

// project is a Cloud with a token, an image and a private network.
type project struct {
	Cloud
	t                             *testing.T
	token, image, network, subnet string
	flavors                       map[string]string
}

type reply struct {
	record
	status int
	text   string
	header http.Header
}

func open(t *testing.T, c Cloud) *project {
	p := &project{Cloud: c, t: t, flavors: map[string]string{}}
	p.token = p.is(http.StatusCreated, p.login(c.CredentialSecret)).header.Get("X-Subject-Token")
	p.image = p.newImage("qcow2")
	p.is(http.StatusNoContent, p.send(http.MethodPut, glance+"/images/"+p.image+"/file", qcow2(), "Content-Type", "application/octet-stream"))
	for _, f := range p.list(nova+"/flavors/detail", "flavors") {
		p.flavors[f.Text("name")] = f.ID()
	}
	p.network = p.make(neutron, "network", record{"name": "demo"}).ID()
	p.subnet = p.make(neutron, "subnet", record{"network_id": p.network, "cidr": "198.51.100.0/24", "ip_version": 4}).ID()
	return p
}

// qcow2 returns an empty disk of 5 GiB.
func qcow2() []byte {
	data := make([]byte, 4<<16)
	copy(data, "QFI\xfb")
	for at, value := range map[int]uint32{4: 2, 20: 16, 24: 1, 28: 1 << 30, 36: 10, 44: 3 << 16, 52: 1 << 16, 56: 1} {
		binary.BigEndian.PutUint32(data[at:], value)
	}
	return data
}

// send takes bytes or JSON, and then pairs of a header and its value.
func (p *project) send(method, url string, body any, headers ...string) reply {
	data, isBytes := body.([]byte)
	if !isBytes && body != nil {
		var err error
		if data, err = json.Marshal(body); err != nil {
			p.t.Fatal(err)
		}
	}
	r := httptest.NewRequestWithContext(p.t.Context(), method, url, bytes.NewReader(data))
	headers = append([]string{
		"X-Auth-Token", p.token, "Accept", "application/json", "Content-Type", "application/json", "OpenStack-API-Version", "compute 2.72",
	}, headers...)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	rw := httptest.NewRecorder()
	p.Handler.ServeHTTP(rw, r)
	a := reply{status: rw.Code, text: rw.Body.String(), header: rw.Header()}
	_ = json.Unmarshal(rw.Body.Bytes(), &a.record) // some answers have no body
	return a
}

func (p *project) get(url string) reply { return p.send(http.MethodGet, url, nil) }

func (p *project) delete(url string) {
	p.t.Helper()
	p.is(http.StatusNoContent, p.send(http.MethodDelete, url, nil))
}

func (p *project) post(service, kind string, fields record) reply {
	return p.send(http.MethodPost, service+"/"+strings.ReplaceAll(kind, "_", "-")+"s", record{kind: fields})
}

func (p *project) make(service, kind string, fields record) record {
	p.t.Helper()
	return p.is(http.StatusCreated, p.post(service, kind, fields)).Sub(kind)
}

// next returns the link to the next page, or "".
func (a reply) next(key string) string {
	for _, link := range a.Records(key + "_links") {
		if link["rel"] == "next" {
			return link.Text("href")
		}
	}
	return ""
}

func (p *project) list(url, key string, headers ...string) (all []record) {
	p.t.Helper()
	for url != "" {
		page := p.is(http.StatusOK, p.send(http.MethodGet, url, nil, headers...))
		all, url = append(all, page.Records(key)...), page.next(key)
	}
	return all
}

// is ends the test unless a reply has the status.
func (p *project) is(status int, a reply) reply {
	p.t.Helper()
	if a.status != status {
		p.t.Fatalf("got status %d, want %d: %.400s", a.status, status, a.text)
	}
	return a
}

func (p *project) equal(what string, got, want any) {
	p.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		p.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (p *project) contains(text, part string) {
	p.t.Helper()
	if !strings.Contains(text, part) {
		p.t.Errorf("%q is not in %.400q", part, text)
	}
}

// until bounds only a hang.
func (p *project) until(what string, done func() bool) {
	p.t.Helper()
	for end := time.Now().Add(5 * time.Minute); !done(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(end) {
			p.t.Fatalf("waited in vain until %s", what)
		}
	}
}

func (p *project) login(secret string) reply {
	identity := record{"methods": []string{"application_credential"}, "application_credential": record{"id": p.CredentialID, "secret": secret}}
	return p.send(http.MethodPost, "/identity/v3/auth/tokens", record{"auth": record{"identity": identity}}, "X-Auth-Token", "")
}

func (p *project) newImage(format string) string {
	p.t.Helper()
	return p.is(http.StatusCreated, p.send(http.MethodPost, glance+"/images", record{"name": "talos", "disk_format": format, "container_format": "bare"})).ID()
}

// request sends the create of a server, with some fields changed.
func (p *project) request(fields record) reply {
	server := record{
		"name": "demo-worker-a1", "imageRef": p.image, "flavorRef": p.flavors["small"], "networks": []record{{"uuid": p.network}},
		"user_data": base64.StdEncoding.EncodeToString([]byte(config)), "config_drive": true, "tags": []string{tag},
	}
	maps.Copy(server, fields)
	return p.post(nova, "server", server)
}

// create returns the id of a server that Nova has accepted.
func (p *project) create(fields record) string {
	p.t.Helper()
	return p.is(http.StatusAccepted, p.request(fields)).Sub("server").ID()
}

func (p *project) server(id string) record {
	p.t.Helper()
	return p.is(http.StatusOK, p.get(nova+"/servers/"+id)).Sub("server")
}

func (p *project) servers(query string, headers ...string) []record {
	p.t.Helper()
	return p.list(nova+"/servers/detail"+query, "servers", headers...)
}

func (p *project) built(id string) (s record) {
	p.t.Helper()
	p.until("the build ends", func() bool { s = p.server(id); return s["status"] != "BUILD" })
	return s
}

// runs waits for a server that must become ACTIVE.
func (p *project) runs(id string) string {
	p.t.Helper()
	if s := p.built(id); s["status"] != "ACTIVE" {
		p.t.Fatalf("the server is %v: %v", s["status"], s["fault"])
	}
	return id
}

// fails waits for a server that must end in ERROR without having run.
func (p *project) fails(id, message string) {
	p.t.Helper()
	s := p.built(id)
	p.equal("status and launch", []any{s["status"], s["OS-SRV-USG:launched_at"]}, []any{"ERROR", nil})
	p.contains(s.Sub("fault").Text("message"), message)
}

func (p *project) gone(url string) {
	p.t.Helper()
	p.until(url+" is gone", func() bool { return p.get(url).status == http.StatusNotFound })
}

func (p *project) provisioned(balancer record) {
	p.t.Helper()
	p.until("the load balancer is ACTIVE", func() bool {
		return p.get(octavia + "/loadbalancers/" + balancer.ID()).Sub("loadbalancer")["provisioning_status"] == "ACTIVE"
	})
}

func (p *project) externalNetwork() string {
	p.t.Helper()
	return p.list(neutron+"/networks?router:external=true", "networks")[0].ID()
}
