package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// bootstrappers is the group of clients with the bootstrap token.
const bootstrappers = "system:bootstrappers:nodes"

// bootstrap makes the objects without which no node joins a new cluster, as often
// as it takes. It is false when ctx ended first.
func (b *backend) bootstrap(ctx context.Context) bool {
	return b.persist(ctx, b.ensureBootstrapObjects)
}

// persist does something until it succeeds. It is false when ctx ended first.
func (b *backend) persist(ctx context.Context, do func(context.Context) error) bool {
	for {
		err := do(ctx)
		if err == nil {
			return true
		}
		if ctx.Err() == nil {
			b.c.log.Info("bootstrap manifests", "error", err)
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(probeEvery):
		}
	}
}

// addToken makes the Secret of a control plane's bootstrap token, unless an earlier one has. As with Talos, the Secrets of former tokens stay, and
// one that was deleted does not return.
func (b *backend) addToken(token string) {
	if slices.Contains(b.tokens, token) {
		return
	}
	b.tokens = append(b.tokens, token)
	b.background(func(ctx context.Context) error { return b.ensureToken(ctx, token) })
}

func (b *backend) ensureToken(ctx context.Context, token string) error {
	id, secret, ok := strings.Cut(token, ".")
	if !ok {
		return errors.New("the bootstrap token is not of the form id.secret")
	}
	_, err := b.clients.CoreV1().Secrets(metav1.NamespaceSystem).Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: "bootstrap-token-" + id},
		Type:       corev1.SecretTypeBootstrapToken,
		StringData: map[string]string{
			"token-id": id, "token-secret": secret,
			"usage-bootstrap-authentication": "true",
			"auth-extra-groups":              bootstrappers,
		},
	}, metav1.CreateOptions{})
	return orExists("bootstrap token", err)
}

func (b *backend) ensureBootstrapObjects(ctx context.Context) error {
	if err := b.ensureToken(ctx, b.spec.BootstrapToken); err != nil {
		return err
	}
	for _, binding := range []struct{ name, role, group string }{
		{"system-bootstrap-node-bootstrapper", "system:node-bootstrapper", bootstrappers},
		{"system-bootstrap-approve-node-client-csr", "system:certificates.k8s.io:certificatesigningrequests:nodeclient", bootstrappers},
		{"system-bootstrap-node-renewal", "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient", "system:nodes"},
	} {
		_, err := b.clients.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
			ObjectMeta: metav1.ObjectMeta{Name: binding.name},
			Subjects:   []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.GroupKind, Name: binding.group}},
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: binding.role},
		}, metav1.CreateOptions{})
		if err := orExists(binding.name, err); err != nil {
			return err
		}
	}
	return nil
}

func orExists(what string, err error) error {
	if err == nil || apierrors.IsAlreadyExists(err) {
		return nil
	}
	return fmt.Errorf("create %s: %w", what, err)
}
