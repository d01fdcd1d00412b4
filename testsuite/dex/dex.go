// Package dex runs the real Dex on loopback, as the OpenID Connect provider of a test.
package dex

import (
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// The only client, and the password of every user.
const (
	ClientID     = "ichor"
	ClientSecret = "secret-of-the-dex-client"
	Password     = "password-of-a-dex-user"
)

// Selectors of Dex's form, for a browser.
const (
	EmailField    = "#login"
	PasswordField = "#password"
	SubmitButton  = "#submit-login"
)

// patience only ends a hang.
const patience = 10 * time.Minute

// User is a person who can sign in with Email and Password.
type User struct {
	Email string
	// Name is the claim name; Email if empty. It needs the scope profile.
	Name string
	// Groups is the claim groups. Dex sends it only for the scope groups.
	Groups []string
	// Unverified makes the claim email_verified false.
	Unverified bool
}

// Server is a running Dex. It keeps no session, so each sign-in shows its form, and it asks for no consent.
type Server struct {
	// Issuer is its URL, without TLS.
	Issuer string

	process *proc.Process
}

// Start returns a server that answers. It ends with the test. program is the path of bin/tools/dex.
func Start(t testing.TB, program, redirectURL string, users ...User) *Server {
	t.Helper()
	if _, err := os.Stat(program); err != nil {
		t.Fatalf("%v; build it with: make bin/tools/dex", err)
	}
	address, err := proc.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	s, dir := &Server{Issuer: "http://" + address}, t.TempDir()
	file := filepath.Join(dir, "config.json")
	if err := writeConfig(file, address, redirectURL, users); err != nil {
		t.Fatal(err)
	}
	s.process, err = proc.Start(proc.Spec{Path: program, Args: []string{"serve", file}, Env: []string{"GOMAXPROCS=1"}, Log: filepath.Join(dir, "log")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Stop()
		if t.Failed() {
			t.Logf("the last lines of Dex's log:\n%s", s.process.Tail(15))
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := s.process.WaitReady(ctx, 50*time.Millisecond, s.hasKeys); err != nil {
		t.Fatal(err)
	}
	return s
}

// Stop kills the server. It may be called twice.
func (s *Server) Stop() { _ = s.process.Kill() }

func writeConfig(file, address, redirectURL string, users []User) error {
	// Dex refuses a lower cost.
	hash, err := bcrypt.GenerateFromPassword([]byte(Password), bcrypt.DefaultCost)
	if err != nil {
		return err
	}
	type object = map[string]any
	var passwords []object
	for _, u := range users {
		passwords = append(passwords, object{
			"email": u.Email, "username": u.Email, "userID": u.Email, "name": u.Name, "groups": u.Groups, "emailVerified": !u.Unverified, "hash": string(hash),
		})
	}
	config, err := json.Marshal(object{
		"issuer":           "http://" + address,
		"web":              object{"http": address},
		"storage":          object{"type": "memory"},
		"oauth2":           object{"skipApprovalScreen": true},
		"staticClients":    []object{{"id": ClientID, "name": "Ichor", "secret": ClientSecret, "redirectURIs": []string{redirectURL}}},
		"enablePasswordDB": true,
		"staticPasswords":  passwords,
	})
	if err != nil {
		return err
	}
	return os.WriteFile(file, config, 0o600)
}

func (s *Server) hasKeys(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Issuer+"/keys", nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", req.URL, resp.Status)
	}
	return nil
}

var formAction = regexp.MustCompile(`<form method="post" action="([^"]+)"`)

// SignIn opens a URL that redirects to Dex's form, sends the form as a user, and follows the redirects. It returns the
// application's last response, whatever its status; the caller closes the body. The client needs a jar for the application's cookies.
func (s *Server) SignIn(client *http.Client, start, email string) (*http.Response, error) {
	form, err := client.Get(start)
	if err != nil {
		return nil, err
	}
	defer form.Body.Close()
	page, err := io.ReadAll(form.Body)
	if err != nil {
		return nil, err
	}
	action := formAction.FindSubmatch(page)
	if action == nil || !s.answered(form) {
		return nil, fmt.Errorf("%s does not lead to Dex's form, but to %s: %s\n%s", start, form.Request.URL, form.Status, page)
	}
	target, err := form.Request.URL.Parse(html.UnescapeString(string(action[1])))
	if err != nil {
		return nil, err
	}
	resp, err := client.PostForm(target.String(), url.Values{"login": {email}, "password": {Password}})
	if err == nil && s.answered(resp) {
		_ = resp.Body.Close()
		return nil, fmt.Errorf("the sign-in of %s ends at Dex: %s", email, resp.Status)
	}
	return resp, err
}

func (s *Server) answered(resp *http.Response) bool {
	return "http://"+resp.Request.URL.Host == s.Issuer
}
