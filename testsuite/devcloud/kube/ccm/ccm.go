// Package ccm simulates the cloud controller managers of cloudscale.ch (1.3) and OpenStack: the container is
// simulated like every other, and this package makes its changes to nodes, according to its
// manifest and the cloud's API. Like a real one it does nothing before a manifest has been
// applied, its secret exists and a pod of it runs.
package ccm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	appslisters "k8s.io/client-go/listers/apps/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/klog/v2"
)

// Name and OpenStackName are how the workloads are called and labelled in their vendors' manifests.
const (
	Name          = "cloudscale-cloud-controller-manager"
	OpenStackName = "openstack-cloud-controller-manager"
)

// A cloud is what differs between the controllers. It serves one round.
type cloud interface {
	// describe returns the server of a node.
	describe(ctx context.Context, node *corev1.Node) (instance, error)
	// stopped reports whether the server of a node that is not ready is off. The error is errNoServer if it is gone.
	stopped(ctx context.Context, node *corev1.Node) (bool, error)
	close()
}

// instance is what a Node gets from its server.
type instance struct {
	providerID, flavor, zone, region string
	addresses                        []corev1.NodeAddress
}

var errNoServer = errors.New("the cloud has no such server")

// reconcileInterval is how often new nodes are looked for; the real one is told at once.
const reconcileInterval = 500 * time.Millisecond

// Options are the settings of the controller.
type Options struct {
	// URL is the cloud's API if the manifest sets no CLOUDSCALE_API_URL. There
	// is no other default: devcloud must never reach the real cloud.
	URL string
	// Identity makes a client that acts as a service account of kube-system, so
	// that what the manifest forgot to allow is refused.
	Identity func(ctx context.Context, serviceAccount string) (kubernetes.Interface, func(), error)
	// MonitorEvery is how often nodes that are not ready are looked up in the
	// cloud (node-monitor-period).
	MonitorEvery time.Duration
	Log          *slog.Logger
}

// controller is the state of one run.
type controller struct {
	opts Options
	// api reads what a kubelet would hand to the container; acts is the
	// container's own.
	api         kubernetes.Interface
	client      identity
	nodes       corelisters.NodeLister
	daemons     appslisters.DaemonSetLister
	deployments appslisters.DeploymentLister
	// logged is the last line said about a subject, so that each is said once.
	logged    map[string]string
	monitored time.Time
	// retries are the nodes that could not be initialised.
	retries map[types.UID]retry
	// login outlasts a round, so that its token is used again.
	login *openStack
}

// retry spaces the attempts at a node like the work queue of the real
// controller, so that a node that cannot be initialised does not flood the
// cloud's API.
type retry struct {
	at   time.Time
	wait time.Duration
}

// longestRetry is short, since devcloud makes minutes of seconds.
const longestRetry = 3 * time.Second

func (r retry) next() retry {
	r.wait = min(max(2*r.wait, reconcileInterval), longestRetry)
	r.at = time.Now().Add(r.wait)
	return r
}

