package catalog

import (
	_ "embed"
	"regexp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Keys of the Secret of the controllers on OpenStack. They mount it at OpenStackConfigFolder, which the chart of Cinder's driver has chosen.
const (
	OpenStackConfig       = "cloud.conf"
	OpenStackCA           = "ca.crt"
	OpenStackClusterName  = "cluster-name"
	OpenStackConfigFolder = "/etc/config/"
)

// OpenStackOVN is the provider of load balancers that forwards packets instead of connections.
const OpenStackOVN = "ovn"

//go:embed openstack.yaml
var openstackController string

// openstackTagKey has the characters of keys in Nova's schema of metadata.
var openstackTagKey = regexp.MustCompile(`[a-zA-Z0-9_:. -]`)

func init() { Add(OpenStack()) }

// OpenStack describes clouds with the APIs of OpenStack. Sources: UserDataMax, Nova takes 65535 characters of base64 (its schema of servers);
// SpreadLimit, the default quota of members of a server group; NetworkTaken, the router, DHCP and a load balancer with two amphorae take addresses;
// Transparent, the limitations of OVN's driver for Octavia. From kubernetes/cloud-provider-openstack: ProviderID, makeInstanceID; VolumeZoneLabel,
// topologyKey of the Cinder driver; the controller is released for each minor version of Kubernetes. The variables are those of openrc files
// and of openstacksdk.
func OpenStack() Cloud {
	return Cloud{
		Name: "openstack", Title: "OpenStack", Zone: "nova", Chain: true, VolumeZoneLabel: "topology.cinder.csi.openstack.org/zone",
		Firewall: true, UserDataMax: 49149, MinDiskGiB: 10, SpreadLimit: 10, NeedsController: true, Adopts: true,
		NetworkBits: [2]int{8, 28}, NetworkTaken: 9, PrivateNodes: true, Translates: true, Transparent: []string{OpenStackOVN},
		OwnFields: []string{FieldRegion, FieldVolumeType, FieldPublicAddresses, FieldPublicNetwork, FieldNameServers, FieldBalancerProvider},
		TagKey:    openstackTagKey, Params: []string{"floatingNetwork", "publicNetwork", "securityGroup", "volumeType"},
		Specifics: Specifics{
			Platform: "openstack", ProviderID: "openstack:///UUID",
			Controllers: []string{"openstack-cloud-controller-manager", "cinder-csi-plugin"},
			Secrets:     []string{"kube-system/cloud-config"},
			Fields:      []SpecificField{fixedEndpoint},
		},
		Defaults: Defaults{Credentials: "chain:", CIDR: "10.200.0.0/24", Controller: Controller{
			Manifest: openstackController,
			Releases: []Release{
				{"v1.31", "v1.31.4"},
				{"v1.32", "v1.32.1"},
				{"v1.33", "v1.33.1"},
				{"v1.34", "v1.34.1"},
				{"v1.35", "v1.35.0"},
				{"v1.36", "v1.36.0"},
				{"v1.37", "v1.37.1"},
			},
			Secret: cluster.KubeSecret{Namespace: "kube-system", Name: "cloud-config"},
			Files:  []string{OpenStackConfig, OpenStackCA, OpenStackClusterName},
			Check:  "check that the control planes resolve and reach the auth_url of the credentials; spec.network.nameServers sets their DNS servers",
		}},
		Environment: Environment{
			Prefix: "OS_", Region: []string{"OS_REGION_NAME"},
			Identity: []string{
				"OS_CLOUD", "OS_CLIENT_CONFIG_FILE", "OS_CLIENT_SECURE_FILE", "OS_AUTH_URL", "OS_AUTH_TYPE", "OS_REGION_NAME",
				"OS_APPLICATION_CREDENTIAL_ID", "OS_APPLICATION_CREDENTIAL_NAME", "OS_APPLICATION_CREDENTIAL_SECRET",
				"OS_USER_ID", "OS_USERNAME", "OS_PASSWORD", "OS_PROJECT_ID", "OS_PROJECT_NAME", "OS_TENANT_ID", "OS_TENANT_NAME",
				"OS_DOMAIN_ID", "OS_DOMAIN_NAME", "OS_USER_DOMAIN_ID", "OS_USER_DOMAIN_NAME", "OS_PROJECT_DOMAIN_ID", "OS_PROJECT_DOMAIN_NAME",
			},
			IdentityKeys: []string{"OS_CLOUD", "OS_CLIENT_CONFIG_FILE", "OS_AUTH_URL"},
			Paths:        []string{"OS_CLIENT_CONFIG_FILE", "OS_CLIENT_SECURE_FILE", "OS_CACERT"},
		},
	}
}
