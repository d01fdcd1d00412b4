//go:build systems

package realcluster

import (
	"context"
	stdx509 "crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/crypto/x509"
	talos "github.com/siderolabs/talos/pkg/machinery/client"
	machineconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// TestRotate replaces all that machine configs of Talos 1.13 allow, while a client calls a Service by its name. Then it tries what the old
// talosconfig and kubeconfig could read.
func TestRotate(t *testing.T) {
	c := ready(t)
	c.spreadDNS()
	c.deployWeb()
	// With permissions the web server is restarted, and gets a new address that the nodes and CoreDNS must follow.
	add(c, c.kube.RbacV1().RoleBindings(namespace).Create, &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: "web"}, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "view"},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: "default"}},
	})
	c.startCaller()
	oldTalos := c.talosconfig("talosconfig.old")
	old := c.readAsAdministrator(oldTalos)
	before := c.calls()

	run := c.begin("rotate", name, "--yes")
	c.must(run.wait())
	c.connect()
	c.wantNodes(2, talosOld, kubernetesOld)
	c.wantPods(metav1.NamespaceSystem)
	c.wantAnswer()
	during := strings.TrimPrefix(c.calls(), before)
	failed, all := strings.Count(during, "failed\n"), strings.Count(during, "\n")
	c.logf("%d of %d requests to the Service have failed during the rotation", failed, all)
	// The one web server has no probe and ends at once, so its own restart may cost a few.
	if all == 0 || failed > 5 {
		t.Errorf("%d of %d requests have failed", failed, all)
	}

	newTalos := c.talosconfig("talosconfig")
	for _, s := range c.servers(name) {
		c.wantFile(newTalos, s, "/proc/sys/kernel/hostname", s.Name)
		if _, err := readFile(t.Context(), oldTalos, s, "/proc/sys/kernel/hostname"); err == nil {
			t.Errorf("the old talosconfig works with %s", s.Name)
		}
	}
	c.wantRefusedOrNamed(old, run.text)
}

// spreadDNS gives each node a pod of CoreDNS, as in a cluster whose worker nodes have no taint. A kubelet that restarts reports its pods as not
// ready for a moment.
func (c *cluster) spreadDNS() {
	const patch = `{"spec": {"template": {"spec": {
		"tolerations": [{"key": "` + workloadTaint + `"}, {"key": "node-role.kubernetes.io/control-plane"}],
		"topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule",
			"labelSelector": {"matchLabels": {"k8s-app": "kube-dns"}}, "matchLabelKeys": ["pod-template-hash"]}]}}}}`
	c.eventually("CoreDNS runs on both nodes", func(ctx context.Context) error {
		d, err := c.kube.AppsV1().Deployments(metav1.NamespaceSystem).Patch(ctx, "coredns", types.MergePatchType, []byte(patch), metav1.PatchOptions{})
		if s := d.Status; err == nil && (s.ObservedGeneration != d.Generation || s.UpdatedReplicas != 2 || s.Replicas != 2 || s.ReadyReplicas != 2) {
			err = fmt.Errorf("of %d pods, %d are new and %d are Ready", s.Replicas, s.UpdatedReplicas, s.ReadyReplicas)
		}
		return err
	})
}

// caller is the pod that calls the Service.
const caller = "caller"

// startCaller has a pod on the control plane fetch the page of the Service again and again, and print a line for each request.
func (c *cluster) startCaller() {
	const role = "node-role.kubernetes.io/control-plane"
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: caller},
		Spec:       shell("while true; do wget -q -T 10 -O /dev/null http://web 2>/dev/null && echo answered || echo failed; sleep 2; done"),
	}
	pod.Spec.NodeSelector, pod.Spec.Tolerations = map[string]string{role: ""}, []corev1.Toleration{{Key: role}}
	add(c, c.kube.CoreV1().Pods(namespace).Create, pod)
}

// calls returns the lines of the caller, once its last request was answered.
func (c *cluster) calls() (lines string) {
	c.eventually("the caller gets answers", func(ctx context.Context) error {
		log, err := c.kube.CoreV1().Pods(namespace).GetLogs(caller, &corev1.PodLogOptions{}).Do(ctx).Raw()
		if lines = string(log); err == nil && !strings.HasSuffix(lines, "answered\n") {
			err = errors.New("its last request has failed")
		}
		return err
	})
	return lines
}

// readable is what an administrator can keep.
type readable struct {
	// clients have credentials for the Kubernetes API, by the name of the secret that they come from.
	clients map[string]*rest.Config
	// authorities are those that extension API servers trust.
	authorities [][]byte
}

