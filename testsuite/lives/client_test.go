package lives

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
	"github.com/ichor-project/ichor/testsuite/people"
)

const (
	annIsAdmin  = "{users: [ann@example.com], role: admin}"
	veraIsThere = "{users: [vera@example.com], role: viewer}"
)

func TestCommandLineThroughTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := labelled{newLife(t, nil)}
		l.file = file{planes: 1, max: 3}
		l.types("", 0, "apply -f - --yes")
		l.addSource(fleet)
		s := l.serve(annIsAdmin, veraIsThere)
		ann, vera := s.laptop("ann", false).logIn(), s.laptop("vera", false).logIn()
		ann.answersAsDirectly()
		ann.losesAnswers()
		s.laptop("ann", true).logIn().choosesItsWay()
		vera.types(6, "pause demo", "operator")
		vera.getsCertificates()
		ann.letsAPipelineWork()
		ann.types(0, "talosconfig demo", "ichor:user:ann@example.com expire at", "crt: ")
		ann.types(0, "delete demo --yes", `"demo" is deleted`)
		ann.types(0, "audit --cluster demo", "server", "ann@example.com", "delete", "direct (unverified)", "refused")
		ann.signInsEnd(vera)
	})
}

// varying are the parts of an output that differ between two runs of a change.
var varying = regexp.MustCompile(`cli-[0-9a-f]{16}|[0-9a-f]{8}-[0-9a-f-]{27}|\S+@[^\s:,;"]+|\d+`)

// whomToAsk is all that a server adds for an administrator.
var whomToAsk = regexp.MustCompile(`; for ichor (apply|source add), ask someone with direct access to Temporal and the store`)

func (p *laptop) answersAsDirectly() {
	t := p.s.t
	same := func(command string, direct, served answer) {
		t.Helper()
		served.out, served.errOut = whomToAsk.ReplaceAllString(served.out, ""), whomToAsk.ReplaceAllString(served.errOut, "")
		if diff := cmp.Diff(direct, served, cmp.AllowUnexported(answer{})); diff != "" {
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
			same(command+format, p.s.run(args...), p.run(args...))
		}
	}
	changes := []string{
		"pause demo --reason lunch", "resume demo", "pause demo/worker", "scale demo/worker --to 1", "resume demo/worker", "scale demo/worker --to 0",
		"watch demo/worker", "source pause fleet", "source resume fleet", "backup demo", "replace demo none", "rollback demo none",
	}
	var direct, served []answer
	for _, run := range []func(...string) answer{p.s.run, p.run} {
		direct, served = served, nil
		for _, command := range changes {
			a := run(strings.Fields(command)...)
			served = append(served, answer{a.code, varying.ReplaceAllString(a.out, "_"), varying.ReplaceAllString(a.errOut, "_")})
			time.Sleep(time.Second)
		}
	}
	for i, command := range changes {
		same(command, direct[i], served[i])
	}
	p.types(0, "status demo --drift", "Recorded versions")
	p.types(6, "apply -f - --yes", "apply needs Temporal and the store's key", "Git source", "ichor apply -f - --yes --direct")
	p.types(6, "delete demo --forget", "delete --forget needs Temporal")
	p.types(0, "validate -f -")
}

var errNoRoute = &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("no route to host")}

func (p *laptop) losesAnswers() {
	t, lose := p.s.t, 2
	p.network = func(r *http.Request, deliver func() (*http.Response, error)) (*http.Response, error) {
		resp, err := deliver()
		if lose > 0 && r.URL.Path == remote.Prefix+"scale" {
			lose--
			return nil, io.ErrUnexpectedEOF
		}
		return resp, err
	}
	p.types(0, "scale demo/worker --by 1")
	done := make(chan answer)
	go func() { done <- p.run("watch", "demo/worker") }()
	time.Sleep(2 * time.Second)
	p.s.restart()
	if a := <-done; a.code != 0 || len(p.s.machines("worker")) != 1 {
		t.Fatalf("there are %d worker nodes after one request for one more:\n%s%s", len(p.s.machines("worker")), a.out, a.errOut)
	}
	lose = 1000
	advice.Look(t, p.person("scale demo/worker --to 0 --reason unanswered"), "no answer", remedy.Audit(demo), "reason: unanswered")
	p.types(7, "scale demo/worker --to 0 -o json", `"requestID":"cli-`)
	p.network = func(*http.Request, func() (*http.Response, error)) (*http.Response, error) { return nil, errNoRoute }
	p.types(6, "scale demo/worker --to 0", "reach the server")
	p.network = nil
}

