//go:build systems

package openstack

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/stack"
)

type object = map[string]any

// TestMachines checks, without Ichor, that devcloud's machines are no kinder than real ones. The other tests rely on that.
func TestMachines(t *testing.T) {
	s := stack.Test(t, stack.Options{Bin: e2e.Bin, Speed: e2e.Speed, CloudOnly: true, OpenStack: &openstack.ProjectOptions{}})
	ctx := t.Context()
	token, err := s.OpenStack.Client().Token(ctx)
	if err != nil {
		t.Fatal(err)
	}
	// send passes devcloud, and returns the resource in the answer.
	send := func(method, path string, body any) (made object) {
		t.Helper()
		text, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		r, err := http.NewRequestWithContext(ctx, method, s.CloudURL+path, bytes.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		r.Header = http.Header{"X-Auth-Token": {token}, "Content-Type": {"application/json"}}
		if strings.HasSuffix(path, "/file") {
			r.Header.Set("Content-Type", "application/octet-stream")
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		if _ = json.NewDecoder(answer.Body).Decode(&made); answer.StatusCode >= http.StatusMultipleChoices { // some have no body
			t.Fatalf("%s %s: %s: %v", method, path, answer.Status, made)
		}
		for _, only := range made {
			if inner, ok := only.(object); ok && len(made) == 1 {
				return inner
			}
		}
		return made
	}
	neutron := func(kind string, fields object) object {
		t.Helper()
		return send(http.MethodPost, "network/v2.0/"+strings.ReplaceAll(kind, "_", "-")+"s", object{kind: fields})
	}
	id := func(o object) string { return o["id"].(string) }

	public := send(http.MethodGet, "network/v2.0/networks?router:external=true", nil)["networks"].([]any)[0].(object)
	network, group := neutron("network", object{}), neutron("security_group", object{"name": "nodes"})
	subnet := neutron("subnet", object{"network_id": id(network), "cidr": "10.0.0.0/24", "ip_version": 4})
	router := neutron("router", object{"external_gateway_info": object{"network_id": id(public)}})
	send(http.MethodPut, "network/v2.0/routers/"+id(router)+"/add_router_interface", object{"subnet_id": id(subnet)})
	neutron("security_group_rule", object{"security_group_id": id(group), "direction": "ingress", "remote_ip_prefix": "127.0.0.1/32"})
	image := send(http.MethodPost, "image/v2/images", object{"disk_format": "raw", "container_format": "bare", "ichor_version": e2e.OldTalos})
	send(http.MethodPut, "image/v2/images/"+id(image)+"/file", "a disk")
	flavors := send(http.MethodGet, "compute/v2.1/flavors?minDisk=20&sort_key=vcpus", nil)["flavors"].([]any)
	port := neutron("port", object{"network_id": id(network), "security_groups": []string{id(group)}})
	server := stack.Resource{Cloud: stack.OpenStack.Name, ID: id(send(http.MethodPost, "compute/v2.1/servers", object{"server": object{
		"name": "one", "flavorRef": id(flavors[0].(object)), "networks": []object{{"port": id(port)}}, "imageRef": id(image),
	}}))}
	floating := neutron("floatingip", object{"floating_network_id": id(public)})
	address := floating["floating_ip_address"].(string)

	logged := func(text string, times int) {
		t.Helper()
		stack.Until(t, "the console says "+text, func() bool {
			lines, err := s.Console(ctx, server)
			return err == nil && strings.Count(strings.Join(lines, "\n"), text) >= times
		})
	}
	// names returns the addresses in the certificate at the floating IP; none if nothing answers.
	names := func(from string) (all []net.IP) {
		dialer := tls.Dialer{
			NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: 5 * time.Second},
			Config:    &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}, // maintenance mode has no CA
		}
		c, err := dialer.DialContext(ctx, "tcp", address+":50000")
		if err != nil {
			return nil
		}
		defer func() { _ = c.Close() }() // nothing is written to it
		return c.(*tls.Conn).ConnectionState().PeerCertificates[0].IPAddresses
	}
	logged("maintenance true", 1)
	if names("127.0.0.1") != nil {
		t.Error("the machine answers at a floating IP that is not associated")
	}
	send(http.MethodPut, "network/v2.0/floatingips/"+id(floating), object{"floatingip": object{"port_id": id(port)}})
	stack.Until(t, "the machine answers at its floating IP", func() bool { return names("127.0.0.1") != nil })
	if slices.ContainsFunc(names("127.0.0.1"), net.ParseIP(address).Equal) {
		t.Error("the machine knows its floating IP")
	}
	if names("127.0.0.2") != nil {
		t.Error("the machine answers an address that its security group does not name")
	}
	send(http.MethodPost, "compute/v2.1/servers/"+server.ID+"/action", object{"reboot": object{"type": "HARD"}})
	logged("booting Talos", 2)
	stack.Until(t, "the server is active again", func() bool { return send(http.MethodGet, "compute/v2.1/servers/"+server.ID, nil)["status"] == "ACTIVE" })
	for _, what := range []stack.Action{stack.PowerOff, stack.PowerOn, stack.Delete} {
		if err := s.ByHand(ctx, server, what); err != nil {
			t.Fatal(err)
		}
		stack.Until(t, "the machine follows "+string(what), func() bool { return (names("127.0.0.1") != nil) == (what == stack.PowerOn) })
	}
}
