//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const namespace = metav1.NamespaceDefault

// credentials returns new ones of an administrator.
func (c *cluster) credentials() *rest.Config {
	c.ichor("kubeconfig", name, "--write", "kubeconfig")
	return c.credentialsIn("kubeconfig")
}

func (c *cluster) credentialsIn(kubeconfig string) *rest.Config {
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(c.dir, kubeconfig))
	c.must(err)
	config.Timeout, config.WarningHandler = 2*time.Minute, rest.NoWarnings{}
	return config
}

func (c *cluster) connect() { c.kube = kubernetes.NewForConfigOrDie(c.credentials()) }

func (c *cluster) connectWith(kubeconfig string) {
	c.kube = kubernetes.NewForConfigOrDie(c.credentialsIn(kubeconfig))
}

// node returns a Node. Like all calls here, it is repeated while the API does not answer.
func (c *cluster) node(name string) (n *corev1.Node) {
	c.t.Helper()
	c.eventually("node "+name+" is read", func(ctx context.Context) (err error) {
		n, err = c.kube.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		return err
	})
	return n
}

// wantNode waits until a check holds for a Node.
func (c *cluster) wantNode(name, what string, check func(*corev1.Node) error) {
	c.t.Helper()
	c.eventually(name+" "+what, func(ctx context.Context) error {
		n, err := c.kube.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		return check(n)
	})
}

// wantNodes waits until the Nodes are the servers of the cloud, as many as wanted, and all work with these versions.
func (c *cluster) wantNodes(count int, talos, kubelet string) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("%d nodes work with Talos %s and Kubernetes %s", count, talos, kubelet), func(ctx context.Context) error {
		nodes, err := c.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		servers := c.servers(name)
		if len(nodes.Items) != count || len(servers) != count {
			return fmt.Errorf("%d nodes, %d servers", len(nodes.Items), len(servers))
		}
		for _, s := range servers {
			at := slices.IndexFunc(nodes.Items, func(n corev1.Node) bool { return n.Spec.ProviderID == "cloudscale://"+s.ID })
			if at < 0 {
				return fmt.Errorf("server %s has no node", s.Name)
			}
			err = errors.Join(err, works(&nodes.Items[at], talos, kubelet))
		}
		return err
	})
}

// works returns an error unless a Node is Ready, takes pods, and has these versions.
func works(n *corev1.Node, talos, kubelet string) error {
	switch info := n.Status.NodeInfo; {
	case info.OSImage != "Talos ("+talos+")" || info.KubeletVersion != kubelet:
		return fmt.Errorf("%s has %s and Kubernetes %s", n.Name, info.OSImage, info.KubeletVersion)
	case n.Spec.Unschedulable:
		return fmt.Errorf("%s is cordoned", n.Name)
	case !slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	}):
		return fmt.Errorf("%s is not Ready", n.Name)
	}
	return nil
}

// wantPods waits until a namespace has pods, and all that have not ended are Ready. It returns those.
func (c *cluster) wantPods(namespace string) (pods []corev1.Pod) {
	c.t.Helper()
	c.eventually("the pods in "+namespace+" are Ready", func(ctx context.Context) error {
		list, err := c.kube.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{FieldSelector: "status.phase!=Succeeded,status.phase!=Failed"})
		if err != nil {
			return err
		}
		var waiting []string
		for _, p := range list.Items {
			if !slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
				return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
			}) {
				waiting = append(waiting, p.Name)
			}
		}
		if pods = list.Items; len(waiting) > 0 || len(pods) == 0 {
			return fmt.Errorf("of %d not %v", len(pods), waiting)
		}
		return nil
	})
	return pods
}

// add creates an object. A request that was repeated may find it there.
func add[T metav1.Object](c *cluster, create func(context.Context, T, metav1.CreateOptions) (T, error), object T) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("%s %s exists", strings.TrimPrefix(fmt.Sprintf("%T", object), "*v1."), object.GetName()), func(ctx context.Context) error {
		if _, err := create(ctx, object, metav1.CreateOptions{}); !apierrors.IsAlreadyExists(err) {
			return err
		}
		return nil
	})
}

// web are the labels of the workload.
var web = map[string]string{"app": "web"}

func shell(script string) corev1.PodSpec {
	return corev1.PodSpec{
		TerminationGracePeriodSeconds: new(int64(1)),
		Containers:                    []corev1.Container{{Name: "shell", Image: "busybox:1", Command: []string{"sh", "-c", script}}},
	}
}

// deployWeb runs a web server on a worker node, behind the Service web. Its clients may run on the control plane.
func (c *cluster) deployWeb() {
	c.t.Helper()
	c.eventually("the namespace is privileged", func(ctx context.Context) error {
		const label = `{"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}}`
		_, err := c.kube.CoreV1().Namespaces().Patch(ctx, namespace, types.MergePatchType, []byte(label), metav1.PatchOptions{})
		return err
	})
	pod := shell("echo hello from $HOSTNAME >/tmp/index.html; exec httpd -f -p 8080 -h /tmp")
	pod.NodeSelector, pod.Tolerations = map[string]string{workloadLabel: "batch"}, []corev1.Toleration{{Key: workloadTaint}}
	add(c, c.kube.AppsV1().Deployments(namespace).Create, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: web},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: web}, Spec: pod},
		},
	})
	add(c, c.kube.CoreV1().Services(namespace).Create, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec:       corev1.ServiceSpec{Selector: web, Ports: []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(8080)}}},
	})
	c.wantPods(namespace)
}

// wantAnswer has a new pod on the control plane fetch the page of the Service by its name. That takes the scheduler,
// both kubelets, CoreDNS, kube-proxy and flannel's tunnel between the nodes.
func (c *cluster) wantAnswer() {
	c.t.Helper()
	const role = "node-role.kubernetes.io/control-plane"
	client := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("client-%d", time.Now().Unix())},
		Spec:       shell("until wget -q -O - http://web; do sleep 2; done"),
	}
	client.Spec.RestartPolicy = corev1.RestartPolicyOnFailure
	client.Spec.NodeSelector, client.Spec.Tolerations = map[string]string{role: ""}, []corev1.Toleration{{Key: role}}
	add(c, c.kube.CoreV1().Pods(namespace).Create, client)
	c.eventually("the Service answers by its name", func(ctx context.Context) error {
		page, err := c.kube.CoreV1().Pods(namespace).GetLogs(client.Name, &corev1.PodLogOptions{TailLines: new(int64(1))}).Do(ctx).Raw()
		if err == nil && !strings.HasPrefix(string(page), "hello from web-") {
			err = fmt.Errorf("the client prints %q", page)
		}
		return err
	})
}
