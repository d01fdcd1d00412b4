//go:build systems

package kube_test

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/siderolabs/crypto/x509"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// authority is one of a cluster.
type authority = *x509.PEMEncodedCertificateAndKey

func certificates(of ...authority) []byte {
	var out [][]byte
	for _, a := range of {
		out = append(out, a.Crt)
	}
	return bytes.Join(out, []byte("\n"))
}

// TestRollingAuthority replaces the authority of a cluster with two control planes, one after the
// other. Its controllers go on, and a kubelet keeps its certificate until it does not accept the
// old authority any more.
func TestRollingAuthority(t *testing.T) {
	w := newWorld(t, "")
	old, next := w.bundle.Certs.K8s, newBundle(t).Certs.K8s
	names := []string{"cp-1", "cp-2"}
	var planes []guest.RunningControlPlane
	for _, name := range names {
		planes = append(planes, w.startPlane(name))
	}
	eventually(t, "both ready", isTrue("ready", func() bool { return planes[0].Ready() && planes[1].Ready() }))
	kubelet := w.runner.StartKubelet(w.kubeletSpec("w-1"))
	eventually(t, "joined", isTrue("ready", kubelet.Ready))
	first := kubelet.Certificate()

	// restart gives the kubelet other authorities.
	restart := func(trusts ...authority) {
		t.Helper()
		kubelet.Stop()
		kubelet = w.runner.StartKubelet(w.kubeletSpec("w-1", func(spec *guest.Kubelet) {
			spec.CACert, spec.Certificate = certificates(trusts...), kubelet.Certificate()
		}))
		eventually(t, "kubelet back", isTrue("ready", kubelet.Ready))
	}
	// roll has the control planes sign with the first authority, and accept all.
	roll := func(phase string, all ...authority) {
		t.Helper()
		w.bundle.Certs.K8s = all[0]
		for i, name := range names {
			spec := w.planeSpec(name, func(spec *guest.ControlPlane) { spec.AcceptedCAs = certificates(all...) })
			if err := planes[i].Restart(spec); err != nil {
				t.Fatal(err)
			}
			eventually(t, name+" back", isTrue("ready", planes[i].Ready))
		}
		controllersWork(t, w.admin(), phase)
	}

	roll("accept", old, next)
	restart(old, next)
	roll("use", next, old)
	if !slices.Equal(kubelet.Certificate(), first) {
		t.Error("the kubelet has another certificate, although it accepts the old one")
	}
	restart(next)
	if slices.Equal(kubelet.Certificate(), first) {
		t.Error("the kubelet keeps a certificate of an authority that it does not accept")
	}
	roll("drop", next)
	eventually(t, "the kubelet works", func(ctx context.Context) error { return node(ctx, w.admin(), "w-1", nodeReady) })

	// This client trusts the servers, so it is they who refuse it.
	w.bundle.Certs.K8s = &x509.PEMEncodedCertificateAndKey{Crt: certificates(old, next), Key: old.Key}
	if _, err := w.admin().CoreV1().Nodes().List(t.Context(), metav1.ListOptions{}); !apierrors.IsUnauthorized(err) {
		t.Errorf("a client of the old authority: %v", err)
	}
}
