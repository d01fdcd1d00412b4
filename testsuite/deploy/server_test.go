//go:build systems

package deploy

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// serverObjects renders the chart, and returns the objects of the server.
func serverObjects(t *testing.T, base, values string) []*unstructured.Unstructured {
	t.Helper()
	return slices.DeleteFunc(render(t, over(t, base, values)...), func(o *unstructured.Unstructured) bool {
		return o.GetLabels()["app.kubernetes.io/component"] != "server"
	})
}

func only[T any](t *testing.T, objects []*unstructured.Unstructured, kind string) T {
	t.Helper()
	found := of(objects, kind)
	if len(found) != 1 {
		t.Fatalf("%d objects of kind %s, want one", len(found), kind)
	}
	return typed[T](t, found[0])
}

func TestServerObjects(t *testing.T) {
	t.Parallel()
	const less = "networkPolicy: {enabled: false}\n" +
		"server: {behindProxy: true, ingress: {enabled: false}, podDisruptionBudget: {enabled: false}, serviceAccount: {create: false}}"
	for _, c := range []struct{ base, values, want string }{
		{"minimal", "", ""},
		// As after helm upgrade --reuse-values of a chart without these values.
		{"minimal", "server: null", ""},
		{"server", "", "ConfigMap Deployment Ingress NetworkPolicy PodDisruptionBudget Service ServiceAccount"},
		{"server", less, "ConfigMap Deployment Service"},
	} {
		var kinds []string
		for _, o := range serverObjects(t, c.base, c.values) {
			kinds = append(kinds, o.GetKind())
		}
		slices.Sort(kinds)
		if got := strings.Join(kinds, " "); got != c.want {
			t.Errorf("%s with %q renders %q, want %q", c.base, c.values, got, c.want)
		}
	}
}

func TestServerArguments(t *testing.T) {
	t.Parallel()
	for base, want := range map[string][]string{
		"server": {
			"server", "--listen=:8080", "--url=https://ichor.example.com", "--issuer=https://dex.example.com", "--client-id=ichor",
			"--client-secret=file:/etc/ichor/oidc/client-secret", "--groups-claim=groups", "--access=/etc/ichor/access/access.yaml", "--behind-proxy",
			"--store=s3://example-clusters?region=eu-central-1", "--task-queue=ichor",
		},
		"full": {
			"server", "--listen=:8080", "--url=https://ichor.example.com:8443", "--issuer=https://login.example.com/realms/platform",
			"--client-id=123456789012345678", "--client-secret=file:/etc/ichor/oidc/client-secret", "--groups-claim=roles",
			"--email-claim=upn", "--scopes=email,roles", "--trust-email",
			"--access=/etc/ichor/access/access.yaml", "--issuer-ca=/etc/ichor/issuer-ca/ca.crt", "--tls-cert=/etc/ichor/tls/tls.crt",
			"--tls-key=/etc/ichor/tls/tls.key", "--temporal-ui=https://temporal.example.com", "--store=s3://example-clusters?region=eu-central-1",
			"--store-key=awskms://alias/ichor?region=eu-central-1", "--task-queue=ichor-production", "--codec-keys=file:/etc/ichor/secrets/codec/key",
		},
	} {
		c := only[appsv1.Deployment](t, serverObjects(t, base, ""), "Deployment").Spec.Template.Spec.Containers[0]
		if diff := cmp.Diff(want, c.Args); diff != "" || programOf(c) != "ichor" {
			t.Errorf("%s: the image %s has the arguments (-want +got):\n%s", base, c.Image, diff)
		}
		for _, arg := range c.Args {
			_, file, ok := strings.Cut(arg, "/etc/")
			if ok && !slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == path.Dir("/etc/"+file) && m.SubPath == "" }) {
				t.Errorf("%s: no folder is mounted for %s", base, arg)
			}
		}
		for _, probe := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			if plain := slices.Contains(c.Args, "--behind-proxy"); plain != (probe.HTTPGet.Scheme == corev1.URISchemeHTTP) {
				t.Errorf("%s: a probe uses %s", base, probe.HTTPGet.Scheme)
			}
		}
	}
}

