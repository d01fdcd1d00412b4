package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// pollInterval is the pause between two reads of consoles and APIs.
const pollInterval = 100 * time.Millisecond

// observer records the progress of machines and of the cluster without asking the product.
type observer struct {
	*system
	shape shape
	observed
}

func newObserver(on cloudModel, s *system, sh shape) *observer {
	return &observer{system: s, shape: sh, observed: observed{on: on, machineAPI: map[string]time.Time{}, ready: map[string]time.Time{}}}
}

// watch returns when every machine has booted and every node is ready, in whatever order that happens.
func (w *observer) watch(ctx context.Context) error {
	consoles := make(chan error, 1)
	go func() { consoles <- w.watchConsoles(ctx) }()
	return errors.Join(w.watchCluster(ctx), <-consoles)
}

// readPast reads what devcloud has recorded: its timeline, the names of machines, and the voters of etcd.
func (w *observer) readPast(ctx context.Context) error {
	a, err := w.Account(ctx)
	if err != nil {
		return err
	}
	w.names = map[string]string{}
	for _, m := range a.Machines() {
		w.names[m.ID] = m.Name
	}
	etcd, err := quorum.Fetch(ctx, w.CloudURL)
	if err != nil {
		return err
	}
	for _, c := range etcd.Clusters {
		w.voters = voters(c.Events)
	}
	return w.Cloud(ctx, http.MethodGet, "/_devcloud/timeline", nil, &w.timeline)
}

// voters is when etcd had one voter, two, and so on.
func voters(events []quorum.Event) (out []time.Time) {
	for _, e := range events {
		for len(out) < e.Voters {
			out = append(out, e.At)
		}
	}
	return out
}

// isControlPlane tells by the name that the product gives.
func isControlPlane(machine string) bool {
	return strings.Contains(machine, "-"+cluster.ControlPlaneGroup+"-")
}

// consoleRunning is what devcloud's machines print on their consoles when their machine API runs.
const consoleRunning = "[talos] booting as"

// watchConsoles reads the consoles of all machines until their machine APIs run.
func (w *observer) watchConsoles(ctx context.Context) error {
	return until(ctx, pollInterval, "the machines boot", func(ctx context.Context) (bool, error) {
		running, err := w.running(ctx)
		if err != nil {
			return false, err
		}
		for _, m := range running {
			if !w.machineAPI[m.ID].IsZero() {
				continue
			}
			lines, err := w.Console(ctx, m)
			if err != nil {
				return false, err
			}
			if slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, consoleRunning) }) {
				w.machineAPI[m.ID] = time.Now()
			}
		}
		return len(w.machineAPI) == w.shape.nodes(), nil
	})
}

// machineRuns is the state of a machine that is turned on, in both clouds.
const machineRuns = "running"

// running returns the machines that are turned on.
func (s *system) running(ctx context.Context) ([]stack.Resource, error) {
	if s.OpenStack != nil {
		return s.runningServers(ctx)
	}
	a, err := s.Account(ctx)
	return slices.DeleteFunc(a.Machines(), func(m stack.Resource) bool { return m.Address == "" || m.State != machineRuns }), err
}

// watchCluster asks the API at control planes and at the endpoint until both answer. It watches the objects of
// the cluster from the first answer on.
func (w *observer) watchCluster(ctx context.Context) error {
	config, err := w.kubeconfig(ctx)
	if err != nil {
		return err
	}
	endpoint := make(chan error, 1)
	go func() {
		_, err := w.firstAnswer(ctx, &w.kubernetes, func(context.Context) ([]*rest.Config, error) { return []*rest.Config{config}, nil })
		endpoint <- err
	}()
	node, err := w.firstAnswer(ctx, &w.local, func(ctx context.Context) ([]*rest.Config, error) { return w.controlPlanes(ctx, config) })
	if err != nil {
		return errors.Join(err, <-endpoint)
	}
	api, err := kubernetes.NewForConfig(node)
	if err != nil {
		return errors.Join(err, <-endpoint)
	}
	manifest := make(chan error, 1)
	go func() {
		manifest <- until(ctx, pollInterval, "the cloud controller is applied", func(ctx context.Context) (bool, error) { return w.watchController(ctx, api) })
	}()
	err = until(ctx, pollInterval, "all nodes are ready", func(ctx context.Context) (bool, error) { return w.watchNodes(ctx, api) })
	return errors.Join(err, <-manifest, <-endpoint)
}

