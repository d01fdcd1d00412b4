// Package dex runs the real Dex on loopback, as the OpenID Connect provider of a test.
package dex

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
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
	"golang.org/x/oauth2"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/selfsigned"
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
	Issuer string
	// CA is its certificate in PEM; empty without TLS.
	CA []byte

	client  *http.Client
	process *proc.Process
}

// Start returns a server that answers, without TLS. It ends with the test. program is the path of bin/tools/dex.
func Start(t testing.TB, program, redirectURL string, users ...User) *Server {
	t.Helper()
	return start(t, program, redirectURL, false, users)
}

// StartTLS is Start for Kubernetes, which accepts no other issuer.
func StartTLS(t testing.TB, program string, users ...User) *Server {
	t.Helper()
	return start(t, program, "http://127.0.0.1/", true, users)
}

func start(t testing.TB, program, redirectURL string, secure bool, users []User) *Server {
	t.Helper()
	if _, err := os.Stat(program); err != nil {
		t.Fatalf("%v; build it with: make bin/tools/dex", err)
	}
	address, err := proc.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	s, dir, web := &Server{Issuer: "http://" + address, client: http.DefaultClient}, t.TempDir(), object{"http": address}
	if secure {
		if web, err = s.secure(address, filepath.Join(dir, "tls.pem")); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "config.json")
	if err := writeConfig(file, s.Issuer, web, redirectURL, users); err != nil {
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

type object = map[string]any

// secure writes a certificate with its key, and returns Dex's settings for it.
func (s *Server) secure(address, file string) (object, error) {
	public, withKey, err := selfsigned.New("127.0.0.1")
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(public)
	s.Issuer, s.CA = "https://"+address, public
	s.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}}
	return object{"https": address, "tlsCert": file, "tlsKey": file}, errors.Join(err, os.WriteFile(file, withKey, 0o600))
}

// Token returns the ID token of a user, with email and groups.
func (s *Server) Token(ctx context.Context, email string) (string, error) {
	c := oauth2.Config{
		ClientID: ClientID, ClientSecret: ClientSecret, Endpoint: oauth2.Endpoint{TokenURL: s.Issuer + "/token"}, Scopes: []string{"openid", "email", "groups"},
	}
	token, err := c.PasswordCredentialsToken(context.WithValue(ctx, oauth2.HTTPClient, s.client), email, Password)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(token.Extra("id_token")), nil
}

func writeConfig(file, issuer string, web object, redirectURL string, users []User) error {
	// Dex refuses a lower cost.
	hash, err := bcrypt.GenerateFromPassword([]byte(Password), bcrypt.DefaultCost)
	if err != nil {
		return err
	}
	var passwords []object
	for _, u := range users {
		passwords = append(passwords, object{
			"email": u.Email, "username": u.Email, "userID": u.Email, "name": u.Name, "groups": u.Groups, "emailVerified": !u.Unverified, "hash": string(hash),
		})
	}
	config, err := json.Marshal(object{
		"issuer":           issuer,
		"web":              web,
		"storage":          object{"type": "memory"},
		"oauth2":           object{"skipApprovalScreen": true, "passwordConnector": "local"},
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
	resp, err := s.client.Do(req)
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
	return resp.Request.URL.Scheme+"://"+resp.Request.URL.Host == s.Issuer
}
