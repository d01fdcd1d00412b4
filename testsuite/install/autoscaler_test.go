//go:build systems

package install

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/autoscaler/pod"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/selfsigned"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	autoscalerLine = "  addons: [{preset: cluster-autoscaler}]\n"
	tunnelName     = "ichor-autoscaler"
)

// scaledShop is a cluster whose group is empty while no pod waits.
type scaledShop struct {
	shop
	kube kubernetes.Interface
	pods *pod.Runtime
}

// One line of the spec gives a cluster of ichor up the real autoscaler.
func TestAutoscalerOfOneLine(t *testing.T) {
	t.Parallel()
	system := stack.Test(t, stack.Options{Bin: bin, CloudOnly: true, Speed: speed, UIPort: -1, Settings: stack.Scaled(speed)})
	s := scaledShop{shop: shop{newUser(t, bin), system}, pods: &pod.Runtime{
		Program: filepath.Join(bin, "tools", "cluster-autoscaler-newwire"), Log: system.Log("autoscaler"),
		Args: []string{
			"--scan-interval=1s", "--scale-down-delay-after-add=1s", "--scale-down-unneeded-time=3s", "--node-delete-delay-after-taint=0s",
			"--unremovable-node-recheck-timeout=1s", "--initial-node-group-backoff-duration=10s",
		},
	}}
	s.env = slices.DeleteFunc(system.Env(), regexp.MustCompile(`^(HOME=|PATH=|TEMPORAL_|ICHOR_STORE=)`).MatchString)
	s.env = append(s.env, "ICHOR_NODE_INTERVAL=5s")
	s.ichor(0, "Ichor is running.", s.firstUp...)
	s.ichor(0, "", "store", "mirror", "--decline")
	s.write("shop", autoscalerLine)
	s.write("other", "")
	s.ichor(0, "", "apply", "-f", "other.yaml", "--yes", "--detach")
	s.ichor(0, "", "apply", "-f", "shop.yaml", "--yes", "--detach")
	s.startPods()
	s.ichor(0, "", "watch", "shop")
	s.ichor(0, "", "watch", "other")
	s.wantConnected()
	s.deploy()
	s.demand(1)
	s.demand(0)

	s.ageCertificate()
	s.demand(1)
	s.wantOnlyItsOwnGroups()

	s.kill(local.Supervisor, local.Worker, local.Temporal)
	s.ichor(0, "Ichor is running.", "up")
	s.demand(0)
	if b := s.births(); b.Created != 3 || b.Deleted != 2 {
		promise.NoSurplus.Errorf(t, "machines: %+v, want a control plane and two that are deleted", b)
	}
	if log := read(t, s.pods.Log); strings.Contains(log, "is forbidden") {
		t.Errorf("the autoscaler lacks a right: %s", regexp.MustCompile(`.*is forbidden.*`).FindString(log))
	}

	keys := s.secret().Data
	s.ichor(0, "", "status", "shop", "--drift")
	s.ichor(0, "", "apply", "-f", "shop.yaml", "--yes", "--reapply")
	if !maps.EqualFunc(keys, s.secret().Data, bytes.Equal) {
		t.Error("an apply has replaced the certificates")
	}
	s.pods.Break()
	stack.Until(t, "status names the cause", func() bool {
		time.Sleep(5 * time.Second) // it takes two minutes
		_, out := s.try(s.program, "status", "shop")
		return strings.Contains(out, "the autoscaler is not connected to Ichor") && strings.Contains(out, "executable file not found")
	})
	s.write("shop", "")
	s.ichor(0, "", "apply", "-f", "shop.yaml", "--yes")
	if _, err := s.kube.CoreV1().Secrets(metav1.NamespaceSystem).Get(t.Context(), tunnelName, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("the certificates stay without the preset: %v", err)
	}
}

func (s scaledShop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s scaledShop) write(name, more string) {
	s.t.Helper()
	example, err := cloud.Spec(root, name)
	s.must(err)
	spec := example.Spec
	s.must(os.WriteFile(filepath.Join(s.home, name+".yaml"), fmt.Appendf(nil, `apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: %s}
spec:
  cloud: {provider: %s, zone: %s, shareCredentials: %t}
  talos: {version: %s}
  kubernetes: {version: %s}
  network: {adminCIDRs: [127.0.0.0/8]}
  controlPlane: {replicas: 1, flavor: %s}
  nodeGroups: [{name: general, flavor: %[7]s, min: 0, max: 3}]
%s`, name, cloud.Name, cloud.Zones[0], spec.Cloud.ShareCredentials, spec.Talos.Version, spec.Kubernetes.Version, spec.ControlPlane.Flavor, more), 0o600))
}

