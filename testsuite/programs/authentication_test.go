//go:build systems

package programs

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/program"
	"github.com/ichor-project/ichor/testsuite/dex"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// controlPlane returns the config that Ichor renders, with the start of its API server.
func controlPlane(t *testing.T, talos, kubernetes string, oidc cluster.OIDC, patch string) (coreconfig.Provider, program.Start) {
	t.Helper()
	contract := cluster.MinorOf(talos)
	bundle, err := pki.NewBundle(contract, time.Now())
	check(t, err)
	req := machineconfig.RenderRequest{
		Bundle: bundle, Cluster: cluster.Ref{Name: "demo"}, Endpoint: "https://endpoint.invalid:6443", Role: cluster.RoleControlPlane, NodeName: "a",
		Pinned: cluster.Pinned{Contract: contract, TalosVersion: talos, KubernetesVersion: "v" + kubernetes + ".0"},
		Spec:   cluster.Spec{Network: cluster.Network{CIDR: "10.0.0.0/24"}, Kubernetes: cluster.Kubernetes{OIDC: oidc}},
	}
	req.Base, err = machineconfig.RenderBase(req)
	if check(t, err); patch != "" {
		req.Patches = []cluster.Patch{{Field: "patch", Body: []byte(patch)}}
	}
	out, err := machineconfig.Render(req)
	check(t, err)
	cfg, err := configloader.NewFromBytes(out.UserData.Reveal())
	check(t, err)
	starts := machineconfig.Starts(cfg, live.RunsWith{Talos: talos, Kubernetes: kubernetes})
	return cfg, starts[slices.IndexFunc(starts, func(s program.Start) bool { return s.Program == program.APIServer })]
}

// withFiles gives a start the files that Talos would write for the config, in another folder.
func withFiles(t *testing.T, cfg coreconfig.Provider, s program.Start) program.Start {
	t.Helper()
	const version = "apiserver.config.k8s.io/v1beta1"
	r := run{t: t, dir: t.TempDir()}
	s.Flags = maps.Clone(s.Flags)
	if s.Flags == nil {
		s.Flags = map[string][]string{}
	}
	write := func(flag string, document map[string]any) {
		text, err := json.Marshal(document)
		check(t, err)
		s.Flags[flag] = []string{r.write(flag, string(text))}
	}
	if s.Preset["authentication-config"] != "" {
		file := map[string]any{"apiVersion": version, "kind": "AuthenticationConfiguration"}
		maps.Copy(file, cfg.K8sAuthenticationConfig().Configuration())
		write("authentication-config", file)
	}
	write("audit-policy-file", cfg.K8sAuditPolicyConfig().Configuration())
	s.Flags["audit-log-path"] = []string{filepath.Join(r.dir, "audit.log")}
	var authorizers []any
	for _, a := range cfg.K8sAuthorizerConfigs() {
		authorizer := map[string]any{"type": a.Type(), "name": a.Name()}
		if authorizers = append(authorizers, authorizer); a.Type() == "Webhook" {
			authorizer["webhook"] = a.Webhook()
		}
	}
	if len(authorizers) > 0 {
		write("authorization-config", map[string]any{"apiVersion": version, "kind": "AuthorizationConfiguration", "authorizers": authorizers})
	}
	files, err := cfg.Machine().Files()
	check(t, err)
	for _, f := range files {
		if slices.Contains(s.Flags["oidc-ca-file"], f.Path()) {
			s.Flags["oidc-ca-file"] = []string{r.write("ca", f.Content())}
		}
	}
	return s
}

func named(all []binary, name string) binary {
	return all[slices.IndexFunc(all, func(b binary) bool { return b.name == name })]
}

