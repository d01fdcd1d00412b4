//go:build systems

package kube_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/ichor-project/ichor/internal/base/fault"
	product "github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/kube/pki"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// voters has Ichor's client of a real API server.
type voters struct {
	*world
	leases     *product.ControlPlanes
	kubeconfig string
}

func TestLeases(t *testing.T) {
	v := voters{world: newWorld(t, ""), kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	shared := func(spec *guest.ControlPlane) { spec.Exclusive = false }
	a, b := v.startPlane("a", shared), v.startPlane("b", shared)
	authority, err := pki.ParseAuthority(v.bundle.Certs.K8s.Crt, v.bundle.Certs.K8s.Key)
	v.must(err)
	pair, err := authority.Issue(pki.Subject{CommonName: "admin", Organizations: []string{"system:masters"}})
	v.must(err)
	text, err := clientcmd.Write(clientcmdapi.Config{
		Clusters:  map[string]*clientcmdapi.Cluster{"c": {Server: v.url(), CertificateAuthorityData: v.bundle.Certs.K8s.Crt}},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{"c": {ClientCertificateData: pair.Cert, ClientKeyData: pair.Key}},
		Contexts:  map[string]*clientcmdapi.Context{"c": {Cluster: "c", AuthInfo: "c"}}, CurrentContext: "c",
	})
	v.must(err)
	v.must(os.WriteFile(v.kubeconfig, text, 0o600))
	c, err := product.New(secrets.NewValue(text), product.Options{})
	v.must(err)
	v.leases = c.ControlPlanes
	eventually(t, "a write is committed", v.leases.CommitWrite)

	v.simulatedLeaderStepsDown(a, b)
	v.realLeaderExits()
	v.writes()
}

func (v voters) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

// lease waits until a Lease of kube-system is as wanted.
func (v voters) lease(name, what string, is func(live.Lease) bool) (l live.Lease) {
	v.t.Helper()
	eventually(v.t, what, func(ctx context.Context) (err error) {
		if l, err = v.leases.Lease(ctx, live.LeaseName{Namespace: metav1.NamespaceSystem, Name: name}); err == nil && !is(l) {
			err = fmt.Errorf("the lease is %+v", l)
		}
		return err
	})
	return l
}

func (v voters) revoke(name, holder string) {
	v.t.Helper()
	v.must(v.leases.RevokeLease(v.t.Context(), live.LeaseName{Namespace: metav1.NamespaceSystem, Name: name}, holder))
}

func (v voters) simulatedLeaderStepsDown(a, b guest.RunningControlPlane) {
	c := guest.Campaign{Namespace: metav1.NamespaceSystem, Lease: "simulated"}
	a.Campaign("kube-scheduler", c)
	first := v.lease(c.Lease, "a leads", func(l live.Lease) bool { return l.Host() == "a" && l.Renewed.After(l.Acquired) })
	b.Campaign("kube-scheduler", c)
	v.revoke(c.Lease, first.Holder)
	v.lease(c.Lease, "b leads", func(l live.Lease) bool { return l.Host() == "b" && l.Transitions == first.Transitions+1 })
}

// manager starts a real controller manager, of whose controllers only that for the ranges of nodes runs.
func (v voters) manager(flags ...string) *proc.Process {
	p, err := proc.Start(proc.Spec{
		Path: filepath.Join(toolsDir(v.t), "kube-controller-manager"), Log: filepath.Join(v.t.TempDir(), "log"),
		Args: append([]string{
			"--kubeconfig=" + v.kubeconfig, "--secure-port=0", "--leader-elect", "--controllers=node-ipam-controller",
			"--allocate-node-cidrs", "--cluster-cidr=10.244.0.0/16", "--node-cidr-mask-size-ipv4=24",
		}, flags...),
	})
	v.must(err)
	v.t.Cleanup(func() { v.must(p.Kill()) })
	return p
}

func (v voters) realLeaderExits() {
	const name = "kube-controller-manager"
	good := v.manager()
	first := v.lease(name, "it leads", func(l live.Lease) bool { return l.Renewed.After(l.Acquired) })
	bad := v.manager("--node-cidr-mask-size=25")
	v.revoke(name, "another holder")
	v.lease(name, "it goes on leading", func(l live.Lease) bool { return l.Holder == first.Holder && l.Renewed.After(first.Renewed) })

	v.revoke(name, first.Holder)
	v.revoke(name, first.Holder)
	if !bad.Running() {
		v.t.Fatalf("the standby has ended:\n%s", bad.Tail(10))
	}
	second := v.lease(name, "the standby leads", func(l live.Lease) bool { return l.Holder != live.RevokedHolder })
	if good.Running() || second.Holder == first.Holder || second.Transitions != first.Transitions+1 {
		v.t.Fatalf("the first leader runs: %v; the lease was %+v, and is %+v", good.Running(), first, second)
	}
	eventually(v.t, "the second leader exits", isTrue("it has ended", func() bool { return !bad.Running() }))
	if log := bad.Tail(10); !strings.Contains(log, "node-cidr-mask-size") {
		v.t.Errorf("it has ended for another reason:\n%s", log)
	}
	v.lease(name, "it has not kept the lease for long", func(l live.Lease) bool { return l.Renewed.Sub(l.Acquired) < 2*l.Duration })
}

func (v voters) writes() {
	ctx, api := v.t.Context(), v.admin()
	check := live.LeaseName{Namespace: metav1.NamespaceSystem, Name: "ichor-write-check"}
	left := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: check.Name}}
	_, err := api.CoordinationV1().Leases(check.Namespace).Create(ctx, left, metav1.CreateOptions{})
	v.must(err)
	v.must(v.leases.CommitWrite(ctx))
	if _, err := v.leases.Lease(ctx, check); !fault.Is(err, fault.NotFound) {
		v.t.Errorf("the lease of an interrupted call is left: %v", err)
	}

	// The check of watches keeps one lease, however many workers run it at once, first to create it and then to renew it.
	for range 2 {
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				if err := v.leases.WatchWrite(ctx); err != nil {
					v.t.Error(err)
				}
			})
		}
		all.Wait()
	}
	_, err = v.leases.Lease(ctx, live.LeaseName{Namespace: metav1.NamespaceSystem, Name: "ichor-watch-check"})
	v.must(err)

	// A webhook that is down refuses the write, and the API server still renews its own lease.
	_, err = api.AdmissionregistrationV1().ValidatingWebhookConfigurations().Create(ctx, &admissionv1.ValidatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: "down"},
		Webhooks: []admissionv1.ValidatingWebhook{{
			Name: "down.example.com", ClientConfig: admissionv1.WebhookClientConfig{URL: new("https://" + proc.Refusing(v.t))},
			SideEffects: new(admissionv1.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
			Rules: []admissionv1.RuleWithOperations{{
				Operations: []admissionv1.OperationType{admissionv1.Create},
				Rule:       admissionv1.Rule{APIGroups: []string{"*"}, APIVersions: []string{"*"}, Resources: []string{"*"}},
			}},
		}},
	}, metav1.CreateOptions{})
	v.must(err)
	eventually(v.t, "the webhook refuses", isTrue("it refuses", func() bool { return v.leases.CommitWrite(ctx) != nil }))
	host, err := os.Hostname()
	v.must(err)
	first, err := v.leases.APIServerLease(ctx, strings.ToLower(host))
	v.must(err)
	eventually(v.t, "the API server renews its lease", isTrue("it is renewed", func() bool {
		l, err := v.leases.APIServerLease(ctx, strings.ToLower(host))
		return err == nil && !l.Renewed.Equal(first.Renewed)
	}))
}
