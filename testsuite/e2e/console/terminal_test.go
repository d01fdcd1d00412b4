//go:build systems

package console

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/testsuite/browser"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// command is one of the viewer's terminal, which has neither Temporal nor the store.
func (w *world) command(program string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(w.T.Context(), stack.Patience)
	w.T.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(e2e.Bin, program), args...)
	cmd.Dir = w.home
	cmd.Env = append([]string{"HOME=" + w.home, "PATH=" + e2e.Bin}, w.variables...)
	if program == kubectl { // with KUBECONFIG, it would take a missing file for a server at localhost:8080
		cmd.Args = append(cmd.Args, "--kubeconfig", "kubeconfig")
	}
	return cmd
}

// types runs a command, which must succeed or fail, and print the texts.
func (w *world) types(succeeds bool, texts []string, program string, args ...string) string {
	w.T.Helper()
	var out bytes.Buffer
	cmd := w.command(program, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := proc.Run(cmd); (err == nil) != succeeds {
		w.T.Fatalf("%s %q: %v\n%s", program, args, err, &out)
	}
	w.want("the output of "+program, out.String(), texts...)
	return out.String()
}

// login runs ichor login, and pastes the code from the page that it names. Dex asks for the password, also if the browser is signed in.
func (w *world) login(p *browser.Page, email string) {
	log, err := os.Create(filepath.Join(w.T.TempDir(), "login"))
	w.must(err)
	cmd := w.command("ichor", "login", w.url)
	cmd.Stdout, cmd.Stderr = log, log
	keyboard, err := cmd.StdinPipe()
	w.must(err)
	ended := make(chan error, 1)
	go func() { ended <- proc.Run(cmd) }()

	var page []string
	w.Until("ichor login prints a link", func() bool {
		page = regexp.MustCompile(regexp.QuoteMeta(w.url) + `(/terminal\S+)\s`).FindStringSubmatch(proc.Tail(log.Name(), 20) + "\n")
		return page != nil || len(ended) > 0
	})
	if page == nil {
		w.T.Fatalf("ichor login has ended: %v\n%s", <-ended, proc.Tail(log.Name(), 20))
	}
	p.Open(w.url + page[1])
	w.signIn(p, email)
	w.picture(p, "terminal")
	p.Click("#show-code")
	_, err = io.WriteString(keyboard, p.Text("#code")+"\n")
	w.must(err)
	if err := <-ended; err != nil {
		w.T.Fatalf("ichor login: %v\n%s", err, proc.Tail(log.Name(), 20))
	}
	w.picture(p, "terminal-code")
	w.must(log.Close())
}

const kubectl = "tools/kubectl"

func (w *world) useKubectl() {
	w.login(w.browser.NewPage(w.T), viewer)
	w.types(true, []string{e2e.NewTalos}, "ichor", "status", shop)
	w.types(true, nil, "ichor", "kubeconfig", shop, "--write", "kubeconfig")
	if me := w.types(true, []string{"ichor:user:" + viewer, "ichor:viewers"}, kubectl, "auth", "whoami"); strings.Contains(me, "system:masters") {
		w.T.Errorf("the viewer is %s", me)
	}
	w.types(true, w.NodesOf(shop, "general"), kubectl, "get", "nodes")
	w.types(false, []string{"forbidden", viewer}, kubectl, "get", "secrets", "--all-namespaces")
}

// renewAndSignOut leaves the terminal signed in, with a certificate.
func (w *world) renewAndSignOut() {
	p := w.visit(viewer, "/access")
	w.want("the roles", p.Text("#grants"), "viewer", shop)
	w.login(p, viewer)
	w.types(true, []string{"Role: viewer on shop"}, "ichor", "login", "--status")
	p.Click("#sign-out")
	p.WaitText("signed out, too")
	w.types(false, []string{"your sign-in has ended"}, "ichor", "status", shop)
	w.login(p, viewer)
	w.types(true, nil, kubectl, "get", "nodes")
}

// forgetCertificate does what an hour would.
func (w *world) forgetCertificate() {
	w.T.Helper()
	cache := filepath.Join(w.home, ".config", "ichor", "config.credentials")
	_, err := os.Stat(cache)
	w.must(err)
	w.must(os.RemoveAll(cache))
}

func (w *world) temporalStops() {
	p := w.visit(admin, shopPage)
	p.Wait("#nodes li.ok")
	w.must(w.StopTemporal(false))
	w.want("the banner", p.Text("#temporal-away"), "not current")
	p.Wait(button("backup") + ":disabled")
	w.want("the reason", p.Text("#head .off"), "Temporal")
	w.want("the record", p.Text("#facts"), e2e.NewTalos)
	if green := browser.Evaluate[[]string](p, `[...document.querySelectorAll("main .ok")].map(e => e.innerText)`); len(green) > 0 {
		w.T.Errorf("these are green: %q", green)
	}
	w.picture(p, "temporal-away")
	w.forgetCertificate()
	w.types(true, w.NodesOf(shop, "general"), kubectl, "get", "nodes")

	w.must(w.StartTemporal(w.T.Context()))
	p.Wait(button("backup") + ":enabled")
}

func (w *world) loseGrant() {
	w.grant(staffGrants)
	w.Until("the server has read the access file", func() bool { return proc.Run(w.command("ichor", "status", shop)) != nil })
	w.types(true, nil, kubectl, "get", "nodes") // a certificate cannot be revoked
	w.forgetCertificate()
	w.types(false, []string{"getting credentials"}, kubectl, "get", "nodes")
}
