// Package kube is what Ichor does in a cluster through its Kubernetes API: create secrets, apply
// and compare manifests, look at nodes, hold, drain and remove them, and find what stands in the way of
// another version. Each call asks once; package activities repeats and waits. The packages gate
// and rotation below it keep the same rules.
//
// Every call may be repeated: applying, patching and deleting the same thing
// twice ends in the same state. Therefore an answer that got lost is Unavailable
// and not Ambiguous. Errors carry a fault.Kind and repeat neither secrets nor
// the values that the API server quotes.
package kube

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
)

// FieldManager owns the fields that Ichor applies.
const FieldManager = "ichor"

// DefaultTimeout bounds one request. A request through a load balancer whose
// control planes are gone would otherwise wait for the kernel's timeout.
const DefaultTimeout = 15 * time.Second

// Options of a client.
type Options struct {
	// Timeout of one request, DefaultTimeout when zero.
	Timeout time.Duration
	// Node is the address of a control plane to connect to instead of the kubeconfig's host. Its
	// certificate must be valid for that host.
	Node string
	// Unshared gives the client a transport of its own. Otherwise client-go keeps one for each certificate.
	Unshared bool
	// Wrap, unless nil, sees each request.
	Wrap func(http.RoundTripper) http.RoundTripper
}

// Client is the connection to the API of one cluster, with a field for each job. All are safe for concurrent use.
type Client struct {
	Manifests     *Manifests
	NodeObjects   *NodeObjects
	Drainer       *Drainer
	Health        *Health
	Compatibility *Compatibility
	CloudObjects  *CloudObjects
	ControlPlanes *ControlPlanes

	// The connection itself, for the packages below this one. Transport authenticates requests whose answers are not those of Kubernetes.
	Clientset kubernetes.Interface
	Dynamic   dynamic.Interface
	Config    *rest.Config
	Transport http.RoundTripper

	discovery discovery.CachedDiscoveryInterface
}

// New makes a client from a kubeconfig that carries its credentials inline; it
// does not connect. Error: Invalid, without content.
func New(kubeconfig secrets.Value, opts Options) (*Client, error) {
	const op = "read kubeconfig"
	invalid := fault.New(fault.Invalid, op, "it is not a kubeconfig with inline credentials (its content is not repeated here)")
	if p := decode.Expansion(kubeconfig.Reveal()); p != nil {
		return nil, fault.New(fault.Invalid, op, "%s", p)
	}
	cfg, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig.Reveal())
	if err != nil || cfg.Host == "" || cfg.ExecProvider != nil || cfg.AuthProvider != nil {
		return nil, invalid
	}
	// A kubeconfig from a spec must not make this process read its own files.
	if cfg.CAFile != "" || cfg.CertFile != "" || cfg.KeyFile != "" || cfg.BearerTokenFile != "" {
		return nil, invalid
	}
	return open(cfg, opts, invalid)
}

// NewInCluster makes a client for the cluster that this process runs in, as its
// service account; renewed tokens are picked up. Error: Invalid when it does not
// run in a pod.
func NewInCluster(opts Options) (*Client, error) {
	cfg, err := rest.InClusterConfig()
	if err != nil {
		return nil, fault.New(fault.Invalid, "open the cluster of this process", "this process does not run in a Kubernetes pod: %s", err)
	}
	return open(cfg, opts, fault.New(fault.Invalid, "open the cluster of this process", "the pod's service account cannot be used"))
}

