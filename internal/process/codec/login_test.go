package codec_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	commonpb "go.temporal.io/api/common/v1"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/codec"
)

// issuer signs people in, as the login of a Temporal UI does.
type issuer struct {
	*httptest.Server
	t    *testing.T
	keys jose.JSONWebKeySet // that it shows
}

func newIssuer(t *testing.T) *issuer {
	t.Helper()
	i := &issuer{t: t}
	mux := http.NewServeMux()
	answer := func(w http.ResponseWriter, v any) {
		if err := json.NewEncoder(w).Encode(v); err != nil {
			t.Error(err)
		}
	}
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys"})
	})
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) { answer(w, i.keys) })
	i.Server = httptest.NewServer(mux)
	t.Cleanup(i.Close)
	return i
}

// key is a new key, which is not shown yet.
func (i *issuer) key(id string) jose.JSONWebKey {
	i.t.Helper()
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		i.t.Fatal(err)
	}
	return jose.JSONWebKey{Key: secret, KeyID: id, Algorithm: string(jose.ES256), Use: "sig"}
}

func (i *issuer) token(k jose.JSONWebKey, change func(*jwt.Claims)) string {
	i.t.Helper()
	s, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(k.Algorithm), Key: k}, nil)
	if err != nil {
		i.t.Fatal(err)
	}
	c := jwt.Claims{Issuer: i.URL, Subject: "ada", Audience: jwt.Audience{"temporal-ui"}, Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour))}
	if change != nil {
		change(&c)
	}
	out, err := jwt.Signed(s).Claims(c).Serialize()
	if err != nil {
		i.t.Fatal(err)
	}
	return out
}

// The Temporal UI sends what its user was signed in with, and nothing else.
func TestWhoIsSignedInMayRead(t *testing.T) {
	i := newIssuer(t)
	k := i.key("a")
	i.keys.Keys = []jose.JSONWebKey{k.Public()}
	other := i.key("a")
	shared := jose.JSONWebKey{Key: []byte(strings.Repeat("s", 32)), KeyID: "a", Algorithm: string(jose.HS256)}
	good := i.token(k, nil)
	p, err := protojson.Marshal(&commonpb.Payloads{Payloads: []*commonpb.Payload{encode(t, dataConverter(t, key(t, 1)), canary)}})
	if err != nil {
		t.Fatal(err)
	}
	const ui = "https://temporal.example.com"
	h, err := codec.Handler(codec.ServerOptions{
		Keys: []codec.Key{key(t, 1)}, Origins: []string{ui}, Login: codec.Login{Issuer: i.URL, Audiences: []string{"other", "temporal-ui"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		access, id string
		want       int
	}{
		"access token":               {good, "", 200},
		"id token":                   {"opaque", good, 200},
		"token for another audience": {i.token(k, func(c *jwt.Claims) { c.Audience = jwt.Audience{"graph"} }), "", 401},
		"expired":                    {i.token(k, func(c *jwt.Claims) { c.Expiry = jwt.NewNumericDate(time.Now().Add(-time.Hour)) }), "", 401},
		"never expires":              {i.token(k, func(c *jwt.Claims) { c.Expiry = nil }), "", 401},
		"of another issuer":          {i.token(k, func(c *jwt.Claims) { c.Issuer = "https://evil.example" }), "", 401},
		"signed by another key":      {i.token(other, nil), "", 401},
		"signed by a shared word":    {i.token(shared, nil), "", 401},
		"with a key that is new":     {i.token(i.key("b"), nil), "", 401},
		"nothing":                    {"", "", 401},
		"an id token all by itself":  {"", good, 401},
	} {
		t.Run(name, func(t *testing.T) {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/shop/decode", strings.NewReader(string(p)))
			r.Host = "codec.example.com"
			r.Header.Set("Origin", ui)
			if tc.access != "" {
				r.Header.Set("Authorization", "Bearer "+tc.access)
			}
			r.Header.Set("Authorization-Extras", tc.id)
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if w.Code != tc.want || strings.Contains(w.Body.String(), canary) {
				t.Errorf("status %d, want %d: %s", w.Code, tc.want, w.Body)
			}
		})
	}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodOptions, "/shop/decode", nil)
	r.Header.Set("Origin", ui)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	if allowed := w.Header().Get("Access-Control-Allow-Headers"); !strings.Contains(allowed, "authorization-extras") {
		t.Errorf("a browser may not send what the UI sends: %s", allowed)
	}
}

// A caller that goes away does not keep others out.
func TestImpatientCaller(t *testing.T) {
	i := newIssuer(t)
	k := i.key("a")
	i.keys.Keys = []jose.JSONWebKey{k.Public()}
	h, err := codec.Handler(codec.ServerOptions{Keys: []codec.Key{key(t, 1)}, Login: codec.Login{Issuer: i.URL, Audiences: []string{"temporal-ui"}}})
	if err != nil {
		t.Fatal(err)
	}
	gone, leave := context.WithCancel(t.Context())
	leave()
	for _, ctx := range []context.Context{gone, t.Context()} {
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/shop/decode", strings.NewReader("{}"))
		r.Header.Set("Authorization", "Bearer "+i.token(k, nil))
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, r); ctx != gone && w.Code != http.StatusOK {
			t.Errorf("status %d: %s", w.Code, w.Body)
		}
	}
}

func TestLoginsThatLetAnybodyIn(t *testing.T) {
	for name, l := range map[string]codec.Login{
		"no audience": {Issuer: "https://login.example.com"},
		"no issuer":   {Audiences: []string{"temporal-ui"}},
		"clear text":  {Issuer: "http://login.example.com", Audiences: []string{"temporal-ui"}},
		"no URL":      {Issuer: "login", Audiences: []string{"temporal-ui"}},
	} {
		if _, err := codec.Handler(codec.ServerOptions{Keys: []codec.Key{key(t, 1)}, Login: l}); !fault.Is(err, fault.Invalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
