package layers

// module is the module path of the product.
const module = "github.com/ichor-project/ichor"

// layer is one row of the import table.
type layer struct {
	// path has packages or files below the module, with spaces between them. A trailing "/..." takes the packages
	// below as well; the first row that matches decides.
	path string
	// may lists the packages of this module that the row may import, in the notation of path. All may import the words.
	may []string
	// only lists the import path prefixes outside this module that it may import. Without it, all are allowed.
	only []string
	// not lists prefixes that it may not import itself, apart from those of except.
	not, except []string
	// never lists prefixes that it may not reach, not even through others.
	never []string
}

// Outside systems, as import path prefixes.
var (
	temporal   = []string{"go.temporal.io/"}
	kubernetes = []string{"k8s.io/"}
	talos      = []string{"github.com/siderolabs/"}
	clouds     = []string{"github.com/aws/aws-sdk-go-v2", "github.com/cloudscale-ch/", "github.com/gophercloud/"}
	stores     = []string{"gocloud.dev"}
	clients    = join(kubernetes, talos, clouds, stores)
	systems    = join(temporal, clients)

	// A store may use S3 and KMS, so these are only the services of machines.
	machines = []string{
		"github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing",
		"github.com/cloudscale-ch/", "github.com/gophercloud/",
	}
	s3       = []string{"github.com/aws/aws-sdk-go-v2/aws", "github.com/aws/aws-sdk-go-v2/feature/s3", "github.com/aws/aws-sdk-go-v2/service/s3"}
	nodeType = []string{"k8s.io/api/", "k8s.io/apimachinery/"}
)

// standard stands for every package of the standard library.
const standard = "std"

// Other prefixes.
var (
	std    = []string{standard}
	sdk    = join(std, temporal)
	ours   = []string{module + "/"}
	phrase = []string{module + "/internal/base/phrase"}
	words  = join(phrase, []string{module + "/internal/base/remedy"})
	// testHooks are only for tests, testsuite and the contract suite of providers.
	testHooks = []string{"testing", "go.temporal.io/sdk/testsuite", "github.com/johannesboyne/gofakes3"}
)

// outdated are the packages that no file may import, with their successors.
var outdated = map[string]string{
	"io/ioutil": "io and os", "math/rand": "math/rand/v2", "github.com/pkg/errors": "errors and fmt",
	"gopkg.in/yaml.v2": "go.yaml.in/yaml", "gopkg.in/yaml.v3": "go.yaml.in/yaml",
}

// belowChecks are the packages below those that read and validate specs.
var belowChecks = []string{"internal/model/cluster", "internal/model/cluster/input"}

// model, contract and below are the packages below Talos' client, a provider, and other clients.
var (
	model    = []string{"internal/model/catalog", "internal/model/cluster/...", "internal/model/plan/...", "internal/base/fault", "internal/secrets"}
	contract = join(model, []string{"internal/cloud"})
	below    = join(contract, []string{"internal/base/download", "internal/model/gitops"})
)

// shared are the packages below the activities of a system.
var shared = join(contract, []string{
	"activities", "activities/attempt", "activities/reach", "activities/wire", "internal/model/preset", "internal/model/gitops", "internal/model/preview",
	"internal/model/health",
})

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
	"internal/model/plan/...", "internal/model/health",
}

