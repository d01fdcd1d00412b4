package specfile

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

const shortSpec = `apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: demo}
spec:
  cloud: {provider: cloudscale, zone: lpg1}
  talos: {version: v1.13.5}
  kubernetes: {version: v1.35.3}
  network: {adminCIDRs: [192.0.2.0/24]}
  controlPlane: {replicas: 1, flavor: flex-4-2}
`

const ownDaemonSet = "{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: a}, spec: {template: {spec: {containers: " +
	"[{image: 'mirror.example.com/cloudscale-cloud-controller-manager:1'}]}}}}"

const (
	none     = "  cloudControllerManager: none\n"
	talosURL = "https://example.com/siderolabs/talos-cloud-controller-manager/main/docs/deploy/cloud-controller-manager.yml"
)

var talosDaemonSet = strings.Replace(ownDaemonSet, "cloudscale", "talos", 1)

func withManifest(name, body string) string {
	return shortSpec + "  manifests: [{name: " + name + ", inline: " + strconv.Quote(body) + "}]\n"
}

func withPatch(patch string) string {
	return strings.Replace(shortSpec, "flex-4-2", "flex-4-2, patches: [{inline: "+strconv.Quote(patch)+"}]", 1)
}

func onAWS(text string) string {
	return strings.NewReplacer("cloudscale, zone: lpg1", "aws, zone: eu-central-1a", "flex-4-2", "t3.medium").Replace(text)
}