// The clouds' tokens are beside the keys of the codec, in variables and in the same Secret.
func TestServerHasNoCloudCredentials(t *testing.T) {
	t.Parallel()
	pod := only[appsv1.Deployment](t, serverObjects(t, "server", `
credentials:
  env: [{name: CLOUDSCALE_API_TOKEN, secretName: cloudscale, key: token}, {name: OLD_KEY, secretName: old, key: key}]
  files: [{secretName: aws}, {secretName: mixed}]
codec: {keys: ["file:/etc/ichor/secrets/mixed/new", "file:/etc/ichor/secrets/mixed/last", "env:OLD_KEY"]}
worker: {inClusterNodes: true, env: [{name: TOKEN, valueFrom: {secretKeyRef: {name: token, key: token}}}]}
`), "Deployment").Spec.Template.Spec
	var got []string
	for _, e := range pod.Containers[0].Env {
		if e.ValueFrom != nil {
			got = append(got, e.ValueFrom.SecretKeyRef.Name+"/"+e.ValueFrom.SecretKeyRef.Key)
		}
	}
	for _, v := range pod.Volumes {
		if v.Secret == nil {
			continue
		}
		if len(v.Secret.Items) == 0 {
			got = append(got, v.Secret.SecretName+"/*")
		}
		for _, item := range v.Secret.Items {
			got = append(got, v.Secret.SecretName+"/"+item.Key)
		}
	}
	if diff := cmp.Diff([]string{"ichor-store/store-key", "old/key", "ichor-oidc/client-secret", "mixed/new", "mixed/last"}, got); diff != "" {
		t.Errorf("secrets (-want +got):\n%s", diff)
	}
	if *pod.AutomountServiceAccountToken || pod.ServiceAccountName != "ichor-server" {
		t.Errorf("the account is %s, with a token: %t", pod.ServiceAccountName, *pod.AutomountServiceAccountToken)
	}
}

func TestGrantsChangeWithoutRestart(t *testing.T) {
	t.Parallel()
	const grants = `grants: [{groups: ["no", "1", "a: b"], role: viewer, labels: {team: shop}}]`
	before, after := serverObjects(t, "server", ""), serverObjects(t, "server", "server: {"+grants+"}")
	if diff := cmp.Diff(of(before, "Deployment"), of(after, "Deployment")); diff != "" {
		t.Errorf("the Deployment changes:\n%s", diff)
	}
	var want, got any
	if err := yaml.Unmarshal([]byte(grants), &want); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal([]byte(only[corev1.ConfigMap](t, after, "ConfigMap").Data["access.yaml"]), &got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the access file (-want +got):\n%s", diff)
	}
}

