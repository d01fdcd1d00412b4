package ccm

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOpenStack(t *testing.T) {
	const one = `{"id": "a", "status": "SHUTOFF", "OS-EXT-AZ:availability_zone": "nova", "flavor": {"id": "f"}, "addresses": {
		"own": [{"addr": "10.0.0.5", "OS-EXT-IPS:type": "fixed"}, {"addr": "198.51.100.1", "OS-EXT-IPS:type": "floating"}],
		"shared": [{"addr": "203.0.113.1", "OS-EXT-IPS:type": "fixed"}]}}`
	api := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		status, body := http.StatusOK, map[string]string{
			"/v2.1/servers/a": `{"server": ` + one + `}`, "/v2.1/flavors/f": `{"flavor": {"name": "small"}}`,
			"/v2.1/servers/detail?name=%5Eone%24":  `{"servers": [` + one + `]}`,
			"/v2.1/servers/detail?name=%5Enone%24": `{"servers": []}`,
			"/v2.1/":                               `{"version": {"id": "v2.1", "status": "CURRENT"}}`,
		}[r.RequestURI]
		switch {
		case r.URL.Path == "/v3/auth/tokens":
			status, body = http.StatusCreated, `{"token": {"catalog": [{"type": "compute", "endpoints": [
				{"interface": "public", "region_id": "one", "url": "http://`+r.Host+`/v2.1"}]}]}}`
		case r.URL.Path == "/v2.1/servers/down":
			status = http.StatusInternalServerError
		case body == "":
			status = http.StatusNotFound
		}
		rw.WriteHeader(status)
		if _, err := fmt.Fprint(rw, body); err != nil {
			t.Error(err)
		}
	}))
	defer api.Close()
	o, err := logIn(t.Context(), fmt.Sprintf(`[Global]
auth-url = "%s/v3/"
application-credential-id = "id"
application-credential-secret = "secret"
region = "one"
[Networking]
public-network-name = "shared"
[LoadBalancer]
enabled = false`, api.URL))
	if err != nil {
		t.Fatal(err)
	}
	node := func(name, id string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.NodeSpec{ProviderID: id}}
	}

	got, err := o.describe(t.Context(), node("one", ""))
	if diff := cmp.Diff(instance{providerID: "openstack:///a", flavor: "small", zone: "nova", region: "one", addresses: []corev1.NodeAddress{
		{Type: corev1.NodeInternalIP, Address: "10.0.0.5"},
		{Type: corev1.NodeExternalIP, Address: "198.51.100.1"},
		{Type: corev1.NodeExternalIP, Address: "203.0.113.1"},
	}}, got, cmp.AllowUnexported(instance{})); diff != "" || err != nil {
		t.Errorf("%v\n%s", err, diff)
	}
	for id, want := range map[string]struct{ stopped, gone, fails bool }{
		"openstack:///a": {stopped: true}, "openstack://one/a": {stopped: true}, "openstack://two/a": {fails: true},
		"openstack:///b": {gone: true, fails: true}, "": {gone: true, fails: true}, "openstack:///down": {fails: true},
	} {
		stopped, err := o.stopped(t.Context(), node("none", id))
		if stopped != want.stopped || errors.Is(err, errNoServer) != want.gone || (err != nil) != want.fails {
			t.Errorf("%q: stopped %t, %v; want %+v", id, stopped, err, want)
		}
	}
}