func mustRead(t *testing.T, r Reader, text string) Loaded {
	t.Helper()
	l, err := r.Read(t.Context(), []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// readerOf knows the cluster of a spec.
func readerOf(l Loaded) Reader {
	return Reader{
		Record: func(context.Context, string) (cluster.Record, error) {
			return cluster.Record{Phase: cluster.PhaseReady, Spec: l.WithDigests().Spec}, nil
		},
		Stored: func(_ context.Context, s cluster.Source) ([]byte, error) {
			for _, body := range l.Documents {
				if cluster.Digest(body) == s.SHA256 {
					return body, nil
				}
			}
			return nil, fault.New(fault.NotFound, "read", "there is no such document")
		},
	}
}

// olderCluster knows a cluster that was created from a spec before there was a built-in controller.
func olderCluster(t *testing.T, text string) Reader {
	t.Helper()
	l := mustRead(t, Reader{}, text+"  cloudControllerManager: none\n")
	l.Cluster.Spec.CloudControllerManager = ""
	return readerOf(l)
}

func TestWhoGetsTheBuiltinController(t *testing.T) {
	app := withManifest("app", manifest)
	for name, tc := range map[string]struct {
		has  Reader
		text string
		want bool
	}{
		"a short spec":          {text: shortSpec, want: true},
		"another manifest":      {text: app, want: true},
		"a comment":             {text: withManifest("app", "# image: a/cloud-controller-manager\n"+manifest), want: true},
		"another patch":         {text: withPatch("machine: {sysctls: {a: b}}"), want: true},
		"another URL":           {text: withPatch("cluster: {extraManifests: ['https://example.com/a']}"), want: true},
		"none":                  {text: shortSpec + "  cloudControllerManager: none\n"},
		"none, and a patch":     {text: withPatch("machine: {sysctls: {a: b}}") + "  cloudControllerManager: none\n"},
		"its own by name":       {text: withManifest("cloudscale-ccm", manifest)},
		"its own by image":      {text: withManifest("base", ownDaemonSet)},
		"its own in a patch":    {text: withPatch("cluster: {inlineManifests: [{name: a, contents: " + strconv.Quote(ownDaemonSet) + "}]}")},
		"its own by URL":        {text: withPatch("cluster: {extraManifests: ['https://example.com/cloudscale-cloud-controller-manager/a']}")},
		"its own through Talos": {text: withPatch("cluster: {externalCloudProvider: {enabled: true, manifests: ['https://example.com/a']}}")},
		"another prefix":        {text: withManifest("x-ccm", manifest), want: true},
		"that of Talos":         {text: withManifest("ccm", talosDaemonSet), want: true},
		"that of Talos by URL":  {text: withPatch("cluster: {externalCloudProvider: {enabled: true, manifests: ['" + talosURL + "']}}"), want: true},
		"builtin wins":          {text: withManifest("cloudscale-ccm", manifest) + "  cloudControllerManager: builtin\n", want: true},

		"a cluster with an unknown one":  {has: olderCluster(t, app), text: app},
		"which asks for it":              {has: olderCluster(t, app), text: app + "  cloudControllerManager: builtin\n", want: true},
		"which drops all, and asks":      {has: olderCluster(t, app), text: shortSpec + "  cloudControllerManager: builtin\n", want: true},
		"a cluster that keeps nothing":   {has: olderCluster(t, withManifest("base", ownDaemonSet)), text: shortSpec, want: true},
		"a cluster that drops its own":   {has: olderCluster(t, withManifest("base", ownDaemonSet)), text: app, want: true},
		"a cluster that drops none":      {has: readerOf(mustRead(t, Reader{}, app+"  cloudControllerManager: none\n")), text: app, want: true},
		"a cluster that adds a manifest": {has: readerOf(mustRead(t, Reader{}, shortSpec)), text: app, want: true},
		"a cluster that adds its own":    {has: readerOf(mustRead(t, Reader{}, shortSpec)), text: withManifest("base", ownDaemonSet) + none},
	} {
		t.Run(name, func(t *testing.T) {
			l := mustRead(t, tc.has, tc.text)
			s := l.Cluster.Spec
			if got := slices.ContainsFunc(s.Manifests, cluster.Manifest.IsBuiltin); got != tc.want || (len(s.Secrets) == 1) != tc.want {
				t.Errorf("built in: %v, with %d Secrets; want %v", got, len(s.Secrets), tc.want)
			}
			// The worker comes to the same result, and so does a command that reads the published spec.
			published, r := l.WithDigests(), readerOf(l)
			stored := r.Stored
			r.Record, r.Stored = tc.has.Record, func(ctx context.Context, s cluster.Source) ([]byte, error) {
				if body, err := stored(ctx, s); err == nil || tc.has.Stored == nil {
					return body, err
				}
				return tc.has.Stored(ctx, s)
			}
			completed, document, err := r.Complete(t.Context(), published)
			if err != nil || document != nil || completed.Digest() != published.Digest() {
				t.Errorf("the worker changes the spec: %v\n%s", err, cmp.Diff(published, completed))
			}
			text, err := json.Marshal(published)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(published, mustRead(t, r, string(text)).WithDigests()); diff != "" {
				t.Errorf("read again (-published +read):\n%s", diff)
			}
		})
	}
}

func TestAnAddonIsAController(t *testing.T) {
	c := mustRead(t, Reader{}, shortSpec+"  cloudControllerManager: none\n").Cluster
	c.Spec.CloudControllerManager = ""
	for chart, want := range map[string]int{"cloudscale-cloud-controller-manager": 0, "cilium": 1, "talos-cloud-controller-manager": 1} {
		c.Spec.Addons = []cluster.Addon{{Name: "a", Chart: cluster.Chart{Name: chart}}}
		if got, _, err := (Reader{}).Complete(t.Context(), c); err != nil || len(got.Spec.Manifests) != want {
			t.Errorf("chart %s: %d manifests, want %d; %v", chart, len(got.Spec.Manifests), want, err)
		}
	}
}

func TestControllerChangesOnlyWithTheMinorVersion(t *testing.T) {
	const field = "spec.manifests[0]"
	was := mustRead(t, Reader{}, onAWS(shortSpec))
	was.Documents[field] = []byte(manifest) // what an earlier release had built in
	for version, want := range map[string]string{"v1.35.3": manifest, "v1.35.4": manifest, "v1.36.3": "cloud-controller-manager:v1.36."} {
		l := mustRead(t, readerOf(was), strings.Replace(onAWS(shortSpec), "v1.35.3", version, 1))
		if !bytes.Contains(l.Documents[field], []byte(want)) || len(l.Cluster.Spec.Secrets) > 0 {
			t.Errorf("%s: the manifest lacks %q, or there is a Secret", version, want)
		}
		upgraded := was.WithDigests() // as by ichor upgrade --kubernetes
		upgraded.Spec.Kubernetes.Version = version
		got, _, err := readerOf(was).Complete(t.Context(), upgraded)
		if err != nil || got.Digest() != l.WithDigests().Digest() {
			t.Errorf("%s: an upgrade and the file differ: %v\n%s", version, err, cmp.Diff(l.WithDigests(), got))
		}
	}
}

func TestDefaults(t *testing.T) {
	long := strings.NewReplacer("lpg1", "lpg1, credentials: 'file:/token'", "adminCIDRs", "cidr: 10.7.0.0/24, adminCIDRs").Replace(shortSpec)
	for name, tc := range map[string]struct {
		has  Reader
		text string
		want []string // credentials, range, and the references of Secrets
	}{
		"cloudscale":          {text: shortSpec, want: []string{"env:CLOUDSCALE_API_TOKEN", "10.200.0.0/24", "env:CLOUDSCALE_API_TOKEN"}},
		"aws":                 {text: onAWS(shortSpec), want: []string{"chain:", "10.200.0.0/16"}},
		"an existing cluster": {has: readerOf(mustRead(t, Reader{}, long)), text: shortSpec, want: []string{"file:/token", "10.7.0.0/24", "file:/token"}},
		"a separate token": {
			text: long + "  secrets: [{namespace: kube-system, name: cloudscale, key: access-token, from: 'env:B'}]\n",
			want: []string{"file:/token", "10.7.0.0/24", "env:B"},
		},
	} {
		s := mustRead(t, tc.has, tc.text).Cluster.Spec
		got := []string{s.Cloud.Credentials, s.Network.CIDR}
		for _, k := range s.Secrets {
			got = append(got, k.From)
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestShortSpecsThatAreRefused(t *testing.T) {
	credentials := func(text string) string {
		return strings.Replace(shortSpec, "lpg1", "lpg1, credentials: '"+text+"'", 1)
	}
	other := &Policy{References: []string{"env:FLEET_TOKEN"}}
	foreign := readerOf(mustRead(t, Reader{}, credentials("env:OTHER")))
	foreign.Policy = &Policy{References: []string{"env:CLOUDSCALE_API_TOKEN"}}
	for name, tc := range map[string]struct {
		r          Reader
		text, want string
	}{
		"a second controller":                 {readerOf(mustRead(t, Reader{}, shortSpec)), withManifest("ccm", manifest), "builtin to keep"},
		"the last manifest is removed":        {olderCluster(t, withManifest("app", manifest)), shortSpec, "cloudControllerManager"},
		"the name of the built-in one":        {Reader{}, withManifest(cluster.ControllerManifest, manifest) + "  cloudControllerManager: builtin\n", "rename"},
		"a default that the policy lacks":     {Reader{Policy: other}, shortSpec, "spec.cloud.credentials"},
		"credentials that the policy lacks":   {Reader{Policy: other}, credentials("env:OTHER"), "spec.cloud.credentials"},
		"recorded ones that the policy lacks": {foreign, shortSpec, "spec.cloud.credentials"},
		"empty credentials":                   {Reader{}, credentials(""), "spec.cloud.credentials"},
		"a home folder":                       {Reader{}, credentials("file:~/token"), "absolute path"},
		"a relative path":                     {Reader{}, shortSpec + "  notify: [{kind: slack, url: 'file:url'}]\n", "absolute path"},
		"another part of the store":           {Reader{}, credentials("store:token"), "store:secrets/"},
		"an empty range":                      {Reader{}, strings.Replace(shortSpec, "adminCIDRs", "cidr: '', adminCIDRs", 1), "spec.network.cidr"},
		"no administrators":                   {Reader{}, strings.Replace(shortSpec, "  network: {adminCIDRs: [192.0.2.0/24]}\n", "", 1), "adminCIDRs"},
		"another value":                       {Reader{}, shortSpec + "  cloudControllerManager: own\n", "builtin or none"},
		"none, and the built-in one":          {Reader{}, withManifest("a, builtinFor: v1.35", manifest) + "  cloudControllerManager: none\n", "remove one"},
	} {
		t.Run(name, func(t *testing.T) {
			problems, _ := verdict(t, tc.r, tc.text)
			wantReasons(t, problems, tc.want)
		})
	}
	mustRead(t, Reader{Policy: other}, credentials("env:FLEET_TOKEN"))
}

func TestNoDefaultIsGuessedWithoutTheStore(t *testing.T) {
	r := Reader{Record: func(context.Context, string) (cluster.Record, error) {
		return cluster.Record{}, fault.New(fault.Unavailable, "read", "the store is unreachable")
	}}
	long := strings.NewReplacer("lpg1", "lpg1, credentials: 'env:A'", "adminCIDRs", "cidr: 10.7.0.0/24, adminCIDRs")
	for _, text := range []string{shortSpec, long.Replace(shortSpec)} {
		var problems input.Problems
		if _, err := r.Read(t.Context(), []byte(text)); !fault.Is(err, fault.Unavailable) || errors.As(err, &problems) {
			t.Errorf("got %v, want the error of the store", err)
		}
	}
	// A spec of an earlier release is valid without the store. Only the worker needs it.
	for name, warnings := range map[string][]string{"ccm": nil, "app": {"the worker decides"}} {
		l := mustRead(t, r, long.Replace(withManifest(name, manifest)))
		wantReasons(t, l.Warnings, warnings...)
		if _, _, err := r.Complete(t.Context(), l.WithDigests()); len(l.Cluster.Spec.Manifests) != 1 || !fault.Is(err, fault.Unavailable) {
			t.Errorf("%s: %d manifests, and the worker gets %v", name, len(l.Cluster.Spec.Manifests), err)
		}
	}
}

func TestTheWorkerKeepsTheBuiltinController(t *testing.T) {
	c := mustRead(t, Reader{}, withManifest("ccm", manifest)).WithDigests()
	if _, _, err := readerOf(mustRead(t, Reader{}, shortSpec)).Complete(t.Context(), c); !fault.Is(err, fault.Invalid) {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestWarningOfASecondController(t *testing.T) {
	unknown := withManifest("base", strings.Replace(ownDaemonSet, "cloudscale-cloud-controller-manager", "nodes", 1))
	l := mustRead(t, Reader{}, unknown)
	wantReasons(t, l.Warnings, controllerField)
	wantReasons(t, mustRead(t, Reader{}, withPatch("cluster: {extraManifests: ['https://example.com/a']}")).Warnings, controllerField)
	wantReasons(t, mustRead(t, readerOf(l), unknown).Warnings)
	wantReasons(t, mustRead(t, Reader{}, unknown+"  cloudControllerManager: builtin\n").Warnings)
	wantReasons(t, mustRead(t, Reader{}, withManifest("app", manifest)).Warnings)
}

func TestEveryCloudHasAShortExample(t *testing.T) {
	for _, k := range slices.DeleteFunc(catalog.Clouds(), func(k catalog.Cloud) bool { return k.Pool }) { // a pool has neither defaults nor a controller
		if d := k.Defaults; d.Credentials == "" || d.CIDR == "" || d.Controller.Manifest == "" {
			t.Fatalf("the catalog lacks defaults for %s", k.Name)
		}
		text, err := os.ReadFile("../../../examples/" + k.Name + "/small.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if l := mustRead(t, Reader{}, string(text)); !slices.ContainsFunc(l.Cluster.Spec.Manifests, cluster.Manifest.IsBuiltin) || len(l.Warnings) > 0 {
			t.Errorf("%s: no built-in controller, or warnings: %v", k.Name, l.Warnings)
		}
	}
}
