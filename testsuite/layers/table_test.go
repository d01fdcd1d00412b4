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
	clouds     = []string{"github.com/aws/aws-sdk-go-v2", "github.com/cloudscale-ch/", "github.com/gophercloud/"}
	stores     = []string{"gocloud.dev"}
)

// below are the packages below level 2.
var below = []string{
	"internal/model/catalog", "internal/cloud", "internal/model/cluster/...", "internal/base/download", "internal/base/fault", "internal/model/plan/...",
	"internal/model/gitops", "internal/secrets",
}

// shared are the packages below the activities of a system.
var shared = join([]string{"activities", "activities/attempt", "activities/wire", "internal/model/preset", "internal/model/preview"}, below)

// acts are the packages below the activities of a feature.
var acts = join(shared, []string{
	"activities/cloudact", "activities/etcdact", "activities/kubeact", "activities/manifestact", "activities/talosact", "activities/temporalact",
	"activities/versionact",
})

// anyActivity is a package that all activities import.
var anyActivity = []string{module + "/activities/attempt"}

// decides are the packages below workflows.
var decides = []string{
	"activities/...", "internal/model/gitops", "internal/model/catalog", "internal/cloud", "internal/model/cluster/...", "internal/base/fault",
	"internal/model/plan/...",
}

// table has the layers of CONTRIBUTING.md. The test fails for a package of the product without a row.
var table = []layer{
	{path: "internal/model/cluster/...", may: []string{"internal/model/cluster"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/base/build", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/base/download", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "docs/reference", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/base/phrase", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/base/remedy", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/base/fault", never: join(temporal, kubernetes, talos, clouds, stores)},

	{path: "internal/secrets", may: []string{"internal/model/cluster/...", "internal/base/fault"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path: "internal/model/gitops", may: []string{"internal/model/cluster/...", "internal/model/plan/...", "internal/base/fault"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{
		path: "internal/model/plan/outdated", may: []string{"internal/model/cluster", "internal/model/gitops", "internal/model/plan"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{
		path:  "internal/model/plan/...",
		may:   []string{"internal/model/plan/...", "internal/model/catalog", "internal/model/cluster/...", "internal/base/fault"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{
		path: "internal/model/preview", may: []string{"internal/model/cluster/...", "internal/model/plan/..."},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{
		path: "internal/people/access", may: []string{"internal/model/cluster/...", "internal/base/fault"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{
		path:  "internal/people/audit",
		may:   []string{"internal/people/access", "internal/model/cluster/...", "internal/base/fault", "internal/secrets"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{
		path:  "internal/people/signin",
		may:   []string{"internal/people/access", "internal/people/audit", "internal/model/cluster/...", "internal/base/fault", "internal/secrets"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},
	{path: "internal/model/catalog", may: []string{"internal/model/cluster/..."}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/model/gatecel", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/model/program", may: []string{"internal/model/cluster/..."}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/model/preset", may: []string{"internal/model/cluster/..."}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path:  "internal/cloud",
		may:   []string{"internal/model/cluster/...", "internal/base/fault", "internal/secrets"},
		never: join(temporal, kubernetes, talos, clouds, stores),
	},

	{
		path: "internal/cloud/registry",
		may: []string{
			"internal/model/catalog", "internal/cloud/...", "internal/model/cluster/...", "internal/base/fault", "internal/secrets", "internal/base/settings",
		},
		never: join(temporal, talos),
	},
	{path: "internal/cloud/cloudtest", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/cloud/httpcall", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/cloud/inventory", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/cloud/openstack/credentials", may: below, never: join(temporal, kubernetes, talos, stores)},
	{
		path:  "internal/cloud/openstack",
		may:   append([]string{"internal/cloud/httpcall", "internal/cloud/inventory", "internal/cloud/openstack/credentials"}, below...),
		never: join(temporal, kubernetes, talos),
	},
	{
		path: "internal/cloud/...", may: append([]string{"internal/cloud/httpcall", "internal/cloud/inventory"}, below...),
		never: join(temporal, kubernetes, talos),
	},
	// The example follows the rules of a cloud's package.
	{path: "examples/nimbus", may: append([]string{"internal/cloud/httpcall"}, below...), never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path: "internal/clients/talos/...", may: append([]string{"internal/clients/talos/...", "internal/model/program"}, below...),
		never: join(temporal, clouds),
	},
	{path: "internal/clients/kube", may: append([]string{"internal/model/gatecel"}, below...), never: join(temporal, clouds)},
	{path: "internal/specs/check", may: append([]string{"internal/model/gatecel"}, below...), never: join(temporal, clouds)},
	{path: "internal/clients/gitsource", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/clients/postgres", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/clients/replica", may: []string{"internal/base/fault"}, never: join(temporal, kubernetes, talos)},
	{path: "internal/clients/sqlite", may: append([]string{"internal/clients/replica"}, below...), never: join(temporal, kubernetes, talos)},
	{path: "internal/clients/etcd", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/clients/helm", may: append([]string{"internal/clients/kube"}, below...), never: join(temporal, clouds, stores)},
	// Helm's media types come with the types of Kubernetes.
	{path: "internal/clients/chart", may: below, never: join(temporal, talos, clouds, stores)},
	{
		path: "internal/specs/compare",
		may: []string{
			"internal/model/catalog", "internal/specs/check", "internal/model/cluster/...", "internal/base/fault", "internal/model/preview", "internal/secrets",
			"internal/clients/talos/...", "internal/model/plan",
		},
		never: join(temporal, clouds, stores),
	},
	{
		path: "internal/specs/specfile",
		may: []string{
			"internal/model/gitops",
			"internal/model/catalog", "internal/specs/check", "internal/model/cluster/...", "internal/base/download", "internal/base/fault",
			"internal/model/preset", "internal/secrets",
			"internal/model/plan/...", "internal/clients/talos/...",
		},
		never: join(temporal, clouds, stores),
	},
	{
		path: "internal/specs/importer",
		may: append([]string{
			"internal/specs/check", "internal/specs/compare", "internal/clients/kube", "internal/specs/specfile", "internal/clients/talos/...",
		},
			below...),
		never: join(temporal, clouds, stores),
	},
	{path: "internal/people/credentials", may: append([]string{"internal/secrets/store", "internal/clients/talos/..."}, below...), never: temporal},
	{path: "internal/secrets/...", may: below, never: join(temporal, talos)},
	{
		path: "internal/process/codec", may: []string{"internal/base/fault", "internal/process/owner", "internal/secrets"},
		never: join(kubernetes, talos, clouds, stores),
	},
	{path: "internal/process/owner", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/process/connect", may: []string{"internal/base/fault"}, never: join(kubernetes, talos, clouds, stores)},
	{
		path:  "internal/process/installation",
		may:   []string{"internal/base/build", "internal/process/connect", "internal/base/fault", "internal/secrets/store"},
		never: join(kubernetes, talos),
	},
	{
		path: "internal/process/local", may: []string{"internal/model/catalog", "internal/base/download", "internal/base/fault", "internal/process/owner"},
		never: join(kubernetes, talos, clouds, stores),
	},
	{path: "internal/base/settings", never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "internal/process/telemetry", may: []string{"internal/base/fault", "internal/secrets"}, never: join(kubernetes, talos, clouds, stores)},
	{path: "internal/externalgrpc/...", never: join(temporal, talos, clouds, stores)},

	{path: "activities/wire", may: below, never: join(temporal, kubernetes, talos, clouds, stores)},
	{path: "activities/attempt", may: []string{"activities/wire", "internal/base/fault"}, never: join(kubernetes, talos, clouds, stores)},
	// The activities of systems use each other only as listed here, and so do features.
	{path: "activities/cloudact", may: join(shared, []string{"activities/kubeact"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/etcdact", may: join(shared, []string{"activities/cloudact"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/talosact", may: join(shared, []string{"activities/etcdact"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/versionact", may: join(shared, []string{"activities/cloudact"}), never: join(kubernetes, talos, clouds, stores)},
	{path: "activities", may: shared, never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/kubeact", may: shared, never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/manifestact", may: shared, never: join(kubernetes, talos, clouds, stores)},
	{path: "activities/temporalact", may: shared, never: join(kubernetes, talos, clouds, stores)},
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
		path: "internal/service/ops/...",
		may: []string{
			"internal/model/gitops", "internal/service/ops/...",
			"workflows/api", "internal/cloud", "internal/model/cluster/...", "internal/process/codec", "internal/process/connect", "internal/base/fault",
			"internal/process/installation",
			"internal/model/catalog", "internal/model/plan/...", "internal/model/preview", "internal/secrets/store",
		},
		never: []string{
			"github.com/spf13/", "golang.org/x/term", "github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/cloudscale-ch/", "github.com/gophercloud/",
		},
	},
	{
		path: "internal/service/inspect", may: append([]string{"internal/secrets/store", "internal/clients/kube", "internal/clients/talos/..."}, below...),
		never: temporal,
	},
	{
		path: "internal/service/remote",
		may: []string{
			"internal/people/access", "internal/people/audit", "internal/base/build", "internal/model/cluster/...", "internal/people/credentials",
			"internal/base/fault", "internal/service/ops/...",
		},
	},
	{
		path: "internal/service/server/...",
		may: []string{
			"internal/model/gitops",
			"workflows/api", "internal/people/access", "internal/people/audit", "internal/base/build", "internal/model/cluster/...", "internal/process/connect",
			"internal/people/credentials", "internal/base/fault", "internal/model/preview",
			"internal/service/ops/...", "internal/model/plan/...", "internal/service/remote", "internal/secrets", "internal/secrets/store",
			"internal/service/server/...", "internal/people/signin",
		},
		never: []string{"github.com/spf13/cobra", "github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/cloudscale-ch/", "github.com/gophercloud/"},
	},
	{
		path: "starter/...",
		may: []string{
			"internal/model/gitops", "starter/...",
			"docs/reference", "workflows/api", "internal/base/build", "internal/model/catalog", "internal/clients/chart", "internal/specs/check",
			"internal/cloud", "internal/model/cluster/...",
			"internal/process/codec", "internal/clients/helm", "internal/process/local", "internal/service/ops/...",
			"internal/people/access", "internal/people/audit", "internal/people/credentials", "internal/service/remote", "internal/service/server",
			"internal/people/signin", "internal/service/inspect",
			"internal/specs/compare", "internal/process/connect", "internal/base/fault", "internal/specs/importer", "internal/model/preview",
			"internal/process/installation", "internal/model/plan/...", "internal/model/preset", "internal/secrets/...", "internal/specs/specfile",
			"internal/clients/talos/...", "internal/process/telemetry", "internal/process/owner",
		},
		// The store may speak S3 and KMS, so only the services of machines are named.
		never: []string{
			"github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing",
			"github.com/cloudscale-ch/", "github.com/gophercloud/",
		},
	},
	{
		path: "grpcprovider/standalone",
		may: []string{
			"activities/wire", "workflows/api", "internal/model/catalog", "internal/model/cluster/...", "internal/process/connect", "internal/base/fault",
			"internal/secrets/...",
		},
		// Its files name clouds and clusters; it reaches none of them.
		never: append([]string{"github.com/cloudscale-ch/", "github.com/gophercloud/"}, join(kubernetes, talos)...),
	},
	{
		path: "grpcprovider/snapshot",
		may: []string{
			"grpcprovider/provider", "workflows/api", "internal/cloud", "internal/model/cluster/...", "internal/base/fault", "internal/model/plan/...",
		},
		never: join(kubernetes, talos, clouds, stores),
	},
	{path: "grpcprovider/provider", may: []string{"workflows/api"}, never: join(kubernetes, talos, clouds, stores)},
	{
		path: "grpcprovider/server",
		may: []string{
			"grpcprovider/provider", "workflows/api", "internal/model/catalog", "internal/model/cluster/...", "internal/externalgrpc", "internal/base/fault",
		},
		never: join(talos, clouds, stores),
	},
	{path: "grpcprovider/mtls", may: []string{"internal/base/fault"}, never: join(temporal, kubernetes, talos, clouds, stores)},
	{
		path: "grpcprovider",
		may: []string{
			"grpcprovider/...", "workflows/api", "internal/base/build", "internal/cloud/...", "internal/model/cluster/...", "internal/process/codec",
			"internal/process/connect", "internal/process/owner",
			"internal/externalgrpc/...",
			"internal/base/fault", "internal/process/installation", "internal/secrets/...", "internal/base/settings", "internal/process/telemetry",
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

// allows reports whether the row may import a package of the module. All may import internal/base/remedy and internal/base/phrase.
func (l layer) allows(path string) bool {
	for _, m := range append([]string{"internal/base/phrase", "internal/base/remedy"}, l.may...) {
		if matches(m, path) {
			return true
		}
	}
	return false
}

// matches reports whether path is pattern or, for a pattern that ends in
// "/...", lies below it.
func matches(pattern, path string) bool {
	top, tree := strings.CutSuffix(pattern, "/...")
	return path == top || tree && strings.HasPrefix(path, top+"/")
}

// join concatenates lists of prefixes.
func join(lists ...[]string) []string {
	var all []string
	for _, l := range lists {
		all = append(all, l...)
	}
	return all
}
