package signin

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/access"
)

const (
	issuerTimeout = 10 * time.Second
	// rediscover is the pause after a discovery that failed, so that visitors cannot flood the issuer.
	rediscover = 5 * time.Second
	// longestClaim is OIDC's limit for a subject.
	longestClaim = 255
)

// issuer is the OIDC provider.
type issuer struct {
	c           Config
	redirectURL string
	client      *http.Client

	mu       sync.Mutex
	found    *discovered
	failedAt time.Time
}

type discovered struct {
	oauth    *oauth2.Config
	verifier *oidc.IDTokenVerifier
}

func newIssuer(c Config, redirectURL string) (*issuer, error) {
	const op = "check the issuer"
	if u, err := url.Parse(c.Issuer); err != nil || !protected(u) || u.User != nil {
		return nil, fault.New(fault.Invalid, op, "its URL must be like https://login.example.com; http is allowed only on loopback")
	}
	if c.ClientID == "" {
		return nil, fault.New(fault.Invalid, op, "a client id is required; register a client there with the redirect URI %s", redirectURL)
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}
	if c.IssuerCA != "" {
		pem, err := os.ReadFile(c.IssuerCA)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, "read the issuer's CA", err)
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(pem) {
			return nil, fault.New(fault.Invalid, "read the issuer's CA", "%s has no certificate in PEM", c.IssuerCA)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return &issuer{c: c, redirectURL: redirectURL, client: &http.Client{Transport: transport, Timeout: issuerTimeout}}, nil
}

// failure logs the cause, which is not for strangers.
func (i *issuer) failure(kind fault.Kind, what string, cause any) error {
	i.c.Log.Warn(what, "issuer", i.c.Issuer, "error", cause)
	return fault.New(kind, "", "%s; try again, or look for the cause in the server's log", what)
}

func (i *issuer) discover(ctx context.Context) (*discovered, error) {
	const what = "the issuer's configuration cannot be read"
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.found != nil {
		return i.found, nil
	}
	if i.c.Now().Sub(i.failedAt).Abs() < rediscover {
		return nil, fault.New(fault.Unavailable, "", "%s; try again in a few seconds", what)
	}
	// A visitor who leaves must not make the discovery fail for others.
	provider, err := oidc.NewProvider(oidc.ClientContext(context.WithoutCancel(ctx), i.client), i.c.Issuer)
	var offers struct {
		Scopes []string `json:"scopes_supported"`
	}
	if err == nil {
		err = provider.Claims(&offers)
	}
	if err != nil {
		i.failedAt = i.c.Now()
		return nil, i.failure(fault.Unavailable, what, err)
	}
	scopes := slices.Clone(i.c.Scopes)
	if len(scopes) == 0 {
		// Dex sends groups only for this scope. Issuers that do not know it may refuse it.
		if scopes = []string{"email", "profile"}; slices.Contains(offers.Scopes, "groups") {
			scopes = append(scopes, "groups")
		}
	}
	if !slices.Contains(scopes, oidc.ScopeOpenID) {
		scopes = slices.Insert(scopes, 0, oidc.ScopeOpenID)
	}
	i.found = &discovered{
		oauth: &oauth2.Config{
			ClientID: i.c.ClientID, ClientSecret: i.c.ClientSecret.RevealString(), Endpoint: provider.Endpoint(), RedirectURL: i.redirectURL, Scopes: scopes,
		},
		verifier: provider.Verifier(&oidc.Config{ClientID: i.c.ClientID, Now: i.c.Now}),
	}
	return i.found, nil
}

func (i *issuer) authURL(ctx context.Context, f flow) (string, error) {
	d, err := i.discover(ctx)
	if err != nil {
		return "", err
	}
	return d.oauth.AuthCodeURL(f.state(), oidc.Nonce(f.nonce()), oauth2.S256ChallengeOption(f.verifier())), nil
}

// person exchanges a code, verifies the ID token, and keeps none of the issuer's tokens.
func (i *issuer) person(ctx context.Context, f flow, code string) (access.Person, error) {
	d, err := i.discover(ctx)
	if err != nil {
		return access.Person{}, err
	}
	ctx = oidc.ClientContext(ctx, i.client)
	tokens, err := d.oauth.Exchange(ctx, code, oauth2.VerifierOption(f.verifier()))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		// The body may repeat the request, with the client's secret.
		return access.Person{}, i.failure(fault.Unauthorized, "the issuer refused the code", refusal.Response.Status+" "+refusal.ErrorCode)
	} else if err != nil {
		return access.Person{}, i.failure(fault.Unavailable, "the issuer does not answer", err)
	}
	raw, _ := tokens.Extra("id_token").(string)
	token, err := d.verifier.Verify(ctx, raw)
	var claims map[string]any
	if err == nil {
		err = token.Claims(&claims)
	}
	if err == nil {
		err = i.checkToken(token, claims, f)
	}
	if err != nil {
		return access.Person{}, i.failure(fault.Unauthorized, "the issuer's ID token is not valid", err)
	}
	return i.personOf(token, claims), nil
}

// checkToken has the checks that the library leaves to its caller.
func (i *issuer) checkToken(token *oidc.IDToken, claims map[string]any, f flow) error {
	switch party, named := claims["azp"]; {
	case token.Nonce != f.nonce():
		return errors.New("it has another nonce")
	case named && party != i.c.ClientID:
		return errors.New("it was issued to another client")
	case claimText(token.Subject) == "":
		return errors.New("it has no usable subject")
	}
	return nil
}

// claimText returns a claim that is a short text on one line. Others are dropped, since a shortened one might match another's grant.
func claimText(claim any) string {
	text, _ := claim.(string)
	if len(text) > longestClaim || strings.ContainsFunc(text, unicode.IsControl) {
		return ""
	}
	return text
}

func (i *issuer) personOf(token *oidc.IDToken, claims map[string]any) access.Person {
	p := access.Person{
		Issuer: i.c.Issuer, Subject: token.Subject, Email: claimText(claims["email"]),
		Name: cmp.Or(claimText(claims["name"]), claimText(claims["preferred_username"])),
		// Some issuers send a text.
		EmailVerified: claims["email_verified"] == true || claims["email_verified"] == "true",
	}
	claim := claims[cmp.Or(i.c.GroupsClaim, "groups")]
	groups, isList := claim.([]any)
	if !isList {
		groups = []any{claim}
	}
	for _, g := range groups {
		if name := claimText(g); name != "" {
			p.Groups = append(p.Groups, name)
		}
	}
	return p
}