// getsCertificates does what kubectl does with a personal kubeconfig.
func (p *laptop) getsCertificates() {
	t := p.s.t
	p.types(1, "kubeconfig demo", "RBAC bindings")
	binding, stop := context.WithTimeout(t.Context(), time.Second) // the worker of a life has no binder
	defer stop()
	applied := func(context.Context, cluster.Ref, []byte) error { return nil }
	credentials.Binder{Store: p.s.world.Observed(), Apply: applied, Log: slog.New(slog.DiscardHandler)}.Run(binding)
	text := p.types(0, "kubeconfig demo").out
	config, err := clientcmd.Load([]byte(text))
	p.s.must(err)
	plugin := strings.Join(config.AuthInfos[config.Contexts[config.CurrentContext].AuthInfo].Exec.Args, " ")
	first := p.types(0, plugin).out
	var printed struct {
		Status struct{ ClientCertificateData, ClientKeyData string }
	}
	p.s.must(json.Unmarshal([]byte(first), &printed))
	pair, err := tls.X509KeyPair([]byte(printed.Status.ClientCertificateData), []byte(printed.Status.ClientKeyData))
	p.s.must(err)
	if who := pair.Leaf.Subject; who.CommonName != "ichor:user:vera@example.com" || !slices.Equal(who.Organization, []string{"ichor:viewers"}) {
		t.Errorf("the certificate is for %s", who)
	}
	p.types(6, "talosconfig demo", "admin")
	p.types(6, strings.Replace(plugin, people.URL, "https://other.invalid", 1), string(remedy.Login("https://other.invalid")))
	if a := p.run(strings.Fields(strings.Replace(plugin, "--uid ", "--uid 0", 1))...); a.code == 0 {
		t.Error("the kubeconfig of an earlier cluster gets a certificate")
	}

	p.s.grant(annIsAdmin)
	p.types(0, plugin, first)
	time.Sleep(time.Hour)
	p.types(5, plugin)
	p.s.grant(annIsAdmin, veraIsThere)
	if next := p.types(0, plugin).out; next == first {
		t.Error("an expired certificate is used")
	}
}

// letsAPipelineWork creates a token, which a job without a sign-in uses.
func (p *laptop) letsAPipelineWork() {
	t, job := p.s.t, p.s.laptop("job", false)
	token := p.types(0, "token create nightly --role operator --clusters demo --expires 2h").out
	p.types(0, "access demo", "ann@example.com", "vera@example.com", "token:nightly")
	t.Setenv("ICHOR_TOKEN", token)
	t.Setenv("ICHOR_SERVER", people.URL)
	job.types(0, "login --status", "as token:nightly", "Role: operator on demo")
	job.types(0, "pause demo")
	if by := p.s.record().Pause.By; by != "token:nightly" {
		t.Errorf("the cluster is paused by %q", by)
	}
	job.types(0, "resume demo")
	job.types(0, "kubeconfig demo", "credential")
	job.types(6, "unprotect demo", "a token with the role admin")
	t.Setenv("ICHOR_SERVER", "")
	p.types(0, "token revoke nightly")
	p.types(0, "audit --user token:nightly --action kubeconfig", "ichor:viewers")
	t.Setenv("ICHOR_SERVER", people.URL)
	job.types(6, "status demo", "wrong or revoked")
	t.Setenv("ICHOR_SERVER", "")
}

// choosesItsWay is for a person who has both a sign-in and the keys.
func (p *laptop) choosesItsWay() {
	t := p.s.t
	advice.Look(t, p.person("source remove fleet"), "needs Temporal", remedy.RunDirectly("source", "remove", fleet), "is removed")
	p.network = func(*http.Request, func() (*http.Response, error)) (*http.Response, error) { return nil, errNoRoute }
	p.types(6, "list", "reach the server")
	p.types(0, "list --namespace default", demo)
	t.Setenv("ICHOR_STORE", p.s.world.StoreOptions().URL)
	p.types(0, "list", demo, "because ICHOR_STORE is set")
	t.Setenv("ICHOR_STORE", "")

	p.network = nil
	token := strings.TrimSuffix(p.config, ".yaml") + ".login.json"
	if info, err := os.Stat(token); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatal(info, err)
	}
	p.s.must(os.Chmod(token, 0o644))
	advice.Follow(t, p.person("list"), "others may have read", remedy.Logout())
	p.types(0, "logout", "not signed in")
	p.types(0, "list", demo)
}

func (p *laptop) signInsEnd(other *laptop) {
	t := p.s.t
	other.types(6, "logout --user ann@example.com", "may not sign out")
	advice.Look(t, p.person("logout --user vera@example.org"), "nobody is signed in as", remedy.SignIns(), "vera@example.com")
	p.types(0, "logout --user vera@example.com", "Ended 3 sign-ins") // served.signIn has made two
	advice.Follow(t, other.person("list"), "your sign-in has ended", remedy.Login(people.URL))

	// A token that was deleted while the server was away still works for whoever has a copy.
	thief := p.s.laptop("vera", false)
	stolen, err := os.ReadFile(strings.TrimSuffix(other.config, ".yaml") + ".login.json")
	p.s.must(errors.Join(err, os.WriteFile(strings.TrimSuffix(thief.config, ".yaml")+".login.json", stolen, 0o600)))
	other.network = func(*http.Request, func() (*http.Response, error)) (*http.Response, error) { return nil, errNoRoute }
	warning := other.types(0, "logout", "Signed out").errOut
	other.network = nil
	person := other.logIn().person("")
	person.Sees = func() string {
		if thief.run("list").code == 0 {
			return warning
		}
		return ""
	}
	advice.Follow(t, person, "A copy of the deleted token works", remedy.LogoutUser("vera@example.com"))

	p.types(0, "login --status", "ann@example.com")
	time.Sleep(signin.Lifetime)
	p.types(6, "list -o json", `"kind":"Unauthorized"`, `"remedy":"`+string(remedy.Login(people.URL)))
	p.types(0, "login", "Signed in")
}