func (s *scaledShop) startPods() {
	s.t.Helper()
	stack.Eventually(s.t, "a kubeconfig", func(context.Context) error {
		if code, out := s.try(s.program, "kubeconfig", "shop", "--write", "kubeconfig"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(s.home, "kubeconfig"))
	s.must(err)
	s.kube = kubernetes.NewForConfigOrDie(config)
	s.pods.Start(s.t, config)
}

// wantConnected requires that the creation has waited for the autoscaler.
func (s scaledShop) wantConnected() {
	s.t.Helper()
	lease, err := s.kube.CoordinationV1().Leases(metav1.NamespaceSystem).Get(s.t.Context(), tunnelName, metav1.GetOptions{})
	if s.must(err); lease.Spec.HolderIdentity == nil || lease.Annotations["ichor.dev/problem"] != "" || len(s.pods.Pods()) != 1 {
		s.t.Fatalf("the cluster is ready before its autoscaler: %v, pods %v", lease, s.pods.Pods())
	}
}

func (s scaledShop) deploy() {
	s.t.Helper()
	var d appsv1.Deployment
	s.must(yaml.Unmarshal([]byte(`{metadata: {name: load}, spec: {replicas: 0, selector: {matchLabels: {app: load}},
		template: {metadata: {labels: {app: load}}, spec: {containers: [{name: pause, image: pause, resources: {requests: {cpu: 500m}}}]}}}}`), &d))
	_, err := s.kube.AppsV1().Deployments("default").Create(s.t.Context(), &d, metav1.CreateOptions{})
	s.must(err)
}

// demand asks for one pod or none, and waits until the cloud has as many worker nodes.
func (s scaledShop) demand(n int) {
	s.t.Helper()
	loads := s.kube.AppsV1().Deployments("default")
	_, err := loads.Patch(s.t.Context(), "load", types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, n), metav1.PatchOptions{})
	s.must(err)
	stack.Until(s.t, fmt.Sprintf("%d pods on as many machines", n), func() bool {
		d, err := loads.Get(s.t.Context(), "load", metav1.GetOptions{})
		b := s.births()
		return err == nil && int(d.Status.ReadyReplicas) == n && b.Created-b.Deleted == 1+n
	})
}

func (s scaledShop) secret() *corev1.Secret {
	s.t.Helper()
	secret, err := s.kube.CoreV1().Secrets(metav1.NamespaceSystem).Get(s.t.Context(), tunnelName, metav1.GetOptions{})
	s.must(err)
	return secret
}

// ageCertificate puts one in the Secret that has 30 days left, and waits for an autoscaler that has read its successor.
func (s scaledShop) ageCertificate() {
	s.t.Helper()
	secret := s.secret()
	first := secret.Data["tls.crt"]
	old, withKey, err := selfsigned.New("127.0.0.1")
	s.must(err)
	secret.Data["tls.crt"], secret.Data["tls.key"] = old, withKey
	_, err = s.kube.CoreV1().Secrets(metav1.NamespaceSystem).Update(s.t.Context(), secret, metav1.UpdateOptions{})
	s.must(err)
	stack.Until(s.t, "a pod with a renewed certificate", func() bool {
		pods := slices.Collect(maps.Values(s.pods.Pods()))
		return len(pods) == 1 && !slices.Contains([]string{string(first), string(old)}, read(s.t, filepath.Join(pods[0].Files, "tls.crt")))
	})
}

// wantOnlyItsOwnGroups calls Ichor from the autoscaler's pod, with its certificate and with another one.
func (s scaledShop) wantOnlyItsOwnGroups() {
	s.t.Helper()
	p := slices.Collect(maps.Values(s.pods.Pods()))[0]
	file := func(name string) []byte { return []byte(read(s.t, filepath.Join(p.Files, name))) }
	server, _ := pem.Decode(file("ca.crt"))
	trusted, err := x509.ParseCertificate(server.Bytes)
	s.must(err)
	dial := func(cert, key []byte) (pb.CloudProviderClient, func() error) {
		pair, err := tls.X509KeyPair(cert, key)
		s.must(err)
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
		config.RootCAs.AddCert(trusted)
		conn, err := grpc.NewClient(p.Address, grpc.WithTransportCredentials(credentials.NewTLS(config)))
		s.must(err)
		return pb.NewCloudProviderClient(conn), conn.Close
	}
	own, closeOwn := dial(file("tls.crt"), file("tls.key"))
	groups, err := own.NodeGroups(s.t.Context(), &pb.NodeGroupsRequest{}, grpc.WaitForReady(true))
	if s.must(err); len(groups.GetNodeGroups()) != 1 || groups.GetNodeGroups()[0].GetId() != "shop/general" {
		s.t.Errorf("the autoscaler sees %v", groups)
	}
	_, err = own.NodeGroupIncreaseSize(s.t.Context(), &pb.NodeGroupIncreaseSizeRequest{Id: "other/general", Delta: 1})
	if s.must(closeOwn()); status.Code(err) != codes.NotFound {
		s.t.Errorf("scaling another cluster: %v", err)
	}
	public, withKey, err := selfsigned.New("127.0.0.1")
	s.must(err)
	stack.Until(s.t, "Ichor refuses another certificate", func() bool {
		other, closeOther := dial(public, withKey)
		_, err := other.NodeGroupIncreaseSize(s.t.Context(), &pb.NodeGroupIncreaseSizeRequest{Id: "shop/general", Delta: 1})
		if s.must(closeOther()); status.Code(err) != codes.Unavailable {
			s.t.Fatalf("a call with another certificate: %v", err)
		}
		return strings.Contains(err.Error(), "tls: unknown certificate authority")
	})
	if b, err := s.system.Births(s.t.Context(), "other-"); err != nil || b.Created != 1 {
		promise.NoSurplus.Errorf(s.t, "the other cluster has %+v, %v", b, err)
	}
}