// Ichor refuses a document exactly if the real API server does.
func TestDocumentsOfTheAPIServer(t *testing.T) {
	t.Parallel()
	api := named(binaries(t), program.APIServer)
	const issuer, email = "issuer: {url: 'https://id.invalid', audiences: [a]}", "claimMappings: {username: {claim: email, prefix: ''}}"
	jwt := func(text string) string {
		return "{apiVersion: v1alpha1, kind: KubeAuthenticationConfig, configuration: {jwt: [" + text + "]}}"
	}
	policy := func(rule string) string {
		return "{apiVersion: v1alpha1, kind: KubeAuditPolicyConfig, configuration: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [" + rule + "]}}"
	}
	for patch, prints := range map[string]string{
		jwt("{" + issuer + ", " + email + "}"):                                                               "",
		jwt("{" + issuer + ", claimMappings: {username: {expression: claims.sub}}}"):                         "",
		jwt("{" + issuer + ", claimMappings: {username: {claim: preferred_username}}}"):                      "prefix is required when claim is set",
		jwt("{" + issuer + ", claimMappings: {username: {expression: 'claims.sub +'}}}"):                     "compilation failed",
		jwt("{" + issuer + ", " + email + ", claimMapping: {}}"):                                             "unknown field",
		jwt("{" + issuer + ", " + email + "}, {" + issuer + ", " + email + "}"):                              "Duplicate value",
		jwt("{issuer: {url: 'http://issuer.invalid', audiences: [a]}, " + email + "}"):                       "scheme must be https",
		jwt("{issuer: {url: 'https://a.invalid', audiences: [a, b]}, " + email + "}"):                        "audienceMatchPolicy",
		jwt("{issuer: {url: 'https://a.invalid', audiences: [a], certificateAuthority: b}, " + email + "}"):  "certificateAuthority",
		policy("{level: Everything}"):                                                                        "Unsupported value",
		"{apiVersion: v1alpha1, kind: KubeAuthorizerConfig, name: a, type: Webhook, webhook: {timeout: 3s}}": "failurePolicy",
	} {
		t.Run(cluster.Digest([]byte(patch))[:8], func(t *testing.T) {
			cfg, start := controlPlane(t, newer, api.version, cluster.OIDC{}, patch)
			refused := machineconfig.RefusalsOf(cfg, live.RunsWith{Talos: newer, Kubernetes: api.version})
			got, out := api.start(t, withFiles(t, cfg, start))
			if (len(refused) > 0) != (prints != "") || (got == exits) != (prints != "") || !strings.Contains(out, prints) {
				t.Errorf("%s: Ichor refuses %v. The API server says %q, want %q:\n%s", patch, refused, got, prints, out[max(0, len(out)-700):])
			}
		})
	}
}

// With spec.kubernetes.oidc, the real API server knows a user of Dex, and answers nobody else.
func TestOIDC(t *testing.T) {
	t.Parallel()
	all := binaries(t)
	api := named(all, program.APIServer)
	issuer := dex.StartTLS(t, "../../bin/tools/dex", dex.User{Email: "user@example.com", Groups: []string{"admins"}})
	token, err := issuer.Token(t.Context(), "user@example.com")
	check(t, err)
	for _, talos := range []string{older, newer} {
		t.Run(talos, func(t *testing.T) {
			cfg, start := controlPlane(t, talos, api.version, cluster.OIDC{IssuerURL: issuer.Issuer, ClientID: dex.ClientID, CA: string(issuer.CA)}, "")
			config := api.serve(t, named(all, program.Etcd), withFiles(t, cfg, start))
			stranger := kubernetes.NewForConfigOrDie(config)
			config.BearerToken = token
			var user authenticationv1.UserInfo
			stack.Eventually(t, "the API server accepts the token", func(ctx context.Context) error {
				reviews := kubernetes.NewForConfigOrDie(config).AuthenticationV1().SelfSubjectReviews()
				review, err := reviews.Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
				user = review.Status.UserInfo
				return err
			})
			if user.Username != "oidc:user@example.com" || !slices.Contains(user.Groups, "oidc:admins") {
				t.Errorf("the user is %+v", user)
			}
			var code int
			if stranger.RESTClient().Get().AbsPath("/version").Do(t.Context()).StatusCode(&code); code != 401 {
				t.Errorf("/version answers a stranger with %d", code)
			}
		})
	}
}

// serve runs the API server with an etcd until the test ends, and returns how to reach it without credentials.
func (b binary) serve(t *testing.T, etcd binary, s program.Start) *rest.Config {
	t.Helper()
	r := &run{t: t, dir: t.TempDir(), args: maps.Clone(s.Preset)}
	r.apiServer(s)
	delete(r.args, "admission-control-config-file")
	storage, err := proc.FreeAddress()
	check(t, err)
	r.args["etcd-servers"] = "http://" + storage
	for name, values := range s.Flags {
		r.args[name] = values[len(values)-1]
	}
	var args []string
	for name, value := range r.args {
		args = append(args, "--"+name+"="+value)
	}
	for b, args := range map[*binary][]string{&b: args, &etcd: {
		"--listen-client-urls=http://" + storage, "--advertise-client-urls=http://" + storage, "--listen-peer-urls=unix://peer:1", "--unsafe-no-fsync",
	}} {
		path, err := filepath.Abs(b.path)
		check(t, err)
		p, err := proc.Start(proc.Spec{Path: path, Args: args, Dir: r.dir, Env: []string{}, Log: filepath.Join(r.dir, b.name+".log")})
		check(t, err)
		t.Cleanup(func() {
			if _ = p.Kill(); t.Failed() {
				t.Log(p.Tail(10))
			}
		})
	}
	certificate := filepath.Join(r.dir, "apiserver.crt")
	stack.Eventually(t, "the API server's certificate", func(context.Context) error {
		_, err := os.Stat(filepath.Join(r.dir, "apiserver.key")) // it is written second
		return err
	})
	return &rest.Config{Host: "https://127.0.0.1:" + r.args["secure-port"], TLSClientConfig: rest.TLSClientConfig{CAFile: certificate}}
}
