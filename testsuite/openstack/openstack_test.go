//go:build systems

package openstack_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ichor-project/ichor/testsuite/openstack"
)

type (
	object = map[string]any
	thing  struct{ ID, Name, Status string }
)

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func do(t *testing.T, p *openstack.Project, method, path string, in, out any) {
	t.Helper()
	if err := p.Client().Do(t.Context(), method, path, in, out); err != nil {
		t.Fatal(err)
	}
}

func create(t *testing.T, p *openstack.Project, path, kind string, fields object) string {
	t.Helper()
	var made map[string]thing
	do(t, p, http.MethodPost, path, object{kind: fields}, &made)
	return made[kind].ID
}

// waitFor returns when Glance's image, or Nova's server, has a status.
func waitFor(t *testing.T, p *openstack.Project, path, status string) {
	t.Helper()
	for end := time.Now().Add(5 * time.Minute); ; time.Sleep(500 * time.Millisecond) {
		var got struct {
			Status string
			Server thing
		}
		do(t, p, http.MethodGet, path, nil, &got)
		if got.Status+got.Server.Status == status {
			return
		}
		if time.Now().After(end) || got.Server.Status == "ERROR" {
			t.Fatalf("%s is %+v, want %s", path, got, status)
		}
	}
}

// image imports an image from a server outside the namespace.
func image(t *testing.T, c *openstack.Cloud, p *openstack.Project) string {
	t.Helper()
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, strings.Repeat("x", 1024)) }))
	defer files.Close()
	defer must(c.Forward(files.Listener.Addr().String()))(t).Close() //nolint:errcheck // only a listener
	var made thing
	do(t, p, http.MethodPost, "/image/v2/images", object{"name": "talos", "disk_format": "raw", "container_format": "bare"}, &made)
	do(t, p, http.MethodPost, "/image/v2/images/"+made.ID+"/import", object{"method": object{"name": "web-download", "uri": files.URL + "/talos.raw"}}, nil)
	waitFor(t, p, "/image/v2/images/"+made.ID, "active")
	return made.ID
}

func server(t *testing.T, p *openstack.Project, flavor string, fields object) string {
	t.Helper()
	for _, f := range must(openstack.List[thing](t.Context(), p.Client(), "/compute/v2.1/flavors", "flavors"))(t) {
		if f.Name == flavor {
			fields["name"], fields["flavorRef"] = "one", f.ID
		}
	}
	return "/compute/v2.1/servers/" + create(t, p, "/compute/v2.1/servers", "server", fields)
}

func TestHandlerLinksLeadToItself(t *testing.T) {
	t.Parallel()
	c := openstack.ForTest(t)
	p := c.ProjectForTest(t, openstack.ProjectOptions{})
	front := httptest.NewServer(c.Handler(""))
	defer front.Close()
	for _, path := range []string{
		"/identity/v3/auth/catalog", "/identity", "/compute/", "/compute/v2.1/flavors?limit=1", "/network/", "/load-balancer/", "/image/", "/volume/",
	} {
		request := must(http.NewRequest(http.MethodGet, front.URL+path, nil))(t)
		request.Header.Set("X-Auth-Token", must(p.Client().Token(t.Context()))(t))
		answer := must(front.Client().Do(request))(t)
		body := string(must(io.ReadAll(answer.Body))(t))
		answer.Body.Close()
		if own := strings.Count(body, front.URL+"/"); own == 0 || own != strings.Count(body, "127.0.0.1") || answer.StatusCode > http.StatusMultipleChoices {
			t.Errorf("%s: want links to %s only, got %s: %s", path, front.URL, answer.Status, body)
		}
	}
}

func TestProjectSeesOnlyItsNetworks(t *testing.T) {
	t.Parallel()
	type network struct {
		Name     string
		Shared   bool
		External bool `json:"router:external"`
	}
	for _, want := range []network{
		{openstack.ExternalNetwork, false, true}, {openstack.SharedNetwork, true, false}, {openstack.SharedExternalNetwork, true, true},
	} {
		p := openstack.ForTest(t).ProjectForTest(t, openstack.ProjectOptions{Networks: []string{want.Name}})
		got := must(openstack.List[network](t.Context(), p.Client(), "/network/v2.0/networks", "networks"))(t)
		if diff := cmp.Diff([]network{want}, got); diff != "" {
			t.Error(diff)
		}
	}
}

func TestQuotasAreSet(t *testing.T) {
	t.Parallel()
	p := openstack.ForTest(t).ProjectForTest(t, openstack.ProjectOptions{Quotas: openstack.Quotas{
		Network: map[string]int{"router": 0}, LoadBalancer: map[string]int{"load_balancer": 7},
	}})
	var refusal *openstack.StatusError
	err := p.Client().Do(t.Context(), http.MethodPost, "/network/v2.0/routers", object{"router": object{}}, nil)
	if !errors.As(err, &refusal) || refusal.Status != http.StatusConflict {
		t.Errorf("a router beyond the quota: %v", err)
	}
	var got struct{ Quota object }
	do(t, p, http.MethodGet, "/load-balancer/v2/lbaas/quotas/"+p.ID, nil, &got)
	if got.Quota["load_balancer"] != 7.0 {
		t.Errorf("Octavia's quota is %v", got.Quota)
	}
}

