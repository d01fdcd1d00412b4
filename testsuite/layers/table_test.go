package layers

import "strings"

// module is the module path of the product.
const module = "github.com/ichor-project/ichor"

// layer is one row of the import table.
type layer struct {
	// path of the package below the module. A trailing "/..." takes the packages
	// below it as well; the first row that matches decides.
	path string
	// may lists the packages of this module that the row may import, in the notation of path.
	may []string
	// never lists import path prefixes that it may not reach, not even through
	// others.
	never []string
}

// Outside systems, as import path prefixes.
var (
	temporal   = []string{"go.temporal.io/"}
	kubernetes = []string{"k8s.io/"}
	talos      = []string{"github.com/siderolabs/"}
	clouds     = []string{"github.com/aws/aws-sdk-go-v2", "github.com/cloudscale-ch/"}
	stores     = []string{"gocloud.dev"}
)

// below are the packages below level 2.
var below = []string{"internal/catalog", "internal/cloud", "internal/cluster", "internal/download", "internal/fault", "internal/plan", "internal/secrets"}

// acts are the packages below the activities of a feature.
var acts = join([]string{"activities", "activities/attempt", "activities/wire", "internal/preset", "internal/preview"}, below)

// anyActivity is a package that all activities import.
var anyActivity = []string{module + "/activities/attempt"}

// decides are the packages below workflows.
var decides = []string{"activities/...", "internal/catalog", "internal/cloud", "internal/cluster", "internal/fault", "internal/plan"}

