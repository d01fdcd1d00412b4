package kinetest

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// object has a manifest, and a value in data.text.
type object struct{ path, manifest, text string }

var definition = object{path: "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/notes.example.com", manifest: `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: notes.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: notes, singular: note, kind: Note}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`}

// SecretText is the value of the Secret that Put writes.
const SecretText = "what only the API server may read"

func objectsOf(namespace string) []object {
	of := func(prefix, resource, version, kind, text string) object {
		return object{
			path: fmt.Sprintf("%s/%s/namespaces/%s/%s/note", prefix, version, namespace, resource), text: text,
			manifest: fmt.Sprintf("{apiVersion: %s, kind: %s, metadata: {name: note}, data: {text: %q}}", version, kind, text),
		}
	}
	return []object{
		{path: "/api/v1/namespaces/" + namespace, manifest: "{apiVersion: v1, kind: Namespace, metadata: {name: " + namespace + "}}"},
		of("/api", "secrets", "v1", "Secret", base64.StdEncoding.EncodeToString([]byte(SecretText))),
		of("/apis", "notes", "example.com/v1", "Note", namespace),
		of("/api", "configmaps", "v1", "ConfigMap", namespace),
	}
}

// KeysOf returns the keys of what Put writes into a namespace.
func KeysOf(namespace string) []string {
	return []string{
		"/registry/namespaces/" + namespace, "/registry/secrets/" + namespace + "/note", "/registry/example.com/notes/" + namespace + "/note",
		"/registry/configmaps/" + namespace + "/note",
	}
}

// Put creates a namespace with a Secret, a custom resource and a ConfigMap, each named note. It waits for an API server.
func (s *System) Put(namespace string) {
	s.T.Helper()
	api := s.Kube(Name).CoreV1().RESTClient()
	for _, o := range append([]object{definition}, objectsOf(namespace)...) {
		stack.Eventually(s.T, "write "+o.path, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			return api.Patch(types.ApplyPatchType).AbsPath(o.path).Param("fieldManager", "test").Body([]byte(o.manifest)).Do(ctx).Error()
		})
	}
}

// WantObjects requires all that Put has written into a namespace. It waits for an API server, but not for an object.
func (s *System) WantObjects(namespace string) {
	s.T.Helper()
	s.wantObjects(namespace, true)
}

// WantNoObjects is the opposite of WantObjects.
func (s *System) WantNoObjects(namespace string) {
	s.T.Helper()
	s.wantObjects(namespace, false)
}

func (s *System) wantObjects(namespace string, want bool) {
	s.T.Helper()
	api := s.Kube(Name).CoreV1().RESTClient()
	for _, o := range objectsOf(namespace) {
		var got struct{ Data struct{ Text string } }
		found := false
		stack.Eventually(s.T, "read "+o.path, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			body, err := api.Get().AbsPath(o.path).DoRaw(ctx)
			if found = err == nil; found {
				return json.Unmarshal(body, &got)
			}
			if apierrors.IsNotFound(err) {
				return nil
			}
			return err
		})
		if found != want || found && got.Data.Text != o.text {
			s.T.Errorf("%s: found %t with %q, want %t with %q", o.path, found, got.Data.Text, want, o.text)
		}
	}
}