// Run controls the cluster's nodes until ctx ends.
func Run(ctx context.Context, api kubernetes.Interface, opts Options) {
	all := informers.NewSharedInformerFactory(api, 0)
	system := informers.NewSharedInformerFactoryWithOptions(api, 0, informers.WithNamespace(metav1.NamespaceSystem))
	c := &controller{
		opts: opts, api: api, logged: map[string]string{}, retries: map[types.UID]retry{},
		nodes:       all.Core().V1().Nodes().Lister(),
		daemons:     system.Apps().V1().DaemonSets().Lister(),
		deployments: system.Apps().V1().Deployments().Lister(),
	}
	// client-go logs about its watches to our log.
	ctx, cancel := context.WithCancel(klog.NewContext(ctx, logr.FromSlogHandler(opts.Log.Handler())))
	defer func() { c.client.close() }()
	defer all.Shutdown()
	defer system.Shutdown()
	defer cancel()
	all.StartWithContext(ctx)
	system.StartWithContext(ctx)
	all.WaitForCacheSync(ctx.Done())
	system.WaitForCacheSync(ctx.Done())

	tick := time.NewTicker(reconcileInterval)
	defer tick.Stop()
	for {
		c.logChange("controller", c.reconcile(ctx))
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// reconcile is one round. It returns why the controller as a whole does not work.
func (c *controller) reconcile(ctx context.Context) error {
	name, template, err := c.workload()
	if err != nil || template == nil {
		// The next run gets its own client.
		c.client.close()
		return err
	}
	nodes, err := c.nodes.List(labels.Everything())
	if err != nil {
		return err
	}
	var pending, sick []*corev1.Node
	monitor := time.Since(c.monitored) >= c.opts.MonitorEvery
	open := c.cloudscale
	if name == OpenStackName {
		open, monitor = c.openStack, time.Since(c.monitored) >= openStackMonitor
	}
	for _, node := range nodes {
		if isUninitialized(node) && !time.Now().Before(c.retries[node.UID].at) {
			pending = append(pending, node)
		}
		if monitor && (!isReady(node) || hasTaint(node, shutDown)) {
			sick = append(sick, node)
		}
	}
	if len(pending)+len(sick) == 0 {
		return nil
	}
	cloud, err := open(ctx, &template.Spec)
	if err != nil {
		return err
	}
	defer cloud.close()
	if err := c.authenticate(ctx, template); err != nil {
		return err
	}
	if monitor {
		c.monitored = time.Now()
		c.monitor(ctx, cloud, sick)
	}
	c.initialize(ctx, cloud, pending)
	return nil
}

// identity is a client that acts as a service account.
type identity struct {
	kubernetes.Interface
	account   string
	restarted string
	until     time.Time
	end       func()
}

// RestartedAt is the annotation with which kubectl restarts the pods of a workload.
const RestartedAt = "kubectl.kubernetes.io/restartedAt"

// TokenLifetime is how long the token of an Identity has to last.
const TokenLifetime = time.Hour

func (i *identity) close() {
	if i.end != nil {
		i.end()
	}
	*i = identity{}
}

// authenticate makes the controller act as the service account of its pods. Restarted pods
// read anew which authority they trust.
func (c *controller) authenticate(ctx context.Context, template *corev1.PodTemplateSpec) error {
	account, restarted := cmp.Or(template.Spec.ServiceAccountName, "default"), template.Annotations[RestartedAt]
	if c.client.Interface != nil && c.client.account == account && c.client.restarted == restarted && time.Now().Before(c.client.until) {
		return nil
	}
	c.client.close()
	api, end, err := c.opts.Identity(ctx, account)
	if err != nil {
		return fmt.Errorf("service account %q: %w", account, err)
	}
	c.client = identity{Interface: api, account: account, restarted: restarted, until: time.Now().Add(TokenLifetime / 2), end: end}
	return nil
}

// workload finds the manifest and the name of its controller; nil if there is none, an error if none of its
// pods runs.
func (c *controller) workload() (string, *corev1.PodTemplateSpec, error) {
	daemons, err := c.daemons.List(labels.Everything())
	if err != nil {
		return "", nil, err
	}
	deployments, err := c.deployments.List(labels.Everything())
	if err != nil {
		return "", nil, err
	}
	for _, name := range []string{Name, OpenStackName} {
		if at := slices.IndexFunc(daemons, func(d *appsv1.DaemonSet) bool { return isCalled(d, name) }); at >= 0 {
			if daemons[at].Status.NumberReady == 0 {
				return "", nil, errors.New("no pod of the daemon set runs")
			}
			return name, &daemons[at].Spec.Template, nil
		}
		if at := slices.IndexFunc(deployments, func(d *appsv1.Deployment) bool { return isCalled(d, name) }); at >= 0 {
			if deployments[at].Status.ReadyReplicas == 0 {
				return "", nil, errors.New("no pod of the deployment runs")
			}
			return name, &deployments[at].Spec.Template, nil
		}
	}
	return "", nil, nil
}

func isCalled(object metav1.Object, name string) bool {
	have := object.GetLabels()
	return slices.Contains([]string{object.GetName(), have["k8s-app"], have["app"], have["app.kubernetes.io/name"]}, name)
}

// variable resolves a variable of a container as the kubelet would. Errors name
// the secret, never its content.
func (c *controller) variable(ctx context.Context, container corev1.Container, name string) (value string, ok bool, err error) {
	for _, variable := range container.Env {
		if variable.Name != name {
			continue
		}
		if variable.ValueFrom == nil {
			return variable.Value, true, nil
		}
		if ref := variable.ValueFrom.SecretKeyRef; ref != nil {
			value, err := c.secret(ctx, ref.Name, ref.Key)
			return value, err == nil, err
		}
		return "", false, fmt.Errorf("its variable %s comes from a source that is not supported", name)
	}
	for _, source := range container.EnvFrom {
		if source.SecretRef == nil || !strings.HasPrefix(name, source.Prefix) {
			continue
		}
		if value, err := c.secret(ctx, source.SecretRef.Name, strings.TrimPrefix(name, source.Prefix)); err == nil {
			return value, true, nil
		}
	}
	return "", false, nil
}

func (c *controller) secret(ctx context.Context, name, key string) (string, error) {
	secret, err := c.api.CoreV1().Secrets(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	value, ok := secret.Data[key]
	if !ok {
		return "", fmt.Errorf("secret %q has no key %q", name, key)
	}
	return strings.TrimSpace(string(value)), nil
}

// logChange logs what hinders the controller at a subject, once per change.
func (c *controller) logChange(subject string, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	text := ""
	if err != nil {
		text = err.Error()
	}
	if c.logged[subject] == text {
		return
	}
	c.logged[subject] = text
	if err != nil {
		c.opts.Log.Warn("cloud controller", "subject", subject, "error", err)
		return
	}
	c.opts.Log.Info("cloud controller", "subject", subject, "error", nil)
}
