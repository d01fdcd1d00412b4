//go:build systems

package cloud

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.temporal.io/sdk/converter"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestCanaries puts a recognisable secret into every field that may hold one. It
// provisions, upgrades and deletes a cluster, with failures among it, and searches
// everything that Temporal and the logs store, with and without the payload codec (on AWS only without).
func TestCanaries(t *testing.T) {
	t.Parallel()
	modes := []bool{false, true}
	if e2e.Chosen.Name == "aws" {
		// The codec is the same on every cloud. What a cloud adds are its credentials and messages, and those are searched without it.
		modes = modes[:1]
	}
	for _, encrypted := range modes {
		t.Run(fmt.Sprintf("codec %v", encrypted), func(t *testing.T) {
			t.Parallel()
			canaries(t, encrypted)
		})
	}
}

func canaries(t *testing.T, encrypted bool) {
	var set canary.Set
	reference, settings := e2e.Chosen.Credentials(set.Plant)
	settings["CANARY_ENV"] = set.Plant("a secret from the environment")
	options := canary.TemporalOptions{Queries: []string{api.QueryProgress, api.QueryGroup, api.QueryUpgrade}}
	if encrypted {
		key := make([]byte, 32)
		if _, err := rand.Read(key); err != nil {
			t.Fatal(err)
		}
		text := base64.StdEncoding.EncodeToString(key)
		set.Add("the codec's key", text)
		settings["CODEC_KEY"], settings["ICHOR_CODEC_KEYS"] = text, "env:CODEC_KEY"
		options.Codecs = codecs(t, text)
	}
	s := e2e.StartWithoutWorker(t, e2e.Options{Settings: settings})
	if err := e2e.Chosen.Accept(t.Context(), s.Stack, settings); err != nil {
		t.Fatal(err)
	}
	s.StartWorker()
	spec := plant(s, &set)
	spec.Spec.Cloud.Credentials = reference
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	s.UntilBackedUp(spec.Metadata.Name) // so that its history and its files are searched
	plantBundle(s, &set, spec.Metadata.Name)
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	s.Ichor(e2e.OK, nil, "status", spec.Metadata.Name, "-o", "json")
	mint(s, &set, spec.Metadata.Name)
	// The text that people see through the codec is searched at the end.
	s.WantNoSecret(&set, canary.TemporalOptions{Queries: options.Queries}, "after the success")
	upgradeNear(s, &set, spec)
	s.Ichor(e2e.OK, nil, "delete", "--yes", spec.Metadata.Name)

	failures(s, &set)
	s.WantNoSecret(&set, options, "in the end")
	s.WantEmpty()
}

// upgradeNear upgrades the cluster to a spec with other secrets, which reboots every
// node and stores a snapshot of etcd, and has another upgrade refused for a patch.
func upgradeNear(s *e2e.System, set *canary.Set, spec cluster.Cluster) {
	s.T.Helper()
	name := spec.Metadata.Name
	patched := func(patch string) string {
		c := spec
		c.Spec.Talos.Patches = append(slices.Clone(spec.Spec.Talos.Patches), cluster.Source{Inline: patch})
		c.Spec.Talos.Extensions = []string{"siderolabs/zfs"}
		return s.Write(c)
	}
	r, err := s.Stack.Ichor(s.T.Context(), "upgrade", name, "--single-control-plane", "-f",
		patched("machine:\n  unheardOf: "+set.Plant("a wrong patch of an upgrade")))
	if err != nil || r.Code == e2e.OK {
		s.T.Errorf("an upgrade to a wrong patch was accepted: %v %s", err, r)
	}
	s.Ichor(e2e.OK, nil, "upgrade", name, "--single-control-plane", "-f", patched("machine:\n  env:\n    UPGRADED: "+set.Plant("a patch of an upgrade")+"\n"))
	snapshots, err := filepath.Glob(filepath.Join(s.Dir(), "store", "clusters", name, "instances", "*", "etcd", "*.parts", "*", "*"))
	if err != nil || len(snapshots) == 0 {
		s.T.Errorf("no snapshot of etcd was stored, so none was searched: %v", err)
	}
}

// mint adds an administrator's keys to the secrets.
func mint(s *e2e.System, set *canary.Set, name string) {
	s.T.Helper()
	kubeconfig, talosconfig := filepath.Join(s.Dir(), "kubeconfig"), filepath.Join(s.Dir(), "talosconfig")
	s.Ichor(e2e.OK, nil, "kubeconfig", name, "--write", kubeconfig)
	s.Ichor(e2e.OK, nil, "talosconfig", name, "--write", talosconfig)
	kube, err := clientcmd.LoadFromFile(kubeconfig)
	if err != nil {
		s.T.Fatal(err)
	}
	body, err := os.ReadFile(talosconfig)
	if err != nil {
		s.T.Fatal(err)
	}
	var talos struct {
		Contexts map[string]struct{ Key []byte }
	}
	if err := yaml.Unmarshal(body, &talos); err != nil {
		s.T.Fatal(err)
	}
	before := len(set.Names())
	for _, user := range kube.AuthInfos {
		set.AddPrivateKey("the kubeconfig", user.ClientKeyData)
	}
	for _, c := range talos.Contexts {
		set.AddPrivateKey("the talosconfig", c.Key)
	}
	if got := len(set.Names()) - before; got != 2 {
		s.T.Fatalf("found %d keys in the credentials, want 2", got)
	}
}