// readAsAdministrator makes credentials of the machine config of the control plane and of the objects, and checks that each works.
func (c *cluster) readAsAdministrator(talosconfig string) readable {
	machine, admin := c.machineConfig(talosconfig), c.credentials()
	kubernetesCA, aggregatorCA := machine.K8sAPIServerCAConfig().IssuingCA(), machine.K8sAggregatorCAConfig().IssuingCA()
	withToken := func(token string) *rest.Config {
		out := rest.AnonymousClientConfig(admin)
		out.BearerToken = token
		return out
	}
	signed := func(by *x509.PEMEncodedCertificateAndKey, user string) *rest.Config {
		ca, err := x509.NewCertificateAuthorityFromCertificateAndKey(by)
		c.must(err)
		pair, err := x509.NewKeyPair(ca, x509.CommonName(user), x509.NotBefore(time.Now().Add(-time.Hour)), x509.NotAfter(time.Now().Add(24*time.Hour)),
			x509.KeyUsage(stdx509.KeyUsageDigitalSignature), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}))
		c.must(err)
		out := rest.AnonymousClientConfig(admin)
		out.CertData, out.KeyData = pair.CrtPEM, pair.KeyPEM
		return out
	}
	var token *authenticationv1.TokenRequest
	c.eventually("a service account has a token", func(ctx context.Context) (err error) {
		request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: new(int64(24 * 60 * 60))}}
		token, err = c.kube.CoreV1().ServiceAccounts(namespace).CreateToken(ctx, "default", request, metav1.CreateOptions{})
		return err
	})
	out := readable{authorities: [][]byte{kubernetesCA.Crt, aggregatorCA.Crt}, clients: map[string]*rest.Config{
		"kubeconfig":          admin,
		"kubernetes-ca":       signed(kubernetesCA, "former"),
		"aggregator-ca":       signed(aggregatorCA, "front-proxy-client"),
		"bootstrap-token":     withToken(machine.Cluster().Token().ID() + "." + machine.Cluster().Token().Secret()),
		"service-account-key": withToken(token.Status.Token),
	}}
	for secret, client := range out.clients {
		if !c.accepts(secret, client) {
			c.t.Fatalf("the credential of %s does not work before the rotation", secret)
		}
	}
	return out
}

func (c *cluster) machineConfig(talosconfig string) (out machineconfig.Provider) {
	address := c.server(controlPlanes).Address
	c.eventually("the machine config is read", func(ctx context.Context) (err error) {
		client, err := talos.New(ctx, talos.WithConfigFromFile(talosconfig), talos.WithEndpoints(address))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, client.Close()) }()
		active, err := safe.StateGetByID[*config.MachineConfig](ctx, client.COSI, config.ActiveID)
		if err == nil {
			out = active.Provider()
		}
		return err
	})
	return out
}

// accepts reports whether the API authenticates a client. Only its answer counts.
func (c *cluster) accepts(secret string, client *rest.Config) (accepted bool) {
	c.eventually("the API answers to the credential of "+secret, func(ctx context.Context) error {
		err := kubernetes.NewForConfigOrDie(client).CoreV1().RESTClient().Get().AbsPath("/api").SetHeader("X-Remote-User", "former").Do(ctx).Error()
		if accepted = err == nil; apierrors.IsUnauthorized(err) {
			return nil
		}
		return err
	})
	return accepted
}

// wantRefusedOrNamed tries the old credentials. What still works, and what cannot be tried from outside the private network, must be in the result.
func (c *cluster) wantRefusedOrNamed(old readable, result string) {
	_, open, _ := strings.Cut(result, "still usable by anyone")
	trusted := c.credentials().CAData
	for secret, client := range old.clients {
		client.CAData = trusted // so that it is the server that refuses
		accepted, named := c.accepts(secret, client), strings.Contains(open, secret+" (")
		c.logf("%s: accepted %t, named %t", secret, accepted, named)
		if accepted != named || accepted != (secret == "service-account-key") {
			c.t.Errorf("the old %s is accepted: %t, and named: %t", secret, accepted, named)
		}
	}
	for _, secret := range []string{"encryption-key", "etcd-ca", "machine-token", "discovery-secret", "credentials in Secrets and config patches"} {
		if !strings.Contains(open, secret+" (") {
			c.t.Errorf("the result does not name %s: %s", secret, result)
		}
	}
	c.eventually("the authorities of extension API servers are read", func(ctx context.Context) error {
		m, err := c.kube.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "extension-apiserver-authentication", metav1.GetOptions{})
		if err != nil {
			return err
		}
		for _, authority := range old.authorities {
			if strings.Contains(fmt.Sprint(m.Data), strings.TrimSpace(string(authority))) {
				c.t.Error("extension API servers trust an old authority")
			}
		}
		return nil
	})
}