// table has the layers of CONTRIBUTING.md. The test fails for a package of the product without a row.
var table = []layer{
	{path: "internal/cluster", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/build", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/download", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "docs/reference", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/phrase", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/remedy", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/fault", never: join(temporal, kubernetes, talos, clouds, stores)},

	{path: "internal/secrets", may: []string{"internal/cluster", "internal/fault"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path:  "internal/plan",
		may:   []string{"internal/catalog", "internal/cluster", "internal/fault"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{path: "internal/preview", may: []string{"internal/cluster", "internal/plan"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/access", may: []string{"internal/cluster", "internal/fault"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path:  "internal/audit",
		may:   []string{"internal/access", "internal/cluster", "internal/fault", "internal/secrets"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{
		path:  "internal/signin",
		may:   []string{"internal/access", "internal/audit", "internal/cluster", "internal/fault", "internal/secrets"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{path: "internal/catalog", may: []string{"internal/cluster"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/gatecel", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/program", may: []string{"internal/cluster"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/preset", may: []string{"internal/cluster"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path:  "internal/cloud",
		may:   []string{"internal/cluster", "internal/fault", "internal/secrets"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},

	{
		path:  "internal/cloud/registry",
		may:   []string{"internal/catalog", "internal/cloud/...", "internal/cluster", "internal/fault", "internal/secrets", "internal/settings"},
		never: join(temporal, talos),
	},
	{path: "internal/cloud/cloudtest", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/cloud/httpcall", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/cloud/inventory", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path: "internal/cloud/...", may: append([]string{"internal/cloud/httpcall", "internal/cloud/inventory"}, below...),
		never: join(temporal, kubernetes, talos),
	},
	// The example follows the rules of a cloud's package.
	{path: "examples/nimbus", may: append([]string{"internal/cloud/httpcall"}, below...), never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/talos", may: append([]string{"internal/program"}, below...), never: join(temporal, clouds)},
	{path: "internal/kube", may: append([]string{"internal/gatecel"}, below...), never: join(temporal, clouds)},
	{path: "internal/check", may: append([]string{"internal/gatecel"}, below...), never: join(temporal, clouds)},
	{path: "internal/gitsource", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/postgres", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/replica", may: []string{"internal/fault"}, never: join(temporal, kubernetes, talos)},
	{path: "internal/sqlite", may: append([]string{"internal/replica"}, below...), never: join(temporal, kubernetes, talos)},
	{path: "internal/etcd", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/helm", may: append([]string{"internal/kube"}, below...), never: join(temporal, clouds, stores)},
	// Helm's media types come with the types of Kubernetes.
	{path: "internal/chart", may: below, never: join(temporal, talos, clouds, stores)},
	{
		path:  "internal/compare",
		may:   []string{"internal/catalog", "internal/check", "internal/cluster", "internal/fault", "internal/preview", "internal/secrets", "internal/talos"},
		never: join(temporal, clouds, stores),
	},
	{
		path: "internal/specfile",
		may: []string{
			"internal/catalog", "internal/check", "internal/cluster", "internal/download", "internal/fault", "internal/preset", "internal/secrets",
			"internal/plan", "internal/talos",
		},
		never: join(temporal, clouds, stores),
	},
	{
		path:  "internal/importer",
		may:   append([]string{"internal/check", "internal/compare", "internal/kube", "internal/specfile", "internal/talos"}, below...),
		never: join(temporal, clouds, stores),
	},
	{path: "internal/credentials", may: append([]string{"internal/secrets/store", "internal/talos"}, below...), never: temporal},
	{path: "internal/secrets/...", may: below, never: join(temporal, talos)},
	{path: "internal/codec", may: []string{"internal/fault", "internal/secrets"}, never: join(kubernetes, talos, clouds, stores)},
	{path: "internal/connect", may: []string{"internal/fault"}, never: join(kubernetes, talos, clouds, stores)},
	{
		path: "internal/installation", may: []string{"internal/build", "internal/connect", "internal/fault", "internal/secrets/store"},
		never: join(kubernetes, talos),
	},
	{path: "internal/local", may: []string{"internal/catalog", "internal/download", "internal/fault"}, never: join(kubernetes, talos, clouds, stores)},
	{path: "internal/settings", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/telemetry", may: []string{"internal/fault", "internal/secrets"}, never: join(kubernetes, talos, clouds, stores)},
	{path: "internal/externalgrpc/...", never: join(temporal, talos, clouds, stores)},

	{path: "activities/wire", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "activities/attempt", may: []string{"activities/wire", "internal/fault"}, never: join(kubernetes, talos, clouds, stores)},
	// Features use each other only as listed here.
	{path: "activities/drift", may: join(acts, []string{"activities/addons"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/preflight", may: join(acts, []string{"activities/addons"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/source", may: join(acts, []string{"activities/notify"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/sweep", may: join(acts, []string{"activities/backup"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/watch", may: join(acts, []string{"activities/backup", "activities/notify"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/...", may: acts, never: join(kubernetes, talos, clouds, stores)},

	{path: "workflows/api", may: decides, never: join(anyActivity, kubernetes, talos, clouds, stores)},
	{path: "workflows/runbook", may: append([]string{"workflows/api"}, decides...), never: join(kubernetes, talos, clouds, stores)},
	// Its phases create a cluster, run the stages of an upgrade, and compare the cluster afterwards. While it waits, it replaces nodes.
	{
		path: "workflows/apply",
		may: append([]string{
			"workflows/api", "workflows/drift", "workflows/lifecycle", "workflows/repair", "workflows/runbook", "workflows/upgrade",
		}, decides...),
		never: join(kubernetes, talos, clouds, stores),
	},
	// A repair can upgrade a node.
	{
		path: "workflows/repair", may: append([]string{"workflows/api", "workflows/runbook", "workflows/upgrade"}, decides...),
		never: join(kubernetes, talos, clouds, stores),
	},
	{path: "workflows", may: append([]string{"workflows/..."}, decides...), never: join(kubernetes, talos, clouds, stores)},
	{path: "workflows/...", may: append([]string{"workflows/api", "workflows/runbook"}, decides...), never: join(kubernetes, talos, clouds, stores)},

	{path: "worker/adapter", may: []string{"activities/...", "internal/..."}},
	{path: "worker/controller", may: []string{"activities/...", "workflows/api", "worker/adapter", "internal/..."}},
	// The commands that go install builds start the package with their code.
	{path: "cmd/...", may: []string{"grpcprovider", "starter", "worker"}},
	{path: "worker", may: []string{"activities/...", "workflows/...", "worker/adapter", "worker/controller", "internal/..."}},
	{
		path: "internal/ops",
		may: []string{
			"workflows/api", "internal/cloud", "internal/cluster", "internal/codec", "internal/connect", "internal/fault", "internal/installation",
			"internal/catalog", "internal/plan", "internal/preview", "internal/secrets/store",
		},
		never: []string{"github.com/spf13/", "golang.org/x/term", "github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/cloudscale-ch/"},
	},
	{
		path: "internal/remote",
		may:  []string{"internal/access", "internal/audit", "internal/build", "internal/cluster", "internal/credentials", "internal/fault", "internal/ops"},
	},
	{
		path: "internal/server/...",
		may: []string{
			"workflows/api", "internal/access", "internal/audit", "internal/build", "internal/cluster", "internal/connect",
			"internal/credentials", "internal/fault", "internal/preview",
			"internal/ops", "internal/plan", "internal/remote", "internal/secrets", "internal/secrets/store", "internal/server/...", "internal/signin",
		},
		never: []string{"github.com/spf13/cobra", "github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/cloudscale-ch/"},
	},
	{
		path: "starter",
		may: []string{
			"docs/reference", "workflows/api", "internal/build", "internal/catalog", "internal/chart", "internal/check", "internal/cloud", "internal/cluster",
			"internal/codec", "internal/helm", "internal/local", "internal/ops",
			"internal/access", "internal/audit", "internal/credentials", "internal/remote", "internal/server", "internal/signin",
			"internal/compare", "internal/connect", "internal/fault", "internal/importer", "internal/preview",
			"internal/installation", "internal/plan", "internal/preset", "internal/secrets/...", "internal/specfile", "internal/talos", "internal/telemetry",
		},
		// The store may speak S3 and KMS, so only the services of machines are named.
		never: []string{"github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing", "github.com/cloudscale-ch/"},
	},
	{
		path: "grpcprovider/standalone",
		may: []string{
			"activities/wire", "workflows/api", "internal/catalog", "internal/cluster", "internal/connect", "internal/fault", "internal/secrets/...",
		},
		// Its files name clouds and clusters; it reaches none of them.
		never: append([]string{"github.com/cloudscale-ch/"}, join(kubernetes, talos)...),
	},
	{
		path:  "grpcprovider/snapshot",
		may:   []string{"grpcprovider/provider", "workflows/api", "internal/cloud", "internal/cluster", "internal/fault", "internal/plan"},
		never: join(kubernetes, talos, clouds, stores),
	},
	{path: "grpcprovider/provider", may: []string{"workflows/api"}, never: join(kubernetes, talos, clouds, stores)},
	{
		path:  "grpcprovider/server",
		may:   []string{"grpcprovider/provider", "workflows/api", "internal/catalog", "internal/cluster", "internal/externalgrpc", "internal/fault"},
		never: join(talos, clouds, stores),
	},
	{path: "grpcprovider/mtls", may: []string{"internal/fault"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path: "grpcprovider",
		may: []string{
			"grpcprovider/...", "workflows/api", "internal/build", "internal/cloud/...", "internal/cluster", "internal/codec", "internal/connect",
			"internal/externalgrpc/...",
			"internal/fault", "internal/installation", "internal/secrets/...", "internal/settings", "internal/telemetry",
		},
		never: talos,
	},
}

// rowOf returns the row that decides about a package of the module.
func rowOf(path string) (layer, bool) {
	for _, row := range table {
		if matches(row.path, path) {
			return row, true
		}
	}
	return layer{}, false
}

// allows reports whether the row may import a package of the module. All may import internal/remedy and internal/phrase.
func (l layer) allows(path string) bool {
	for _, m := range append([]string{"internal/phrase", "internal/remedy"}, l.may...) {
		if matches(m, path) {
			return true
		}
	}
	return false
}

// matches reports whether path is pattern or, for a pattern that ends in
// "/...", lies below it.
func matches(pattern, path string) bool {
	base, tree := strings.CutSuffix(pattern, "/...")
	return path == base || tree && strings.HasPrefix(path, base+"/")
}

// join concatenates lists of prefixes.
func join(lists ...[]string) []string {
	var all []string
	for _, l := range lists {
		all = append(all, l...)
	}
	return all
}