// checkAccess has the real command check an access file.
func checkAccess(t *testing.T, text string) (string, error) {
	t.Helper()
	home := t.TempDir()
	file := filepath.Join(home, "access.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program(t, "ichor"), "server", "--check", "--access", file)
	cmd.Env = []string{"HOME=" + home}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// A server keeps its former grants if the new ones are invalid, so Helm must refuse those.
func TestChartAndServerAgreeOnGrants(t *testing.T) {
	t.Parallel()
	for _, file := range cases(t) {
		for _, o := range of(render(t, "--values", file), "ConfigMap") {
			if text, ok := typed[corev1.ConfigMap](t, o).Data["access.yaml"]; ok {
				if out, err := checkAccess(t, text); err != nil {
					t.Errorf("%s: %v\n%s", caseName(file), err, out)
				}
			}
		}
	}
	agree := func(values string, valid bool) {
		text := "{" + values + "}"
		rendered, problems, err := helm(t, append([]string{"template", release, chart}, over(t, "server", "server: "+text)...)...)
		if (err == nil) != valid {
			t.Errorf("%s: the chart says %v: %s", values, err, problems)
		}
		if err == nil {
			text = only[corev1.ConfigMap](t, decode(t, rendered), "ConfigMap").Data["access.yaml"]
		}
		if out, err := checkAccess(t, text); (err == nil) != valid {
			t.Errorf("%s: the server says %v: %s", text, err, out)
		}
	}
	const viewer = "groups: [a], role: viewer, "
	for grant, valid := range map[string]bool{
		"users: [Eve@example.com, 'sub:1 2'], groups: ['no', '/a b'], role: auditor":     true,
		viewer + "labels: {example.com/team: '1', empty: ''}, kubernetesGroups: [A_b.c]": true,
		viewer + "clusters: [shop-1]":                       true,
		"users: [eve], role: viewer":                        false,
		"users: ['*@example.com'], role: viewer":            false,
		"groups: ['*'], role: viewer":                       false,
		"groups: [a], role: auditor, clusters: [shop]":      false,
		"groups: [a], role: auditor, kubernetesGroups: [a]": false,
		viewer + "clusters: [shop.prod]":                    false,
		viewer + "clusters: [shop], labels: {team: shop}":   false,
		viewer + "labels: {team: 'shop*'}":                  false,
		viewer + "labels: {'a team': shop}":                 false,
		viewer + "kubernetesGroups: ['system:masters']":     false,
	} {
		agree("grants: [{"+grant+"}]", valid)
	}
	const job, keys = "name: job, audience: a, issuer: 'https://ci.invalid', ", `keys: '{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "AQAB"}]}'`
	for pipeline, valid := range map[string]bool{
		job + "claims: {project_id: '1', ref: main}":                 true,
		job + "claims: {sub: a}, " + keys:                            true,
		job + "claims: {ref: main}":                                  false,
		job + "claims: {sub: 'a*'}":                                  false,
		job + "claims: {sub: a}, keys: keys.json":                    false,
		job + "claims: {sub: a}, ca: ca.pem":                         false,
		job + "claims: {sub: a}}, {" + job + "claims: {sub: b}":      false,
		"name: job, audience: a, issuer: ci, claims: {sub: a}":       false,
		strings.Replace(job, "job", "other", 1) + "claims: {sub: a}": false,
	} {
		agree("grants: [{pipelines: [job], role: viewer}], pipelines: [{"+pipeline+"}]", valid)
	}
}

func TestIngressLeadsToTheServer(t *testing.T) {
	t.Parallel()
	for values, port := range map[string]int32{"": 80, "server: {url: 'https://Ichor.example.com:8443/', tls: {secretName: own}}": 443} {
		objects := serverObjects(t, "server", values)
		ingress, service := only[networkingv1.Ingress](t, objects, "Ingress").Spec, only[corev1.Service](t, objects, "Service")
		if rule := ingress.Rules[0]; rule.Host != "ichor.example.com" || !slices.Equal(ingress.TLS[0].Hosts, []string{rule.Host}) {
			t.Errorf("%q: the host is %s, and TLS is for %v", values, rule.Host, ingress.TLS[0].Hosts)
		}
		backend, served := ingress.Rules[0].HTTP.Paths[0].Backend.Service, service.Spec.Ports[0]
		listening := only[appsv1.Deployment](t, objects, "Deployment").Spec.Template.Spec.Containers[0].Ports[0].Name
		allowed := only[networkingv1.NetworkPolicy](t, objects, "NetworkPolicy").Spec.Ingress[0].Ports[0].Port.StrVal
		if backend.Name != service.Name || backend.Port.Name != served.Name || served.Port != port ||
			served.TargetPort.StrVal != listening || allowed != listening {
			t.Errorf("%q: the Ingress leads to %v, the Service has %v, the policy allows %s, the pod has %s", values, backend, served, allowed, listening)
		}
	}
}

func TestServerRefused(t *testing.T) {
	refuses(t, "server", map[string]refusal{
		"no URL":           {"server: {url: ''}", []string{"server.url", "https://ichor.example.com"}},
		"URL without TLS":  {"server: {url: http://ichor.example.com}", []string{"/server/url"}},
		"URL with a path":  {"server: {url: https://example.com/ichor}", []string{"/server/url"}},
		"no issuer":        {"server: {oidc: {issuer: ''}}", []string{"server.oidc.issuer"}},
		"no client":        {"server: {oidc: {clientID: ''}}", []string{"server.oidc.clientID"}},
		"no client secret": {"server: {oidc: {clientSecret: {secretName: ''}}}", []string{"server.oidc.clientSecret.secretName", "create secret generic"}},
		"secret in values": {"server: {oidc: {clientSecret: hunter2}}", []string{"/server/oidc/clientSecret"}},
		"no grant":         {"server: {grants: []}", []string{"server.grants", "role: admin"}},
		"unknown role":     {"server: {grants: [{groups: [a], role: owner}]}", []string{"/server/grants/0/role", "'admin'"}},
		"grant to nobody":  {"server: {grants: [{role: admin}]}", []string{"/server/grants/0", "'groups'", "'users'"}},
		// Each of these would otherwise select all clusters.
		"misspelled selector": {"server: {grants: [{groups: [a], role: admin, label: {a: b}}]}", []string{"/server/grants/0", "'label' not allowed"}},
		"no labels":           {"server: {grants: [{groups: [a], role: admin, labels: {}}]}", []string{"/server/grants/0/labels"}},
		"no clusters":         {"server: {grants: [{groups: [a], role: admin, clusters: []}]}", []string{"/server/grants/0/clusters"}},

		"no TLS":            {"server: {ingress: {enabled: false}}", []string{"server.ingress.enabled", "server.tls.secretName", "server.behindProxy"}},
		"TLS and no TLS":    {"server: {behindProxy: true, tls: {secretName: a}}", []string{"server.behindProxy", "server.tls.secretName"}},
		"key in Kubernetes": {"codec: {keys: ['kube:a/b#c']}", []string{"codec.keys", "kube:a/b#c", "credentials.files"}},
		"key of no Secret":  {"codec: {keys: ['env:KEY']}", []string{"codec.keys", "env:KEY"}},
		"store on a volume": {
			"store: {url: file:///var/lib/ichor/store, persistence: {enabled: true}}\nworker: {replicas: 1}",
			[]string{"server.enabled", "store.url"},
		},
	})
}