func TestProjectIsListedAndRemoved(t *testing.T) {
	t.Parallel()
	c := openstack.ForTest(t)
	p, other := c.ProjectForTest(t, openstack.ProjectOptions{}), c.ProjectForTest(t, openstack.ProjectOptions{})
	public := must(openstack.List[thing](t.Context(), p.Client(), "/network/v2.0/networks", "networks"))(t)[0].ID
	network := create(t, p, "/network/v2.0/networks", "network", object{})
	subnet := create(t, p, "/network/v2.0/subnets", "subnet", object{"network_id": network, "cidr": "198.51.100.0/24", "ip_version": 4})
	router := create(t, p, "/network/v2.0/routers", "router", object{"external_gateway_info": object{"network_id": public}})
	do(t, p, http.MethodPut, "/network/v2.0/routers/"+router+"/add_router_interface", object{"subnet_id": subnet}, nil)
	create(t, p, "/network/v2.0/floatingips", "floatingip", object{"floating_network_id": public})
	create(t, p, "/network/v2.0/security-groups", "security_group", object{"name": "nodes"})
	create(t, p, "/load-balancer/v2/lbaas/loadbalancers", "loadbalancer", object{"vip_subnet_id": subnet})
	// More than a page.
	for range 6 {
		create(t, p, "/compute/v2.1/os-server-groups", "server_group", object{"name": "spread", "policy": "anti-affinity"})
	}
	disk := object{"boot_index": 0, "source_type": "image", "uuid": image(t, c, p), "destination_type": "volume", "volume_size": 20}
	waitFor(t, p, server(t, p, "diskless", object{"networks": []object{{"uuid": network}}, "block_device_mapping_v2": []object{disk}}), "ACTIVE")

	count := func(p *openstack.Project) map[string]int {
		kinds := map[string]int{}
		for _, r := range must(p.Resources(t.Context()))(t) {
			kinds[r.Kind]++
		}
		return kinds
	}
	want := map[string]int{
		"server": 1, "load-balancer": 1, "floating-ip": 1, "port": 3, "router": 1, "subnet": 1, "network": 1, "security-group": 1, "server-group": 6,
		"volume": 1, "image": 1,
	}
	if diff := cmp.Diff(want, count(p)) + cmp.Diff(map[string]int{}, count(other)); diff != "" {
		t.Error(diff)
	}
	for _, noun := range []string{"server", "loadbalancer"} {
		var listed []object
		out := must(p.Command(t.Context(), noun, "list", "-f", "json").Output())(t)
		if err := json.Unmarshal(out, &listed); err != nil || len(listed) != 1 {
			t.Errorf("openstack %s list prints %s: %v", noun, out, err)
		}
	}
	if err := p.Remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left := count(p); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestFaultsBeginAndEnd(t *testing.T) {
	c := openstack.ForTest(t)
	p := c.ProjectForTest(t, openstack.ProjectOptions{})
	fields := object{"networks": "none", "imageRef": image(t, c, p)}
	listed := func(want string) {
		t.Helper()
		got := must(openstack.List[thing](t.Context(), p.Client(), "/compute/v2.1/servers/detail", "servers"))(t)
		if diff := cmp.Diff([]thing{{Status: want}}, got, cmpopts.IgnoreFields(thing{}, "ID", "Name")); diff != "" {
			t.Error(diff)
		}
	}
	if _, err := c.Pause(t.Context(), "no-such-service"); err == nil {
		t.Error("an unknown service is paused")
	}

	resume := must(c.Pause(t.Context(), openstack.Conductor))(t)
	defer resume() //nolint:errcheck // checked below
	path := server(t, p, "small", fields)
	listed("BUILD")
	if err := resume(); err != nil {
		t.Fatal(err)
	}
	waitFor(t, p, path, "ACTIVE")

	restore := must(c.BreakCell(t.Context()))(t)
	defer restore() //nolint:errcheck // checked below
	listed("UNKNOWN")
	if err := restore(); err != nil {
		t.Fatal(err)
	}
	listed("ACTIVE")
}

func TestStartNamesWhatFailed(t *testing.T) {
	running, root := openstack.ForTest(t), filepath.Join(must(os.UserCacheDir())(t), "ichor", "openstack", "root")
	refused := func(dir, want string) {
		t.Helper()
		if _, err := openstack.Start(t.Context(), openstack.Options{Dir: dir}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
	refused(running.Dir(), "already runs")

	cache := t.TempDir()
	t.Setenv("XDG_CACHE_HOME", cache)
	refused(t.TempDir(), "make openstack-system")

	// A root with a shell, but without services.
	broken := filepath.Join(cache, "ichor", "openstack", "root")
	script := `mkdir -p "$2"/{state,proc,dev,run,tmp,var/log,usr/bin} && cd "$1" && touch "$2/assembled" &&
		cp -a --parents bin etc lib lib64 usr/lib/x86_64-linux-gnu/lib{acl,attr,pcre2}* usr/share/{glance,nova,neutron,cinder}-common "$2"`
	if out, err := exec.Command("bash", "-c", script, "-", root, broken).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	dir := t.TempDir()
	refused(dir, "databases.log ends with")
	if _, err := openstack.Attach(dir); err == nil {
		t.Error("a failed start can be attached to")
	}
}