// open makes a client; invalid is what it answers when cfg cannot be used.
func open(cfg *rest.Config, opts Options, invalid error) (*Client, error) {
	cfg.UserAgent = FieldManager
	cfg.Timeout = opts.Timeout
	if cfg.Timeout <= 0 {
		cfg.Timeout = DefaultTimeout
	}
	// The server limits requests fairly by itself; a second limit here would
	// only hide how long a call really takes.
	cfg.QPS = -1
	cfg.WarningHandler = rest.NoWarnings{}
	if opts.Unshared {
		cfg.Proxy = http.ProxyFromEnvironment // client-go cannot compare functions
	}
	if opts.Node != "" {
		cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(opts.Node, port))
		}
	}
	cfg.Wrap(NoRetries)
	cfg.Wrap(opts.Wrap)
	h, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return nil, invalid
	}
	all, err := kubernetes.NewForConfigAndClient(cfg, h)
	if err != nil {
		return nil, invalid
	}
	dyn, err := dynamic.NewForConfigAndClient(cfg, h)
	if err != nil {
		return nil, invalid
	}
	disc, err := discovery.NewDiscoveryClientForConfigAndClient(cfg, h)
	if err != nil {
		return nil, invalid
	}
	cached := memory.NewMemCacheClient(disc)
	manifests := &Manifests{core: all.CoreV1(), dynamic: dyn, mapper: restmapper.NewDeferredDiscoveryRESTMapper(cached)}
	nodes := &NodeObjects{core: all.CoreV1(), apps: all.AppsV1(), dynamic: dyn}
	return &Client{
		Manifests:     manifests,
		NodeObjects:   nodes,
		Drainer:       &Drainer{all: all, nodes: nodes, now: time.Now},
		Health:        &Health{all: all, nodes: nodes, manifests: manifests},
		Compatibility: &Compatibility{all: all, rest: disc.RESTClient(), config: cfg},
		CloudObjects:  &CloudObjects{dynamic: dyn},
		ControlPlanes: &ControlPlanes{api: all.CoordinationV1()},

		Clientset: all, Dynamic: dyn, Config: cfg, Transport: h.Transport, discovery: cached,
	}, nil
}

// NoRetries keeps client-go from repeating refused requests by itself, which it does up to ten times when an
// answer has the header Retry-After. The caller decides about repetitions. How long to wait is also in the
// body of the API's answers.
func NoRetries(next http.RoundTripper) http.RoundTripper { return noRetries{next} }

type noRetries struct{ next http.RoundTripper }

// WrappedRoundTripper lets client-go close the connections.
func (o noRetries) WrappedRoundTripper() http.RoundTripper { return o.next }

func (o noRetries) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := o.next.RoundTrip(req)
	if resp != nil {
		resp.Header.Del("Retry-After")
	}
	return resp, err
}

// Ready returns nil when the API server is ready to serve. Errors: NotYet naming
// the checks that fail, Unavailable when nothing answers, Unauthorized when the
// credentials or the server's certificate are wrong.
func (c *Client) Ready(ctx context.Context) error {
	const op = "check the Kubernetes API"
	var status int
	res := c.Clientset.Discovery().RESTClient().Get().AbsPath("/readyz").Param("verbose", "").Do(ctx).StatusCode(&status)
	body, err := res.Raw()
	if err == nil {
		return nil
	}
	if failing := failedChecks(string(body)); len(failing) > 0 {
		return fault.New(fault.NotYet, op, "not ready: %s", strings.Join(failing, ", "))
	}
	if status == http.StatusInternalServerError {
		return fault.New(fault.NotYet, op, "not ready")
	}
	return APIError(op, err)
}

// failedChecks reads the lines "[-]name failed: …" of a verbose /readyz.
func failedChecks(body string) []string {
	var out []string
	for line := range strings.Lines(body) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "[-]"); ok {
			name, _, _ := strings.Cut(rest, " ")
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// TouchAPIEndpoints changes an annotation of the EndpointSlice of the Service kubernetes, so that each kube-proxy writes the
// rules of that Service again. Errors: NotFound if the API servers publish no endpoints.
func (c *Client) TouchAPIEndpoints(ctx context.Context) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"ichor.dev/touched-at":%q}}}`, time.Now().UTC().Format(time.RFC3339Nano))
	_, err := c.Clientset.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).
		Patch(ctx, "kubernetes", types.MergePatchType, patch, metav1.PatchOptions{FieldManager: FieldManager})
	return APIError("annotate EndpointSlice default/kubernetes", err)
}
