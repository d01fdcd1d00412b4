//go:build systems

package apply

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// secretsAndManifests adds a Secret and a manifest to a cluster, and removes them again. An object that a person has made stays.
func secretsAndManifests(e *e2e.Edited) {
	s, spec := e.System, e.Cluster
	more := e2e.Copied(spec)
	more.Spec.Secrets = append(slices.Clone(spec.Spec.Secrets), cluster.KubeSecret{Namespace: "default", Name: "extra", Key: "token", From: "env:EXTRA_TOKEN"})
	more.Spec.Manifests = append(slices.Clone(spec.Spec.Manifests), cluster.Manifest{
		Name: "extra", Source: cluster.Source{Inline: "{apiVersion: v1, kind: ConfigMap, metadata: {name: extra, namespace: default}, data: {a: b}}"},
	})
	s.Ichor(e2e.OK, []string{"spec.manifests[extra] is new", "spec.secrets"}, "apply", "-f", s.Write(more), "--yes")
	api := s.Kube(changed).CoreV1()
	secret, err := api.Secrets("default").Get(s.T.Context(), "extra", metav1.GetOptions{})
	if err != nil || string(secret.Data["token"]) != "more" {
		s.T.Errorf("the Secret has %d keys, %v", len(secret.Data), err)
	}
	exists := func() bool {
		_, err := api.ConfigMaps("default").Get(s.T.Context(), "extra", metav1.GetOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			s.T.Fatal(err)
		}
		return err == nil
	}

	foreign, err := api.ConfigMaps("default").Create(s.T.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "foreign"}}, metav1.CreateOptions{})
	if err != nil {
		s.T.Fatal(err)
	}

	file := s.Write(spec)
	r := s.Ichor(e2e.OK, []string{"which ichor apply --prune deletes", "  ConfigMap default/extra\n", "removed from the spec stay"}, "plan", "-f", file)
	if strings.Contains(r.Stdout, "Secret default/extra") {
		s.T.Errorf("Secrets of the spec are pruned: %s", r)
	}
	s.Ichor(e2e.OK, nil, "apply", "-f", file, "--yes")
	if !exists() {
		s.T.Fatal("the object went without --prune")
	}
	s.Ichor(e2e.OK, []string{"1 object of previous manifests deleted", "deleted: ConfigMap default/extra"}, "apply", "-f", file, "--yes", "--prune")
	if exists() {
		promise.NoLeak.Errorf(s.T, "the object is still there")
	}
	if _, err := api.Secrets("default").Get(s.T.Context(), "extra", metav1.GetOptions{}); err != nil {
		s.T.Errorf("the Secret: %v", err)
	}
	if _, err := api.ConfigMaps("default").Get(s.T.Context(), foreign.Name, metav1.GetOptions{}); err != nil {
		s.T.Errorf("the object that was in no manifest: %v", err)
	}
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "apply", "-f", file, "--yes", "--prune")
}
