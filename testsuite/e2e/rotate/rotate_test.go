//go:build systems

package rotate

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	talosconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestRotate replaces the secrets of clusters with old and new machine configs, while clients use them. Credentials that are created meanwhile are
// never refused, and afterwards everything that the old secrets have signed is.
func TestRotate(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, talos string
		planes      int
		keys        bool // whether the configs allow to replace keys, too
	}{
		{"rotate-old", e2e.OldTalos, 3, false},
		{"rotate-new", e2e.NewTalos, 1, true},
	} {
		t.Run(tc.talos, func(t *testing.T) {
			t.Parallel()
			s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings})
			spec := s.Upgradable(tc.name, 1)
			spec.Spec.ControlPlane.Replicas, spec.Spec.Talos.Version = tc.planes, tc.talos
			s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
			if !tc.keys {
				s.Ichor(e2e.Invalid, []string{"encryption-key", "hold one key", "nothing was changed"}, "rotate", tc.name, "talos-ca", "encryption-key",
					"--yes")
			}
			before := newCredentials(s, tc.name, "before")
			if err := before.works(t.Context()); err != nil {
				t.Fatal(err)
			}
			kept := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "kept"}, StringData: map[string]string{"a": "b"}}
			if _, err := before.objects().CoreV1().Secrets(metav1.NamespaceDefault).Create(t.Context(), kept, metav1.CreateOptions{}); err != nil {
				t.Fatal(err)
			}

			rotateUnderLoad(s, tc.name)
			after := newCredentials(s, tc.name, "after")
			wantReplaced(s, tc.name, before, after, tc.keys)
			if got, err := after.objects().CoreV1().Secrets(metav1.NamespaceDefault).Get(t.Context(), kept.Name, metav1.GetOptions{}); err != nil ||
				string(got.Data["a"]) != "b" {
				t.Errorf("the Secret from before: %v", err)
			}

			if tc.keys {
				pauseForVerifiers(s, tc.name)
			}

			// A new machine joins with the new secrets.
			s.Ichor(e2e.OK, nil, "scale", tc.name+"/"+spec.Spec.NodeGroups[0].Name, "--to", "2", "--wait")
			s.WantNodes(tc.name, tc.planes+2)
			s.Ichor(e2e.OK, nil, "delete", "--yes", tc.name)
			s.WantEmpty()
		})
	}
}

// credentials are what a person and a pod have of a cluster.
type credentials struct {
	t     *testing.T
	kube  *rest.Config
	talos *talosconfig.Config
	token string
}

func newCredentials(s *e2e.System, name, when string) credentials {
	s.T.Helper()
	out := credentials{t: s.T}
	file := filepath.Join(s.Dir(), name+"-"+when)
	s.Ichor(e2e.OK, nil, "kubeconfig", name, "--write", file+".kubeconfig")
	s.Ichor(e2e.OK, nil, "talosconfig", name, "--write", file+".talosconfig")
	var err error
	if out.kube, err = clientcmd.BuildConfigFromFlags("", file+".kubeconfig"); err != nil {
		s.T.Fatal(err)
	}
	if out.talos, err = talosconfig.Open(file + ".talosconfig"); err != nil {
		s.T.Fatal(err)
	}
	if out.token, err = newToken(s.T.Context(), out.kube); err != nil {
		s.T.Fatal(err)
	}
	return out
}

// newToken creates a token of a service account that is valid for a day.
func newToken(ctx context.Context, config *rest.Config) (string, error) {
	objects, err := kubernetes.NewForConfig(config)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, stack.Patience)
	defer cancel()
	day := int64(24 * time.Hour / time.Second)
	token, err := objects.CoreV1().ServiceAccounts(metav1.NamespaceDefault).CreateToken(ctx, "default",
		&authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &day}}, metav1.CreateOptions{})
	if err != nil {
		return "", err
	}
	return token.Status.Token, nil
}

func (c credentials) objects() kubernetes.Interface {
	c.t.Helper()
	objects, err := kubernetes.NewForConfig(c.kube)
	if err != nil {
		c.t.Fatal(err)
	}
	return objects
}

// works uses the kubeconfig and the token.
func (c credentials) works(ctx context.Context) error {
	if err := listNodes(ctx, c.kube); err != nil {
		return fmt.Errorf("kubeconfig: %w", err)
	}
	return whoAmI(ctx, c.kube, c.token)
}

func listNodes(ctx context.Context, config *rest.Config) error {
	objects, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stack.Patience)
	defer cancel()
	_, err = objects.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 1})
	return err
}

// whoAmI asks as a service account. Every authenticated client may.
func whoAmI(ctx context.Context, config *rest.Config, token string) error {
	config = rest.AnonymousClientConfig(config)
	config.BearerToken = token
	objects, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stack.Patience)
	defer cancel()
	_, err = objects.AuthenticationV1().SelfSubjectReviews().Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	return err
}

// wantReplaced checks that the old credentials are refused, by their certificates and not because the client mistrusts the server.
func wantReplaced(s *e2e.System, name string, before, after credentials, keys bool) {
	s.T.Helper()
	ctx := s.T.Context()
	if err := after.works(ctx); err != nil {
		s.T.Fatalf("new credentials: %v", err)
	}
	if err := listNodes(ctx, before.kube); !isRefused(err) {
		s.T.Errorf("the old kubeconfig: %v", err)
	}
	old := rest.CopyConfig(before.kube)
	old.CAData = after.kube.CAData
	if err := listNodes(ctx, old); !apierrors.IsUnauthorized(err) {
		s.T.Errorf("the old client certificate: %v", err)
	}
	if err := whoAmI(ctx, after.kube, before.token); apierrors.IsUnauthorized(err) != keys || !keys && err != nil {
		s.T.Errorf("a token from before, with the key replaced %t: %v", keys, err)
	}
	current, former := after.talos.Contexts[after.talos.Context], before.talos.Contexts[before.talos.Context]
	for node := range s.MachinesOf(name) {
		address := s.Address(name, node)
		if err := askVersion(ctx, address, *current); err != nil {
			s.T.Errorf("%s refuses the new talosconfig: %v", node, err)
		}
		mixed := *current
		mixed.Crt, mixed.Key = former.Crt, former.Key
		if err := askVersion(ctx, address, mixed); err == nil {
			s.T.Errorf("%s accepts a client certificate of the old authority", node)
		}
	}
}

// askVersion calls the machine API of a node.
func askVersion(ctx context.Context, address string, with talosconfig.Context) (err error) {
	c, err := talosclient.New(ctx, talosclient.WithConfigContext(&with), talosclient.WithEndpoints(address))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, stack.Patience)
	defer cancel()
	_, err = c.Version(ctx)
	return err
}