// table has the rules for imports. The test fails for a package of the product without a row.
var table = []layer{
	{path: "internal/model/cluster/input", only: join(std, []string{"golang.org/x/text/"}), not: phrase, never: systems},
	{
		path: "internal/model/cluster", may: []string{"internal/model/cluster/input"}, only: join(std, []string{"github.com/blang/semver/v4"}), not: phrase,
		never: systems,
	},
	{path: "internal/model/cluster/live internal/model/cluster/validate", may: belowChecks, only: std, not: phrase, never: systems},
	{path: "internal/model/cluster/patchref", only: join(std, []string{"go.yaml.in/yaml/v4"}), never: systems},
	{
		path: "internal/model/cluster/decode", may: join(belowChecks, []string{"internal/model/cluster/validate"}),
		only: join(std, []string{"sigs.k8s.io/yaml", "go.yaml.in/yaml/"}), not: phrase, never: systems,
	},
	{path: "internal/base/build internal/base/download internal/base/phrase internal/base/remedy docs/reference", only: std, not: ours, never: systems},
	{path: "internal/base/fault", only: std, not: phrase, never: systems},

	{path: "internal/secrets", may: []string{"internal/model/cluster", "internal/base/fault"}, only: std, not: words, never: systems},
	{
		path: "internal/model/gitops", may: []string{"internal/model/cluster/...", "internal/model/health", "internal/model/plan/...", "internal/base/fault"},
		only: std, never: systems,
	},
	{
		path: "internal/model/plan/outdated", may: []string{"internal/model/cluster/...", "internal/model/gitops", "internal/model/plan"},
		only: std, never: systems,
	},
	{
		path: "internal/model/health", may: []string{"internal/model/cluster/...", "internal/model/plan", "internal/model/plan/upgradeplan"},
		only: std, never: systems,
	},
	{
		path: "internal/model/plan/...",
		may:  []string{"internal/model/plan/...", "internal/model/catalog", "internal/model/cluster/...", "internal/model/health", "internal/base/fault"},
		only: std, never: systems,
	},
	{path: "internal/model/preview", may: []string{"internal/model/cluster/...", "internal/model/plan/..."}, only: std, never: systems},
	{path: "internal/people/access", may: []string{"internal/model/cluster/...", "internal/base/fault"}, only: std, never: systems},
	{
		path: "internal/people/audit", may: []string{"internal/people/access", "internal/model/cluster/...", "internal/base/fault", "internal/secrets"},
		only: std, never: systems,
	},
	{
		path: "internal/people/signin",
		may:  []string{"internal/people/access", "internal/people/audit", "internal/model/cluster/...", "internal/base/fault", "internal/secrets"},
		only: join(std, []string{"github.com/coreos/go-oidc/v3/oidc", "github.com/go-jose/go-jose/v4", "golang.org/x/oauth2"}), never: systems,
	},
	{path: "internal/model/catalog internal/model/preset internal/model/program", may: []string{"internal/model/cluster/..."}, only: std, never: systems},
	{path: "internal/model/gatecel", never: systems},
	{path: "internal/cloud", may: []string{"internal/model/cluster/...", "internal/base/fault", "internal/secrets"}, only: std, never: systems},

	{
		path: "internal/cloud/registry",
		may: []string{
			"internal/model/catalog", "internal/cloud/...", "internal/model/cluster/...", "internal/base/fault", "internal/secrets", "internal/base/settings",
		},
		never: join(temporal, talos),
	},
	{path: "internal/cloud/cloudtest", may: below, never: systems},
	{path: "internal/cloud/httpcall internal/cloud/inventory", may: contract, never: systems},
	{path: "internal/cloud/openstack/credentials", may: contract, never: join(temporal, kubernetes, talos, stores)},
	{
		path:  "internal/cloud/openstack",
		may:   join(contract, []string{"internal/cloud/httpcall", "internal/cloud/inventory", "internal/cloud/openstack/credentials"}),
		never: join(temporal, kubernetes, talos),
	},
	{
		path:  "internal/cloud/aws/...",
		may:   join(contract, []string{"internal/cloud/httpcall", "internal/cloud/inventory", "internal/cloud/aws/prices", "internal/cloud/aws/query"}),
		never: join(temporal, kubernetes, talos),
	},
	{
		path: "internal/cloud/...", may: join(contract, []string{"internal/cloud/httpcall", "internal/cloud/inventory"}),
		never: join(temporal, kubernetes, talos),
	},
	// The example follows the rules of a cloud's package.
	{path: "examples/nimbus", may: join(below, []string{"internal/cloud/httpcall"}), never: systems},
	{
		path: "internal/clients/talos/...", may: join(model, []string{"internal/clients/talos/...", "internal/model/program"}), not: phrase,
		never: join(temporal, clouds),
	},
	{path: "internal/clients/kube", may: below, never: join(temporal, clouds)},
	{path: "internal/clients/kube/...", may: join(below, []string{"internal/clients/kube", "internal/model/gatecel"}), never: join(temporal, clouds)},
	{path: "internal/specs/check", may: join(below, []string{"internal/model/gatecel"}), never: join(temporal, clouds)},
	{path: "internal/clients/replica", may: []string{"internal/base/fault"}, not: join(words, clouds), except: s3, never: join(temporal, kubernetes, talos)},
	{
		path: "internal/clients/sqlite",
		may:  []string{"internal/clients/replica", "internal/model/cluster/...", "internal/base/fault", "internal/secrets"}, not: join(words, clouds),
		except: s3, never: join(temporal, kubernetes, talos),
	},
	{path: "internal/clients/etcd internal/clients/gitsource internal/clients/postgres", may: below, never: systems},
	{
		path: "internal/clients/helm", may: []string{"internal/clients/kube", "internal/model/cluster/...", "internal/base/fault", "internal/secrets"},
		never: join(temporal, clouds, stores),
	},
	// Helm's media types come with the types of Kubernetes.
	{path: "internal/clients/chart", may: below, never: join(temporal, talos, clouds, stores)},
	{
		path: "internal/specs/compare",
		may: []string{
			"internal/model/catalog", "internal/specs/check", "internal/model/cluster/...", "internal/base/fault", "internal/model/preview",
			"internal/secrets", "internal/clients/talos/...", "internal/model/plan",
		},
		never: join(temporal, clouds, stores),
	},
	{
		path: "internal/specs/specfile",
		may: []string{
			"internal/model/gitops", "internal/model/catalog", "internal/specs/check", "internal/model/cluster/...", "internal/base/download",
			"internal/base/fault", "internal/model/preset", "internal/secrets", "internal/model/plan/...", "internal/clients/talos/...",
		},
		never: join(temporal, clouds, stores),
	},
	{
		path: "internal/specs/importer",
		may: join(model, []string{
			"internal/specs/check", "internal/specs/compare", "internal/clients/kube", "internal/specs/specfile", "internal/clients/talos/...",
		}),
		never: join(temporal, clouds, stores),
	},
	{
		path: "internal/people/credentials",
		may: []string{
			"internal/secrets/store", "internal/clients/talos/...", "internal/model/cluster/...", "internal/model/plan/...", "internal/base/fault",
			"internal/secrets",
		},
		not: clouds, never: temporal,
	},
	{path: "internal/secrets/...", may: below, not: join(machines, []string{"github.com/aws/aws-sdk-go-v2/service/ebs"}), never: join(temporal, talos)},
	{path: "internal/process/codec", may: []string{"internal/base/fault", "internal/process/owner", "internal/secrets"}, never: clients},
	{path: "internal/process/owner", never: systems},
	{path: "internal/process/connect", may: []string{"internal/base/fault"}, never: clients},
	{
		path: "internal/process/installation",
		may:  []string{"internal/base/build", "internal/process/connect", "internal/base/fault", "internal/secrets/store"}, not: clouds,
		never: join(kubernetes, talos),
	},
	{
		path: "internal/process/local", may: []string{"internal/model/catalog", "internal/base/download", "internal/base/fault", "internal/process/owner"},
		only: join(std, temporal, []string{"github.com/blang/semver/v4", "golang.org/x/sys/unix"}), never: clients,
	},
	{path: "internal/base/settings", never: systems},
	{path: "internal/process/telemetry", may: []string{"internal/base/fault", "internal/secrets"}, never: clients},
	{path: "internal/externalgrpc/...", not: ours, never: join(temporal, talos, clouds, stores)},

	{path: "activities/wire", may: join(contract, []string{"internal/model/gitops"}), only: std, never: systems},
	{path: "activities/attempt", may: []string{"activities/wire", "internal/base/fault"}, only: sdk, never: clients},
	// The activities of systems use each other only as listed here, and so do features.
	{path: "activities/cloudact", may: join(shared, []string{"activities/kubeact"}), only: sdk, never: clients},
	{path: "activities/etcdact activities/versionact", may: join(shared, []string{"activities/cloudact"}), only: sdk, never: clients},
	{path: "activities/talosact", may: join(shared, []string{"activities/etcdact"}), only: sdk, never: clients},
	{path: "activities activities/kubeact activities/manifestact activities/reach activities/temporalact", may: shared, only: sdk, never: clients},
	{path: "activities/drift activities/preflight", may: join(acts, []string{"activities/addons"}), only: sdk, never: clients},
	{path: "activities/source", may: join(acts, []string{"activities/notify"}), only: sdk, never: clients},
	{path: "activities/sweep", may: join(acts, []string{"activities/backup"}), only: sdk, never: clients},
	{path: "activities/watch", may: join(acts, []string{"activities/addons", "activities/backup", "activities/notify"}), only: sdk, never: clients},
	{path: "activities/...", may: acts, only: sdk, never: clients},

	{path: "workflows/api", may: decides, only: sdk, never: join(anyActivity, kubernetes, talos, clouds, stores)},
	{path: "workflows/runbook", may: join(decides, []string{"workflows/api"}), only: sdk, never: clients},
	{path: "workflows/scaling", may: join(decides, []string{"workflows/api"}), only: std, never: join(anyActivity, clients)},
	{path: "workflows/nodegroup", may: join(decides, []string{"workflows/api", "workflows/runbook", "workflows/scaling"}), only: sdk, never: clients},
	// Its phases create a cluster, run the stages of an upgrade, and compare the cluster afterwards. While it waits, it replaces nodes.
	{
		path: "workflows/apply",
		may: join(decides, []string{
			"workflows/api", "workflows/disaster", "workflows/drift", "workflows/lifecycle", "workflows/repair", "workflows/runbook", "workflows/upgrade",
		}),
		only: sdk, never: clients,
	},
	{
		path: "workflows/lifecycle", may: join(decides, []string{"workflows/api", "workflows/datastore", "workflows/disaster", "workflows/runbook"}),
		only: sdk, never: clients,
	},
	// A repair can upgrade a node.
	{
		path: "workflows/repair",
		may:  join(decides, []string{"workflows/api", "workflows/datastore", "workflows/disaster", "workflows/runbook", "workflows/upgrade"}),
		only: sdk, never: clients,
	},
	{path: "workflows", may: join(decides, []string{"workflows/..."}), only: sdk, never: clients},
	{path: "workflows/...", may: join(decides, []string{"workflows/api", "workflows/runbook"}), only: sdk, never: clients},

	{path: "worker/adapter", may: []string{"activities/...", "internal/..."}},
	{path: "worker/controller", may: []string{"activities/...", "workflows/api", "worker/adapter", "internal/..."}},
	// Modules of their own. The first runs on control planes.
	{
		path: "cmd/ichor-kine", may: []string{"internal/clients/replica"},
		only: join(std, []string{
			"github.com/benbjohnson/litestream", "github.com/jackc/pgx/v5", "github.com/k3s-io/kine/pkg/", "github.com/sirupsen/logrus",
			"github.com/superfly/ltx", "go.etcd.io/etcd/api/v3", "google.golang.org/grpc", "modernc.org/sqlite",
		}),
		not: phrase,
	},
	{path: "deploy/image"},
	// The commands that go install builds start the package with their code.
	{path: "cmd/...", may: []string{"grpcprovider", "starter", "worker"}, only: []string{}, not: words},
	{path: "worker", may: []string{"activities/...", "workflows/...", "worker/...", "grpcprovider/server", "grpcprovider/snapshot", "internal/..."}},
	// The author of a request is its Caller, and flags and the terminal belong to starter.
	{
		path: "internal/service/ops/...",
		may: []string{
			"internal/model/gitops", "internal/service/ops/...", "workflows/api", "internal/cloud", "internal/model/cluster/...", "internal/process/codec",
			"internal/process/connect", "internal/base/fault", "internal/process/installation", "internal/model/catalog", "internal/model/plan/...",
			"internal/model/preview", "internal/secrets/store", "internal/people/access", "internal/model/health",
		},
		not: []string{"os/user"},
		never: []string{
			"github.com/spf13/", "golang.org/x/term", "github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/cloudscale-ch/", "github.com/gophercloud/",
		},
	},
	{
		path: "internal/service/inspect",
		may:  []string{"internal/secrets", "internal/secrets/store", "internal/clients/kube", "internal/clients/talos/...", "internal/model/cluster/..."},
		not:  join(words, clouds), never: temporal,
	},
	{
		path: "internal/service/remote",
		may: []string{
			"internal/people/access", "internal/people/audit", "internal/base/build", "internal/model/cluster/...", "internal/people/credentials",
			"internal/base/fault", "internal/service/ops/...",
		},
		only: std,
	},
	{
		path: "internal/service/server/...",
		may: []string{
			"internal/model/gitops", "workflows/api", "internal/people/access", "internal/people/audit", "internal/base/build", "internal/model/cluster/...",
			"internal/process/connect", "internal/people/credentials", "internal/base/fault", "internal/model/preview", "internal/service/ops/...",
			"internal/model/plan/...", "internal/service/remote", "internal/secrets", "internal/secrets/store", "internal/service/server/...",
			"internal/people/signin", "internal/model/health",
		},
		not:   []string{"github.com/spf13/"},
		never: []string{"github.com/spf13/cobra", "github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/cloudscale-ch/", "github.com/gophercloud/"},
	},
	{
		path: "starter/...",
		may: []string{
			"internal/model/gitops", "starter/...", "docs/reference", "workflows/api", "internal/base/build", "internal/model/catalog",
			"internal/clients/chart", "internal/specs/check", "internal/cloud", "internal/model/cluster/...", "internal/process/codec",
			"internal/clients/helm", "internal/process/local", "internal/service/ops/...", "internal/people/access", "internal/people/audit",
			"internal/people/credentials", "internal/service/remote", "internal/service/server", "internal/people/signin", "internal/service/inspect",
			"internal/specs/compare", "internal/process/connect", "internal/base/fault", "internal/specs/importer", "internal/model/preview",
			"internal/process/installation", "internal/model/plan/...", "internal/model/preset", "internal/secrets/...", "internal/specs/specfile",
			"internal/clients/talos/...", "internal/process/telemetry", "internal/process/owner", "internal/model/health",
		},
		not: clouds, never: machines,
	},
	// Its files name clouds and clusters; it reaches none of them.
	{
		path: "grpcprovider/standalone",
		may: []string{
			"activities/wire", "workflows/api", "internal/model/catalog", "internal/model/cluster/...", "internal/process/connect", "internal/base/fault",
			"internal/secrets/...",
		},
		not: clouds, never: join([]string{"github.com/cloudscale-ch/", "github.com/gophercloud/"}, kubernetes, talos),
	},
	{
		path: "grpcprovider/snapshot",
		may: []string{
			"grpcprovider/provider", "workflows/api", "workflows/scaling", "internal/cloud", "internal/model/cluster/...", "internal/base/fault",
			"internal/model/plan/...",
		},
		never: clients,
	},
	{path: "grpcprovider/provider", may: []string{"workflows/api"}, never: clients},
	{
		path: "grpcprovider/server",
		may: []string{
			"grpcprovider/provider", "workflows/api", "internal/model/catalog", "internal/model/cluster/...", "internal/externalgrpc", "internal/base/fault",
		},
		not: kubernetes, except: nodeType, never: join(talos, clouds, stores),
	},
	{path: "grpcprovider/mtls", may: []string{"internal/base/fault"}, never: systems},
	// Only these files wire outside systems in.
	{
		path: "grpcprovider/main.go grpcprovider/clouds.go grpcprovider/start.go",
		may: []string{
			"grpcprovider/...", "workflows/api", "internal/base/build", "internal/cloud/...", "internal/model/cluster/...", "internal/process/codec",
			"internal/process/connect", "internal/process/owner", "internal/externalgrpc/...", "internal/base/fault", "internal/process/installation",
			"internal/secrets/...", "internal/base/settings", "internal/process/telemetry",
		},
	},
	{
		path: "grpcprovider",
		may: []string{
			"grpcprovider/...", "workflows/api", "internal/cloud", "internal/model/cluster/...", "internal/process/codec", "internal/process/owner",
			"internal/externalgrpc/...", "internal/base/fault", "internal/secrets", "internal/base/settings", "internal/process/telemetry",
		},
		not: join(kubernetes, clouds), except: nodeType, never: talos,
	},
}