func codecs(t *testing.T, text string) []converter.PayloadCodec {
	t.Helper()
	key, err := codec.ParseKey(secrets.NewValue([]byte(text)))
	if err != nil {
		t.Fatal(err)
	}
	out, err := codec.Codecs([]codec.Key{key})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// plant returns a spec with a secret in every field that may hold one.
func plant(s *e2e.System, set *canary.Set) cluster.Cluster {
	s.T.Helper()
	c := s.Spec("canary")
	file := func(name, content string) string {
		path := filepath.Join(s.Dir(), name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			s.T.Fatal(err)
		}
		return path
	}
	patch := func(door string) string { return "machine:\n  env:\n    CANARY: " + set.Plant(door) + "\n" }
	c.Spec.Talos.Patches = []cluster.Source{
		{File: file("patch.yaml", patch("a patch file"))},
		{Inline: patch("an inline patch")},
	}
	c.Spec.ControlPlane.Patches = []cluster.Source{{Inline: patch("an inline patch of the control plane")}}
	c.Spec.NodeGroups[0].Patches = []cluster.Source{{File: file("group.yaml", patch("a patch file of a group"))}}
	secret := func(name, door string) string {
		return fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s, namespace: default}, stringData: {password: %s}}", name, set.Plant(door))
	}
	c.Spec.Manifests = append(c.Spec.Manifests,
		cluster.Manifest{Name: "by-file", Source: cluster.Source{File: file("manifest.yaml", secret("by-file", "a manifest file"))}},
		cluster.Manifest{Name: "by-url", Source: served(s.T, "/manifest?token="+set.Plant("a token in a URL"), secret("by-url", "a manifest from a URL"))},
		cluster.Manifest{Name: "inline", Source: cluster.Source{Inline: secret("inline", "an inline manifest")}})
	st := s.Store()
	if _, err := st.PutObject(s.T.Context(), "secrets/canary", secrets.NewValue([]byte(set.Plant("a secret from the store")))); err != nil {
		s.T.Fatal(err)
	}
	from := map[string]string{
		"env": "env:CANARY_ENV", "store": "store:secrets/canary",
		"file": "file:" + file("secret", set.Plant("a secret from a file")),
	}
	for _, name := range []string{"env", "file", "store"} {
		c.Spec.Secrets = append(c.Spec.Secrets, cluster.KubeSecret{Namespace: "default", Name: "canary", Key: name, From: from[name]})
	}
	return c
}

// served returns a source that is read over HTTP, with its checksum.
func served(t *testing.T, path, content string) cluster.Source {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		if _, err := io.WriteString(rw, content); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return cluster.Source{URL: server.URL + path, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(content)))}
}

// plantBundle adds the cluster's own keys to the secrets, and the rendered configs that
// hold them.
func plantBundle(s *e2e.System, set *canary.Set, name string) {
	s.T.Helper()
	st := s.Store()
	rec, _, err := st.Record(s.T.Context(), name)
	if err != nil {
		s.T.Fatal(err)
	}
	bundle, err := st.GetObject(s.T.Context(), rec.Pinned.Bundle)
	if err != nil {
		s.T.Fatal(err)
	}
	before := len(set.Names())
	set.AddDocument("the PKI bundle", bundle.Reveal())
	if got := len(set.Names()) - before; got < 8 {
		s.T.Fatalf("the bundle holds %d secrets only", got)
	}
}

// failures causes errors about documents with secrets: invalid ones, and one that the
// API server refuses.
func failures(s *e2e.System, set *canary.Set) {
	s.T.Helper()
	refused := func(what string, change func(c *cluster.Cluster)) {
		s.T.Helper()
		c := s.Spec("refused")
		change(&c)
		r, err := s.Stack.Ichor(s.T.Context(), "provision", "-f", s.Write(c))
		if err != nil || r.Code == e2e.OK {
			s.T.Errorf("%s was accepted: %v %s", what, err, r)
		}
	}
	refused("a patch that is no YAML", func(c *cluster.Cluster) {
		c.Spec.Talos.Patches = []cluster.Source{{Inline: "machine: [" + set.Plant("a broken patch")}}
	})
	refused("a patch of an unknown field", func(c *cluster.Cluster) {
		c.Spec.Talos.Patches = []cluster.Source{{Inline: "machine:\n  unheardOf: " + set.Plant("a wrong patch")}}
	})
	refused("credentials instead of a reference", func(c *cluster.Cluster) {
		c.Spec.Cloud.Credentials = set.Plant("credentials in the spec")
	})
	refused("a secret instead of a reference", func(c *cluster.Cluster) {
		c.Spec.Secrets = []cluster.KubeSecret{{Namespace: "default", Name: "refused", Key: "key", From: set.Plant("a secret in the spec")}}
	})
	refused("a manifest that the API server refuses", func(c *cluster.Cluster) {
		c.Spec.Manifests = append(c.Spec.Manifests, cluster.Manifest{Name: "bad", Source: cluster.Source{
			Inline: "{apiVersion: v1, kind: Secret, metadata: {name: bad, namespace: default}, type: kubernetes.io/dockerconfigjson, stringData: " +
				"{.dockerconfigjson: " + set.Plant("a refused manifest") + "}}",
		}})
	})
	s.Ichor(e2e.OK, nil, "delete", "--yes", "refused") // its API has served, so it was kept
	// Other tools start workflows with any input, and the error must only name the field.
	// Temporal has their input anyway, so this value is none of the canaries.
	c := s.Spec("by-tool")
	c.Spec.Manifests[0].Source = cluster.Source{Inline: "not-a-canary-but-a-body"}
	r := s.TemporalStart(cluster.LifecycleID("by-tool"), s.Write(c))
	if err := s.RunError(e2e.StartedRun(s.T, r)); err == nil || strings.Contains(err.Error(), "not-a-canary") {
		promise.Secret.If(err != nil).Errorf(s.T, "an inline body sent by temporal: %v", err)
	}
}
