package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// Kube is a client with the credentials that an operator gets.
func (s *System) Kube(name string) kubernetes.Interface {
	s.T.Helper()
	file := filepath.Join(s.Dir(), name+".kubeconfig")
	s.Ichor(OK, nil, "kubeconfig", name, "--write", file)
	config, err := clientcmd.BuildConfigFromFlags("", file)
	if err != nil {
		s.T.Fatal(err)
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return retriedReads{next} })
	c, err := kubernetes.NewForConfig(config)
	if err != nil {
		s.T.Fatal(err)
	}
	return c
}

// retriedReads repeats a read whose connection has timed out, since client-go gives a handshake only ten seconds.
type retriedReads struct{ next http.RoundTripper }

func (p retriedReads) RoundTrip(r *http.Request) (*http.Response, error) {
	for end := time.Now().Add(stack.Patience); ; {
		response, err := p.next.RoundTrip(r)
		if r.Method != http.MethodGet || !os.IsTimeout(err) || r.Context().Err() != nil || time.Now().After(end) {
			return response, err
		}
	}
}

// WantNodes compares Kubernetes with the cloud. Each machine has a Ready node with its name,
// its provider ID and the labels of the cloud's controller.
func (s *System) WantNodes(name string, count int) {
	s.T.Helper()
	nodes, err := s.Kube(name).CoreV1().Nodes().List(s.T.Context(), metav1.ListOptions{})
	if err != nil {
		s.T.Fatal(err)
	}
	machines := map[string]stack.Resource{}
	for _, m := range s.Account().Machines() {
		if strings.HasPrefix(m.Name, name+"-") {
			machines[m.Name] = m
		}
	}
	if len(nodes.Items) != count || len(machines) != count {
		promise.NoSurplus.If(max(len(nodes.Items), len(machines)) > count).Errorf(s.T,
			"%d nodes and %d machines, want %d of each", len(nodes.Items), len(machines), count)
	}
	for _, n := range nodes.Items {
		m := machines[n.Name]
		if want := s.Provider.ProviderID(m); m.ID == "" || n.Spec.ProviderID != want {
			s.T.Errorf("node %s: provider ID %q, want %q", n.Name, n.Spec.ProviderID, want)
		}
		for label, want := range map[string]string{
			corev1.LabelTopologyZone: m.Zone, corev1.LabelTopologyRegion: s.Provider.Region, corev1.LabelInstanceTypeStable: m.Detail,
		} {
			if n.Labels[label] != want {
				s.T.Errorf("node %s: label %s is %q, want %q", n.Name, label, n.Labels[label], want)
			}
		}
		if arm := slices.Contains(s.Provider.Arm, m.Tags[cluster.TagGroup]); arm != (n.Status.NodeInfo.Architecture == "arm64") {
			s.T.Errorf("node %s of group %s is %s", n.Name, m.Tags[cluster.TagGroup], n.Status.NodeInfo.Architecture)
		}
		ready := false
		for _, c := range n.Status.Conditions {
			ready = ready || c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		}
		if !ready {
			s.T.Errorf("node %s is not Ready: %+v", n.Name, n.Status.Conditions)
		}
		for _, taint := range n.Spec.Taints {
			if taint.Key == "node.cloudprovider.kubernetes.io/uninitialized" {
				s.T.Errorf("node %s is tainted %s", n.Name, taint.Key)
			}
		}
	}
}

// WantPlanes requires that nodes, record and group have exactly these control planes, and
// that all are Ready.
func (s *System) WantPlanes(name string, want []string) {
	s.T.Helper()
	list, err := s.Kube(name).CoreV1().Nodes().List(s.T.Context(), metav1.ListOptions{LabelSelector: "node-role.kubernetes.io/control-plane"})
	if err != nil {
		s.T.Fatal(err)
	}
	var nodes, recorded, members []string
	for _, n := range list.Items {
		nodes = append(nodes, n.Name)
		for _, c := range n.Status.Conditions {
			if c.Type == "Ready" && c.Status != "True" {
				s.T.Errorf("%s is not Ready: %s", n.Name, c.Message)
			}
		}
	}
	rec, _, err := s.Store().Record(s.T.Context(), name)
	if err != nil {
		s.T.Fatal(err)
	}
	for _, n := range rec.ControlPlanes {
		recorded = append(recorded, n.Name)
	}
	for _, g := range s.Groups(name) {
		for _, m := range g.Members {
			if g.Group == cluster.ControlPlaneGroup {
				members = append(members, m.Name)
			}
		}
		if g.Failure != nil {
			s.T.Errorf("group %s has failed: %s", g.Group, g.Failure.Message)
		}
	}
	for what, got := range map[string][]string{"nodes": nodes, "record": recorded, "members": members} {
		slices.Sort(got)
		if !slices.Equal(got, want) {
			s.T.Errorf("%s: %v, want %v", what, got, want)
		}
	}
}

// WantVersions compares the versions of every node in Kubernetes.
func (s *System) WantVersions(name, talos, kubernetes string) {
	s.T.Helper()
	nodes, err := s.Kube(name).CoreV1().Nodes().List(s.T.Context(), metav1.ListOptions{})
	if err != nil {
		s.T.Fatal(err)
	}
	for _, n := range nodes.Items {
		info := n.Status.NodeInfo
		if info.KubeletVersion != kubernetes || !strings.Contains(info.OSImage, talos) {
			s.T.Errorf("%s runs %s, kubelet %s; want %s, %s", n.Name, info.OSImage, info.KubeletVersion, talos, kubernetes)
		}
	}
	s.WantReleased(name)
}

// WantReleased requires that no node is cordoned, held or leased by an upgrade.
func (s *System) WantReleased(name string) {
	s.T.Helper()
	nodes, err := s.Kube(name).CoreV1().Nodes().List(s.T.Context(), metav1.ListOptions{})
	if err != nil {
		s.T.Fatal(err)
	}
	for _, n := range nodes.Items {
		if n.Spec.Unschedulable {
			s.T.Errorf("%s is cordoned", n.Name)
		}
		for key := range n.Annotations {
			if strings.Contains(key, "scale-down-disabled") || strings.Contains(key, "ichor.dev/held") {
				s.T.Errorf("%s still has %s", n.Name, key)
			}
		}
	}
	for _, g := range s.Groups(name) {
		for _, m := range g.Members {
			if m.Lease != nil {
				s.T.Errorf("%s: the group says that %s works on it", m.Name, m.Lease.Holder)
			}
		}
	}
}

// Node reads a Node object.
func (s *System) Node(name, node string) *corev1.Node {
	s.T.Helper()
	n, err := s.Kube(name).CoreV1().Nodes().Get(s.T.Context(), node, metav1.GetOptions{})
	if err != nil {
		s.T.Fatal(err)
	}
	return n
}
