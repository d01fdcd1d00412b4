package machineconfig

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/secrets"
)

const kinePassword = "canary-of-the-database"

func testKine(host string) Kine {
	url := "postgres://kine:" + kinePassword + "@" + host + ":5432/kine?sslmode=verify-full"
	return Kine{
		ClusterUID: "u1", Image: "registry.example.com/ichor-kine:" + host,
		Database: secrets.Database{URL: secrets.NewValue([]byte(url)), CA: "-----BEGIN CERTIFICATE-----\n" + host + "\n-----END CERTIFICATE-----\n"},
	}
}

func succeeds[T any](t *testing.T) func(T, error) T {
	return func(value T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// usingKine gives a request the datastore kine, and its stored base.
func usingKine(t *testing.T, req RenderRequest) RenderRequest {
	t.Helper()
	must := succeeds[secrets.Value](t)
	req.Spec.Datastore, req.Spec.Kine = cluster.DatastoreKine, cluster.Kine{URL: "env:URL", Image: "ichor-kine:v1"}
	req.Base = must(WithKine(must(RenderBase(req)), testKine("a")))
	return req
}

func wantKine(t *testing.T, config secrets.Value, want Kine) {
	t.Helper()
	if diff := cmp.Diff(want, succeeds[Kine](t)(KineOf(config))); diff != "" {
		t.Errorf("kine (-want +got):\n%s", diff)
	}
	cfg := load(t, config.Reveal())
	if diff := cmp.Diff([]string{kineEgress}, cfg.K8sAPIServerConfig().ExtraArgs()[egressFlag]); diff != "" {
		t.Errorf("the flag (-want +got):\n%s", diff)
	}
	if files, _ := cfg.Machine().Files(); len(files) != 1 || files[0].Path() != kineKeys {
		t.Errorf("%d files, want only %s", len(files), kineKeys)
	}
	if bytes.Contains(config.Reveal(), []byte(kinePassword)) {
		t.Error("the config has the password in clear")
	}
}

func TestKineIsInEveryConfigOfAControlPlane(t *testing.T) {
	own := []cluster.Patch{{Field: "patch", Body: []byte("machine: {pods: [{apiVersion: v1, kind: Pod, metadata: {name: own}, spec: {hostPID: true}}]}")}}
	for _, v := range versions {
		cloud := usingKine(t, testRequest(t, v, cluster.RoleControlPlane))
		held, patched, first := cloud, cloud, cloud
		held.Held, patched.Patches, first.First = true, own, v.contract == FirstContract
		pool := usingKine(t, poolRequest(t, v, cluster.RoleControlPlane, ""))
		for name, req := range map[string]RenderRequest{"cloud": cloud, "pool": pool, "held": held, "patched": patched, "first document": first} {
			t.Run(v.contract+" "+name, func(t *testing.T) {
				must := succeeds[secrets.Value](t)
				running := mustRender(t, req).UserData
				wantKine(t, running, testKine("a"))
				changed := must(WithKine(running, testKine("b")))
				wantKine(t, changed, testKine("b"))
				req.Base = must(WithKine(req.Base, testKine("b")))
				if !bytes.Equal(changed.Reveal(), mustRender(t, req).UserData.Reveal()) {
					t.Error("a changed config is not the one from the changed base")
				}
				if !bytes.Equal(must(WithKine(changed, testKine("a"))).Reveal(), running.Reveal()) {
					t.Error("the former settings do not give the former config")
				}
			})
		}
	}
}

func TestKineIsNowhereElse(t *testing.T) {
	worker := testRequest(t, versions[0], cluster.RoleWorker)
	withEtcd := mustRender(t, worker)
	worker.Spec.Datastore = cluster.DatastoreKine
	if mustRender(t, worker).SHA256 != withEtcd.SHA256 {
		t.Error("the config of a worker depends on the datastore")
	}
	plane := mustRender(t, testRequest(t, versions[0], cluster.RoleControlPlane)).UserData
	if _, err := KineOf(plane); !fault.Is(err, fault.NotFound) {
		t.Errorf("KineOf a config with etcd: %v", err)
	}
	if _, err := WithKine(plane, testKine("a")); !fault.Is(err, fault.Internal) {
		t.Errorf("WithKine of a config with etcd: %v", err)
	}
}

// KineOutlasts moves a base config with kine to another version, and then changes it. It is for the test that imports package rekey.
func KineOutlasts(t *testing.T, change func(t *testing.T, req RenderRequest, base secrets.Value) secrets.Value) {
	for _, v := range versions {
		t.Run(v.contract, func(t *testing.T) {
			must := succeeds[secrets.Value](t)
			req := usingKine(t, testRequest(t, v, cluster.RoleControlPlane))
			if !bytes.Equal(req.Base.Reveal(), usingKine(t, req).Base.Reveal()) {
				t.Error("a second rendering has other bytes")
			}
			before := load(t, req.Base.Reveal())
			req.Pinned.KubernetesVersion = "v1.35.2"
			base := change(t, req, must(Rebase(req)))
			wantKine(t, base, testKine("a"))
			if what := changesKine(before, load(t, base.Reveal())); what != "" {
				t.Error(what)
			}
		})
	}
}

func TestTextsHideTheKeyOfKine(t *testing.T) {
	for _, v := range versions {
		config := mustRender(t, usingKine(t, testRequest(t, v, cluster.RoleControlPlane))).UserData
		files, _ := load(t, config.Reveal()).Machine().Files()
		_, key, _ := strings.Cut(files[0].Content(), "PRIVATE KEY-----\n")
		key, _, _ = strings.Cut(key, "\n")
		whole, shown, err := Texts(config)
		if err != nil || !bytes.Contains(whole.Reveal(), []byte(key)) || bytes.Contains(shown, []byte(key)) || !bytes.Contains(shown, []byte(kinePod)) {
			t.Errorf("%s: only the whole text may have the key, and the shown one needs the pod: %v", v.contract, err)
		}
	}
}

func TestPatchesCannotChangeKine(t *testing.T) {
	const pod = "{apiVersion: v1, kind: Pod, metadata: {name: %s, namespace: kube-system}}"
	file := func(path string) string { return "machine: {files: [{op: create, content: a, path: " + path + "}]}" }
	document := func(kind, body string) string { return "apiVersion: v1alpha1\nkind: " + kind + "\n" + body }
	older := func(body string) string { return "cluster: {apiServer: {" + body + "}}" }
	newer := func(body string) string { return document("KubeAPIServerConfig", body) }
	mount := func(at string) string { return older("extraVolumes: [{hostPath: /var/a, mountPath: " + at + "}]") }
	for i, own := range []map[string]string{
		{
			mount(kineShared + "/"): "mount of", mount(kineEgress): "mount of", mount("/var/a"): "",
			"cluster: {apiServer: {$patch: delete}}": egressFlag,
		},
		{
			document("KubeStaticPodConfig", "name: mine\npod: "+fmt.Sprintf(pod, kinePod)):                  "static pod",
			document("KubeStaticPodConfig", "name: kube-system-ichor-kine\npod: "+fmt.Sprintf(pod, "mine")): "static pod",
			document("KubeStaticPodConfig", "name: mine\npod: "+fmt.Sprintf(pod, "mine")):                   "",
			newer("$patch: delete"): egressFlag,
		},
	} {
		v, apiServer := versions[i], []func(string) string{older, newer}[i]
		req := usingKine(t, testRequest(t, v, cluster.RoleControlPlane))
		for _, patches := range []map[string]string{own, {
			apiServer("extraArgs: {egress-selector-config-file: /a}"):               egressFlag,
			apiServer("extraArgs: {egress_selector_config_file: ['']}"):             egressFlag,
			apiServer("extraArgs: {egress-selector-config-file: {$patch: delete}}"): egressFlag,
			apiServer("extraArgs: {etcd-servers-overrides: '/events#https://a'}"):   "etcd-servers-overrides",
			apiServer("extraArgs: {etcd-prefix: /a}"):                               "etcd-prefix",
			apiServer("extraArgs: {v: '2'}"):                                        "",

			"machine: {pods: [" + fmt.Sprintf(pod, kinePod) + "]}":         "static pod",
			"machine: {pods: {$patch: delete}}":                            "static pod",
			"machine: {files: [{path: " + kineKeys + ", $patch: delete}]}": "a file of",
			"cluster: {etcd: {$patch: delete}}":                            "CA of etcd",

			file("/var/lib//ichor-kine/keys.pem"): "a file of", file(kineEgress): "a file of", file("/var/lib/mine"): "",
		}} {
			for patch, refused := range patches {
				t.Run(v.contract+" "+patch, func(t *testing.T) { wantPatchOfKine(t, req, patch, refused) })
			}
		}
	}
}

// wantPatchOfKine requires that the check of a spec and the rendering both name a part of the datastore, or both accept the patch.
func wantPatchOfKine(t *testing.T, req RenderRequest, patch, refused string) {
	const field = "spec.controlPlane.patches[0]"
	req.Patches = []cluster.Patch{{Field: field, Body: []byte(patch)}}
	review := succeeds[validate.Review](t)(ValidatePatches("demo", req.Spec, []PatchSet{{Role: req.Role, Patches: req.Patches}}))
	_, err := Render(req)
	if refused == "" {
		if err != nil || len(review.Problems)+len(review.ProblemsIfNew) > 0 {
			t.Errorf("refused: %v, %+v", err, review)
		}
		return
	}
	if len(review.Problems) != 1 || review.Problems[0].Field != field || !strings.Contains(review.Problems[0].Reason, refused) {
		t.Errorf("the check does not name %q: %+v", refused, review)
	}
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), field) || !strings.Contains(err.Error(), refused) {
		t.Errorf("the rendering does not name %q: %v", refused, err)
	}
}
