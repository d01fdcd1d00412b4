package fleets

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/people"
)

const (
	annIsAdmin  = "{users: [ann@example.com], role: admin}"
	veraIsThere = "{users: [vera@example.com], role: viewer}"
)

func TestCommandLineThroughTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := labelled{lives.NewLife(t, nil)}
		l.File = lives.File{Planes: 1, Max: 3}
		l.types("", 0, "apply -f - --yes")
		l.AddSource(lives.Fleet)
		s := l.Serve(annIsAdmin, veraIsThere)
		ann, vera := logIn(s.Laptop("ann", false)), logIn(s.Laptop("vera", false))
		answersAsDirectly(ann)
		losesAnswers(ann)
		choosesItsWay(logIn(s.Laptop("ann", true)))
		types(vera, 6, "pause demo", "operator")
		getsCertificates(vera)
		letsAPipelineWork(ann)
		types(ann, 0, "talosconfig demo", "ichor:user:ann@example.com expire at", "crt: ")
		types(ann, 0, "delete demo --yes", `"demo" is deleted`)
		types(ann, 0, "audit --cluster demo", "server", "ann@example.com", "delete", "direct (unverified)", "refused")
		signInsEnd(ann, vera)
	})
}

// varying are the parts of an output that differ between two runs of a change.
var varying = regexp.MustCompile(`cli-[0-9a-f]{16}|[0-9a-f]{8}-[0-9a-f-]{27}|\S+@[^\s:,;"]+|\d+`)

// whomToAsk is all that a server adds for an administrator.
var whomToAsk = regexp.MustCompile(`; for ichor (apply|source add), ask someone with direct access to Temporal and the store`)

func answersAsDirectly(p *lives.Laptop) {
	t := p.S.T
	same := func(command string, direct, served lives.Answer) {
		t.Helper()
		served.Out, served.ErrOut = whomToAsk.ReplaceAllString(served.Out, ""), whomToAsk.ReplaceAllString(served.ErrOut, "")
		if diff := cmp.Diff(direct, served, cmp.AllowUnexported(lives.Answer{})); diff != "" {
			t.Errorf("ichor %s (-directly +through the server):\n%s", command, diff)
		}
	}
	for _, command := range []string{
		"status demo", "list", "watch demo", "groups", "groups demo", "group demo/worker", "backups demo", "machines list", "source list", "source show fleet",
		"fleet show fleet", "fleet pause fleet", "status ../x", "group demo/none", "scale demo/worker --to 99 --request-id r", "cancel demo", "approve demo",
		"skip-node demo node", "delete demo", "rotate demo", "restore demo --snapshot none", "unprotect demo", "unprotect demo none", "token list",
	} {
		for _, format := range []string{" -o text", " -o json"} {
			args := strings.Fields(command + format)
			synctest.Wait()
			same(command+format, p.S.Run(args...), p.Run(args...))
		}
	}
	changes := []string{
		"pause demo --reason lunch", "resume demo", "pause demo/worker", "scale demo/worker --to 1", "resume demo/worker", "scale demo/worker --to 0",
		"watch demo/worker", "source pause fleet", "source resume fleet", "backup demo", "replace demo none", "rollback demo none",
	}
	var direct, served []lives.Answer
	for _, run := range []func(...string) lives.Answer{p.S.Run, p.Run} {
		direct, served = served, nil
		for _, command := range changes {
			a := run(strings.Fields(command)...)
			served = append(served, lives.Answer{Code: a.Code, Out: varying.ReplaceAllString(a.Out, "_"), ErrOut: varying.ReplaceAllString(a.ErrOut, "_")})
			time.Sleep(time.Second)
		}
	}
	for i, command := range changes {
		same(command, direct[i], served[i])
	}
	types(p, 0, "status demo --drift", "Recorded versions")
	types(p, 6, "apply -f - --yes", "apply needs Temporal and the store's key", "Git source", "ichor apply -f - --yes --direct")
	types(p, 6, "delete demo --forget", "delete --forget needs Temporal")
	types(p, 0, "validate -f -")
}

