package openstack_test

import (
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/go-git/gcfg"
	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/openstack"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	simulator "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

var controllerCluster = cluster.Ref{Name: "demo", UID: "u1"}

// controllerFile returns a file for credentials.
func controllerFile(t *testing.T, credentials []byte, name string, spec cloud.ControllerSpec) (string, error) {
	t.Helper()
	p, err := openstack.New(openstack.Options{Credentials: secrets.NewValue(credentials), Rate: 1000})
	if err != nil {
		t.Fatal(err)
	}
	spec.Cluster = controllerCluster
	value, err := p.ControllerFile(t.Context(), name, spec)
	return string(value.Reveal()), err
}

func TestControllersGetTheNetworksOfTheCluster(t *testing.T) {
	external := func(name, cidr string) simulator.Network {
		return simulator.Network{Name: name, CIDR: cidr, External: true}
	}
	several := simulator.Options{Networks: []simulator.Network{
		external("a", "192.0.2.0/24"), external("b", "198.51.100.0/24"), {Name: "shared", CIDR: "203.0.113.0/24", Shared: true},
	}}
	const balancers = `[LoadBalancer] lb-provider="" create-monitor="true"`
	for name, tc := range map[string]struct {
		cloud simulator.Options
		spec  cloud.ControllerSpec
		// pinned is the network of the cluster's machines.
		pinned, want string
	}{
		"the only network": {want: balancers + ` floating-network-id="public"`},
		"a named one": {
			cloud: several, spec: cloud.ControllerSpec{Network: cluster.Network{PublicNetwork: "b"}}, want: balancers + ` floating-network-id="b"`,
		},
		"another has come":    {cloud: several, pinned: "b", want: balancers + ` floating-network-id="b"`},
		"private, in several": {cloud: several, want: balancers},
		"a wrong name":        {spec: cloud.ControllerSpec{Network: cluster.Network{PublicNetwork: "b"}}, want: string(fault.Invalid)},
		"no Octavia":          {cloud: simulator.Options{NoOctavia: true}, want: `[LoadBalancer] enabled="false"`},
		"OVN": {
			spec: cloud.ControllerSpec{LoadBalancerProvider: "ovn"},
			want: `[LoadBalancer] lb-provider="ovn" create-monitor="true" lb-method="SOURCE_IP_PORT" ` +
				`manage-security-groups="true" floating-network-id="public"`,
		},
		"direct addresses": {
			cloud: several, spec: cloud.ControllerSpec{Network: cluster.Network{PublicAddresses: cluster.PublicAddressesDirect}},
			want: `[Networking] public-network-name="shared" ` + balancers + ` internal-lb="true" network-id="shared" member-subnet-id="nodes"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim := simulator.New(tc.cloud)
			server := httptest.NewServer(sim)
			defer server.Close()
			create := func(kind string, fields simulator.Record) string {
				_, made := sim.Do("POST", "/network/v2.0/"+kind+"s", simulator.Record{strings.ReplaceAll(kind, "-", "_"): fields})
				return made.Sub(strings.ReplaceAll(kind, "-", "_")).ID()
			}
			names := []string{create("subnet", simulator.Record{
				"network_id": create("network", simulator.Record{"name": "own"}), "cidr": "10.0.0.0/24", "ip_version": 4, "description": "ichor_cluster=u1",
			}), "nodes"}
			for _, n := range sim.List("networks") {
				names = append(names, n.ID(), n.Text("name"))
				if n.Text("name") == tc.pinned {
					create("security-group", simulator.Record{"name": "demo-nodes", "description": "ichor_cluster=u1 ichor_floating=" + n.ID()})
				}
			}
			text, err := controllerFile(t, sim.CloudsYAML(server.URL), catalog.OpenStackConfig, tc.spec)
			_, rest, _ := strings.Cut(text, simulator.CredentialSecret+"\"\n")
			got := strings.NewReplacer(names...).Replace(strings.Join(strings.Fields(rest), " ")) + string(fault.KindOf(err))
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("%v (-want +got):\n%s", err, diff)
			}
		})
	}
}

func TestControllersGetTheCredentials(t *testing.T) {
	server := httptest.NewTLSServer(simulator.New(simulator.Options{}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	// The simulator does not look at the name of the project, which stands for any value with the syntax of the file in it.
	const odd = `a"b\c;d #e`
	file := fmt.Appendf(nil, "clouds: {c: {cacert: %q, auth: {auth_url: %q, username: %s, password: %s, project_name: %q, user_domain_name: Default}}}",
		ca, server.URL+"/identity", simulator.UserName, simulator.Password, odd)
	read := func(name string) string {
		text, err := controllerFile(t, file, name, cloud.ControllerSpec{})
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	type global struct {
		Auth_URL, Region, OS_Endpoint_Type, Username, Password     string //nolint:revive // gcfg maps hyphens to these names
		User_Domain_Name, Tenant_Name, Tenant_Domain_Name, CA_File string //nolint:revive // as above
	}
	var got struct{ Global global }
	if err := gcfg.FatalOnly(gcfg.ReadStringInto(&got, read(catalog.OpenStackConfig))); err != nil {
		t.Fatal(err)
	}
	want := global{server.URL + "/identity/v3/", "one", "public", simulator.UserName, simulator.Password, "Default", odd, "Default", "/etc/config/ca.crt"}
	if diff := cmp.Diff(want, got.Global); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if !strings.HasSuffix(read(catalog.OpenStackCA), "\n"+string(ca)) || read(catalog.OpenStackClusterName) != controllerCluster.UID {
		t.Errorf("the CA is %q, the cluster's name %q", read(catalog.OpenStackCA), read(catalog.OpenStackClusterName))
	}
}
