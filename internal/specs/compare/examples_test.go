package compare

// spelledOut has, as pairs of texts, what the examples leave to defaults, which this package does not fill in.
var spelledOut = map[string][]string{
	"cloudscale": {
		"  talos:\n", "    credentials: env:CLOUDSCALE_API_TOKEN\n  talos:\n", "  controlPlane:\n", balancer, "  onFailure",
		"  manifests:\n    - name: ccm\n      file: ../manifests/cloudscale-ccm.yaml\n" +
			"  secrets: [{namespace: kube-system, name: cloudscale, key: access-token, from: env:CLOUDSCALE_API_TOKEN}]\n  onFailure",
	},
	"aws": {
		"  talos:\n", chain, "  controlPlane:\n", balancer, "  onFailure", "  manifests:\n    - name: ccm\n      file: ../manifests/aws-ccm.yaml\n  onFailure",
	},
	"openstack": {"  talos:\n", chain, "  controlPlane:\n", balancer},
}

const (
	chain    = "    credentials: \"chain:\"\n  talos:\n"
	balancer = "  endpoint:\n    loadBalancer: {}\n  controlPlane:\n"
)