var errNoRoute = &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("no route to host")}

func losesAnswers(p *lives.Laptop) {
	t, lose := p.S.T, 2
	p.Network = func(r *http.Request, deliver func() (*http.Response, error)) (*http.Response, error) {
		resp, err := deliver()
		if lose > 0 && r.URL.Path == remote.Prefix+"scale" {
			lose--
			return nil, io.ErrUnexpectedEOF
		}
		return resp, err
	}
	types(p, 0, "scale demo/worker --by 1")
	done := make(chan lives.Answer)
	go func() { done <- p.Run("watch", "demo/worker") }()
	time.Sleep(2 * time.Second)
	p.S.Restart()
	if a := <-done; a.Code != 0 || len(p.S.Machines("worker")) != 1 {
		t.Fatalf("there are %d worker nodes after one request for one more:\n%s%s", len(p.S.Machines("worker")), a.Out, a.ErrOut)
	}
	lose = 1000
	advice.Look(t, person(p, "scale demo/worker --to 0 --reason unanswered"), "no answer", remedy.Audit(lives.Demo), "reason: unanswered")
	types(p, 7, "scale demo/worker --to 0 -o json", `"requestID":"cli-`)
	p.Network = func(*http.Request, func() (*http.Response, error)) (*http.Response, error) { return nil, errNoRoute }
	types(p, 6, "scale demo/worker --to 0", "reach the server")
	p.Network = nil
}

// getsCertificates does what kubectl does with a personal kubeconfig.
func getsCertificates(p *lives.Laptop) {
	t := p.S.T
	types(p, 1, "kubeconfig demo", "RBAC bindings")
	binding, stop := context.WithTimeout(t.Context(), time.Second) // the worker of a life has no binder
	defer stop()
	applied := func(context.Context, cluster.Ref, []byte) error { return nil }
	credentials.Binder{Store: p.S.World.Observed(), Apply: applied, Log: slog.New(slog.DiscardHandler)}.Run(binding)
	text := types(p, 0, "kubeconfig demo").Out
	config, err := clientcmd.Load([]byte(text))
	p.S.Must(err)
	plugin := strings.Join(config.AuthInfos[config.Contexts[config.CurrentContext].AuthInfo].Exec.Args, " ")
	first := types(p, 0, plugin).Out
	var printed struct {
		Status struct{ ClientCertificateData, ClientKeyData string }
	}
	p.S.Must(json.Unmarshal([]byte(first), &printed))
	pair, err := tls.X509KeyPair([]byte(printed.Status.ClientCertificateData), []byte(printed.Status.ClientKeyData))
	p.S.Must(err)
	if who := pair.Leaf.Subject; who.CommonName != "ichor:user:vera@example.com" || !slices.Equal(who.Organization, []string{"ichor:viewers"}) {
		t.Errorf("the certificate is for %s", who)
	}
	types(p, 6, "talosconfig demo", "admin")
	types(p, 6, strings.Replace(plugin, people.URL, "https://other.invalid", 1), string(remedy.Login("https://other.invalid")))
	if a := p.Run(strings.Fields(strings.Replace(plugin, "--uid ", "--uid 0", 1))...); a.Code == 0 {
		t.Error("the kubeconfig of an earlier cluster gets a certificate")
	}

	p.S.Grant(annIsAdmin)
	types(p, 0, plugin, first)
	time.Sleep(time.Hour)
	types(p, 5, plugin)
	p.S.Grant(annIsAdmin, veraIsThere)
	if next := types(p, 0, plugin).Out; next == first {
		t.Error("an expired certificate is used")
	}
}