// credentialsInterval is longer than pollInterval because each attempt starts a program. The credentials exist long
// before the API answers.
const credentialsInterval = time.Second

// kubeconfig asks the product for credentials until its record has them.
func (s *system) kubeconfig(ctx context.Context) (*rest.Config, error) {
	file := filepath.Join(s.dir, "kubeconfig")
	err := until(ctx, credentialsInterval, "the cluster has credentials", func(ctx context.Context) (bool, error) {
		r, err := s.Ichor(ctx, "kubeconfig", clusterName, "--write", file)
		return err == nil && r.Code == 0, err
	})
	if err != nil {
		return nil, err
	}
	return clientcmd.BuildConfigFromFlags("", file)
}

// controlPlanes are the API servers themselves, without the load balancer.
func (w *observer) controlPlanes(ctx context.Context, config *rest.Config) ([]*rest.Config, error) {
	if w.OpenStack != nil {
		own, err := w.devcloudConfig(ctx)
		return []*rest.Config{own}, err
	}
	endpoint, err := url.Parse(config.Host)
	if err != nil {
		return nil, err
	}
	a, err := w.Account(ctx)
	var out []*rest.Config
	for _, m := range a.Machines() {
		if m.Address == "" || !isControlPlane(m.Name) {
			continue
		}
		at := rest.CopyConfig(config)
		at.Host, at.ServerName = "https://"+net.JoinHostPort(m.Address, endpoint.Port()), endpoint.Hostname()
		out = append(out, at)
	}
	return out, err
}

// answerTimeout bounds one question to an API server.
const answerTimeout = 2 * time.Second

// firstAnswer records when an API server first answers at one of some addresses, and returns that one.
func (w *observer) firstAnswer(ctx context.Context, at *time.Time, addresses func(context.Context) ([]*rest.Config, error)) (found *rest.Config, err error) {
	err = until(ctx, pollInterval, "the Kubernetes API answers", func(ctx context.Context) (bool, error) {
		all, err := addresses(ctx)
		if err != nil {
			return false, err
		}
		for _, config := range all {
			probe := rest.CopyConfig(config)
			probe.Timeout = answerTimeout
			api, err := kubernetes.NewForConfig(probe)
			if err != nil {
				return false, err
			}
			if api.Discovery().RESTClient().Get().AbsPath("/readyz").Do(ctx).Error() == nil {
				*at, found = time.Now(), config
				return true, nil
			}
		}
		return false, nil
	})
	return found, err
}

// watchController records when the workload of the cloud's controller is applied. It returns false when the watch
// ends before.
func (w *observer) watchController(ctx context.Context, api kubernetes.Interface) (done bool, err error) {
	events, err := api.AppsV1().DaemonSets(metav1.NamespaceSystem).Watch(ctx, metav1.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("watch daemon sets: %w", err)
	}
	defer events.Stop()
	for e := range events.ResultChan() {
		if d, ok := e.Object.(*appsv1.DaemonSet); ok && strings.HasSuffix(d.Name, "cloud-controller-manager") {
			w.controller = time.Now()
			return true, nil
		}
	}
	return false, nil
}

// watchNodes records ready nodes until there are all, or the watch ends.
func (w *observer) watchNodes(ctx context.Context, api kubernetes.Interface) (done bool, err error) {
	// A watch without a version begins with the nodes that exist.
	events, err := api.CoreV1().Nodes().Watch(ctx, metav1.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("watch nodes: %w", err)
	}
	defer events.Stop()
	for e := range events.ResultChan() {
		n, ok := e.Object.(*corev1.Node)
		if !ok || e.Type == watch.Deleted || !isReady(n) {
			continue
		}
		if w.ready[n.Name].IsZero() {
			w.ready[n.Name] = time.Now()
		}
		if len(w.ready) == w.shape.nodes() {
			return true, nil
		}
	}
	return false, nil
}

// isReady is the state that the product waits for, too: Ready, with a provider ID, and initialised by the cloud's controller.
func isReady(n *corev1.Node) bool {
	return n.Spec.ProviderID != "" &&
		!slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == "node.cloudprovider.kubernetes.io/uninitialized" }) &&
		slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		})
}
