// Package people signs people in to a server without an issuer, by writing their sign-ins into its store, and sends their requests to its
// handler without a network. So it works in simulated time.
package people

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/service/remote"
)

// The settings that the server must have. The issuer has a port that cannot exist, so no request for it leaves the process.
const (
	URL      = "https://ichor.invalid"
	Issuer   = "https://127.0.0.1:99999"
	ClientID = "ichor"
)

// Person has signed in with a browser and with the command line.
type Person struct {
	access.Person
	// Token is that of the command line, and Cookie the browser's header. Both are empty for a stranger.
	Token, Cookie string

	t      testing.TB
	server http.Handler
}

// Stranger has not signed in.
func Stranger(t testing.TB, server http.Handler) *Person { return &Person{t: t, server: server} }

// SignIn signs NAME@example.com in, for signin.Lifetime.
func SignIn(t testing.TB, server http.Handler, store audit.Store, name string, groups ...string) *Person {
	t.Helper()
	p := Stranger(t, server)
	p.Person = access.Person{Issuer: Issuer, Subject: name, Name: name, Email: name + "@example.com", EmailVerified: true, Groups: groups}
	s := signin.Session{Person: p.Person, Expires: time.Now().Add(signin.Lifetime)}
	p.Cookie = "__Host-ichor-443-session=" + Write(t, store, ClientID, s)
	s.Terminal = true
	p.Token = Write(t, store, ClientID, s)
	return p
}

// Write writes a sign-in in its stored format, which releases must keep reading.
func Write(t testing.TB, store audit.Store, clientID string, s signin.Session) (token string) {
	t.Helper()
	folder, secret := cluster.Digest([]byte(s.Person.ID()))[:16], rand.Text()
	body, err := json.Marshal(map[string]any{
		"person": s.Person, "expires": s.Expires, "terminal": s.Terminal, "warnings": s.Warnings, "realm": s.Person.Issuer + " " + clientID,
	})
	if err == nil {
		key := fmt.Sprintf("sign-ins/%s/%d-%s", folder, s.Expires.Unix(), cluster.Digest([]byte(secret)))
		err = store.CreateObject(t.Context(), key, secrets.NewValue(body))
	}
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s.%d.%s", folder, s.Expires.Unix(), secret)
}

// Answer is what the server has sent.
type Answer struct {
	Status int
	Header http.Header
	Body   string
}

// Send sends a request with the token if it is a call of the API, and else with the cookie. header has names and values in turn.
func (p *Person) Send(method, path, body string, header ...string) Answer {
	r := httptest.NewRequestWithContext(p.t.Context(), method, URL+path, strings.NewReader(body))
	if call := strings.HasPrefix(path, remote.Prefix); call && p.Token != "" {
		r.Header.Set("Authorization", "Bearer "+p.Token)
	} else if !call {
		r.Header.Set("Cookie", p.Cookie)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i+1 < len(header); i += 2 {
		if r.Header.Set(header[i], header[i+1]); header[i] == "Host" {
			r.Host = header[i+1]
		}
	}
	w := httptest.NewRecorder()
	p.server.ServeHTTP(w, r)
	return Answer{w.Code, w.Header(), w.Body.String()}
}

// Call calls the API, such as "skip-node", with JSON.
func (p *Person) Call(name, request string) Answer {
	return p.Send(http.MethodPost, remote.Prefix+name, request)
}

// Get opens a page.
func (p *Person) Get(path string) Answer { return p.Send(http.MethodGet, path, "") }

// Post sends a form of one of the server's pages.
func (p *Person) Post(path string, form url.Values) Answer {
	return p.Send(http.MethodPost, path, form.Encode(), "Sec-Fetch-Site", "same-origin")
}

// Wants makes a call whose answer must have a status and contain some texts.
func (p *Person) Wants(status int, name, request string, texts ...string) Answer {
	p.t.Helper()
	a := p.Call(name, request)
	for _, text := range append(texts, "") {
		if a.Status != status || !strings.Contains(a.Body, text) {
			p.t.Fatalf("%s: %s %.300s is answered with %d, want %d and %q:\n%s", p.Name, name, request, a.Status, status, text, a.Body)
		}
	}
	return a
}

// Read makes a call that must succeed, and returns its answer.
func Read[A any](p *Person, name, request string) (out A) {
	p.t.Helper()
	if err := json.Unmarshal([]byte(p.Wants(http.StatusOK, name, request).Body), &out); err != nil {
		p.t.Fatal(err)
	}
	return out
}

// Transport lets a client reach a handler.
type Transport struct{ http.Handler }

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r, w := r.Clone(r.Context()), httptest.NewRecorder()
	if r.Host = r.URL.Host; r.Body == nil {
		r.Body = http.NoBody
	}
	t.ServeHTTP(w, r)
	return w.Result(), r.Context().Err()
}