// letsAPipelineWork creates a token, which a job without a sign-in uses.
func letsAPipelineWork(p *lives.Laptop) {
	t, job := p.S.T, p.S.Laptop("job", false)
	token := types(p, 0, "token create nightly --role operator --clusters demo --expires 2h").Out
	types(p, 0, "access demo", "ann@example.com", "vera@example.com", "token:nightly")
	t.Setenv("ICHOR_TOKEN", token)
	t.Setenv("ICHOR_SERVER", people.URL)
	types(job, 0, "login --status", "as token:nightly", "Role: operator on demo")
	types(job, 0, "pause demo")
	if by := p.S.Record().Pause.By; by != "token:nightly" {
		t.Errorf("the cluster is paused by %q", by)
	}
	types(job, 0, "resume demo")
	types(job, 0, "kubeconfig demo", "credential")
	types(job, 6, "unprotect demo", "a token with the role admin")
	t.Setenv("ICHOR_SERVER", "")
	types(p, 0, "token revoke nightly")
	types(p, 0, "audit --user token:nightly --action kubeconfig", "ichor:viewers")
	t.Setenv("ICHOR_SERVER", people.URL)
	types(job, 6, "status demo", "wrong or revoked")
	t.Setenv("ICHOR_SERVER", "")
}

// choosesItsWay is for a person who has both a sign-in and the keys.
func choosesItsWay(p *lives.Laptop) {
	t := p.S.T
	advice.Look(t, person(p, "source remove fleet"), "needs Temporal", remedy.RunDirectly("source", "remove", lives.Fleet), "is removed")
	p.Network = func(*http.Request, func() (*http.Response, error)) (*http.Response, error) { return nil, errNoRoute }
	types(p, 6, "list", "reach the server")
	types(p, 0, "list --namespace default", lives.Demo)
	t.Setenv("ICHOR_STORE", p.S.World.StoreOptions().URL)
	types(p, 0, "list", lives.Demo, "because ICHOR_STORE is set")
	t.Setenv("ICHOR_STORE", "")

	p.Network = nil
	token := strings.TrimSuffix(p.Config, ".yaml") + ".login.json"
	if info, err := os.Stat(token); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatal(info, err)
	}
	p.S.Must(os.Chmod(token, 0o644))
	advice.Follow(t, person(p, "list"), "others may have read", remedy.Logout())
	types(p, 0, "logout", "not signed in")
	types(p, 0, "list", lives.Demo)
}

func signInsEnd(p *lives.Laptop, other *lives.Laptop) {
	t := p.S.T
	types(other, 6, "logout --user ann@example.com", "may not sign out")
	advice.Look(t, person(p, "logout --user vera@example.org"), "nobody is signed in as", remedy.SignIns(), "vera@example.com")
	types(p, 0, "logout --user vera@example.com", "Ended 3 sign-ins") // served.signIn has made two
	advice.Follow(t, person(other, "list"), "your sign-in has ended", remedy.Login(people.URL))

	// A token that was deleted while the server was away still works for whoever has a copy.
	thief := p.S.Laptop("vera", false)
	stolen, err := os.ReadFile(strings.TrimSuffix(other.Config, ".yaml") + ".login.json")
	p.S.Must(errors.Join(err, os.WriteFile(strings.TrimSuffix(thief.Config, ".yaml")+".login.json", stolen, 0o600)))
	other.Network = func(*http.Request, func() (*http.Response, error)) (*http.Response, error) { return nil, errNoRoute }
	warning := types(other, 0, "logout", "Signed out").ErrOut
	other.Network = nil
	person := person(logIn(other), "")
	person.Sees = func() string {
		if thief.Run("list").Code == 0 {
			return warning
		}
		return ""
	}
	advice.Follow(t, person, "A copy of the deleted token works", remedy.LogoutUser("vera@example.com"))

	types(p, 0, "login --status", "ann@example.com")
	time.Sleep(signin.Lifetime)
	types(p, 6, "list -o json", `"kind":"Unauthorized"`, `"remedy":"`+string(remedy.Login(people.URL)))
	types(p, 0, "login", "Signed in")
}
