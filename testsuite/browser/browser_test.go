//go:build systems

package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image/png"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/ichor-project/ichor/testsuite/dex"
)

// application serves a page that sends strangers to Dex, and shows the claims of the others.
func application(t *testing.T, users ...dex.User) (url string, issuer *dex.Server) {
	t.Helper()
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	callback := server.URL + "/callback"
	issuer = dex.Start(t, "../../bin/tools/dex", callback, users...)
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) {
		cookie, err := r.Cookie("token")
		if err != nil {
			query := "response_type=code&scope=openid+email+profile+groups&client_id=" + dex.ClientID + "&redirect_uri=" + callback
			http.Redirect(w, r, issuer.Issuer+"/auth?"+query, http.StatusFound)
			return
		}
		token, err := jose.ParseSigned(cookie.Value, []jose.SignatureAlgorithm{jose.RS256})
		if err != nil {
			t.Error(err)
			return
		}
		fmt.Fprintf(w, `%s<p id="claims">%s</p>`, head, token.UnsafePayloadWithoutVerification())
	})
	mux.HandleFunc("/callback", func(w http.ResponseWriter, r *http.Request) {
		resp, err := http.PostForm(issuer.Issuer+"/token", map[string][]string{
			"grant_type": {"authorization_code"}, "code": {r.FormValue("code")}, "redirect_uri": {callback},
			"client_id": {dex.ClientID}, "client_secret": {dex.ClientSecret},
		})
		if err != nil {
			t.Error(err)
			return
		}
		defer resp.Body.Close()
		var tokens struct {
			ID string `json:"id_token"`
		}
		if err := json.NewDecoder(resp.Body).Decode(&tokens); err != nil {
			t.Error(err)
		}
		http.SetCookie(w, &http.Cookie{Name: "token", Value: tokens.ID})
		http.Redirect(w, r, "/", http.StatusFound)
	})
	return server.URL, issuer
}

// Without an icon, the browser asks for /favicon.ico.
const head = `<!DOCTYPE html><meta name="viewport" content="width=device-width"><link rel="icon" href="data:,"><style>p {overflow-wrap: anywhere}</style>`

func contains(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in:\n%s", want, text)
		}
	}
}

func TestSignIn(t *testing.T) {
	url, issuer := application(t,
		dex.User{Email: "ada@example.com", Name: "Ada", Groups: []string{"platform", "shop"}}, dex.User{Email: "bob@example.com", Unverified: true})
	b := Start(t, url, issuer.Issuer)

	ada := b.NewPage(t)
	if status := ada.Open(url); status != http.StatusOK || !strings.HasPrefix(ada.URL(), issuer.Issuer) {
		t.Fatalf("status %d at %s, want Dex's form", status, ada.URL())
	}
	ada.Type(dex.EmailField, "ada@example.com")
	ada.Type(dex.PasswordField, dex.Password)
	ada.ClickText("Login")
	contains(t, ada.Text("#claims"), `"name":"Ada"`, `"groups":["platform","shop"]`, `"email_verified":true`)

	// Bob does not have Ada's cookie, so he gets the form.
	bob := b.NewPage(t)
	bob.SetViewport(Phone)
	bob.SetDark(true)
	bob.SetScripts(false)
	bob.Open(url)
	if Evaluate[bool](bob, `document.querySelector("form").onsubmit !== null`) {
		t.Error("the script of Dex's form has run")
	}
	bob.Type(dex.EmailField, "bob@example.com")
	bob.Press(Tab + dex.Password + Enter)
	bob.WaitText(`"email_verified":false`)
	for p, want := range map[*Page]bool{ada: false, bob: true} {
		if dark := Evaluate[bool](p, `matchMedia("(prefers-color-scheme: dark)").matches`); dark != want {
			t.Errorf("dark is %t, want %t", dark, want)
		}
	}

	Evaluate[string](bob, `document.body.style.height = "2000px"`)
	file := filepath.Join(t.TempDir(), "pictures", "phone.png")
	bob.Screenshot(file)
	picture, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if size, err := png.DecodeConfig(bytes.NewReader(picture)); err != nil || int64(size.Width) != Phone.Width || size.Height < 2000 {
		t.Errorf("the picture has %d by %d pixels (%v), want the whole page on a phone", size.Width, size.Height, err)
	}
}

func TestSignInWithoutBrowser(t *testing.T) {
	url, issuer := application(t, dex.User{Email: "ada@example.com", Groups: []string{"shop"}})
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Jar: jar}
	if _, err := issuer.SignIn(client, url, "nobody@example.com"); err == nil {
		t.Error("an unknown user has signed in")
	}
	resp, err := issuer.SignIn(client, url, "ada@example.com")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	contains(t, string(page), `"name":"ada@example.com"`, `"groups":["shop"]`)
}

// recorder is a test whose errors are collected.
type recorder struct {
	testing.TB
	errors []string
}

func (r *recorder) Errorf(format string, args ...any) {
	r.errors = append(r.errors, fmt.Sprintf(format, args...))
}

func TestProblemsFailTheTest(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer other.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintf(w, `%s<meta http-equiv="Content-Security-Policy" content="style-src 'none'"><style>p {color: red}</style>
			<img src="/missing"><img src="/allowed"><img src="%s/picture">
			<script>console.log("harmless"); console.error("complaint"); alert("question"); throw new Error("thrown")</script>`, head, other.URL)
	}))
	defer server.Close()
	b, r := Start(t, server.URL), &recorder{}
	t.Run("page", func(t *testing.T) {
		r.TB = t
		p := b.NewPage(r)
		p.AllowFailedLoads("/allowed")
		p.Open(server.URL)
	})
	contains(t, strings.Join(r.errors, "\n"), "Content Security Policy", "/missing", "has not named: "+other.URL, "complaint", "question", "thrown")
	if slices.ContainsFunc(r.errors, func(e string) bool { return strings.Contains(e, "harmless") || strings.Contains(e, "/allowed") }) {
		t.Errorf("too much is reported:\n%s", strings.Join(r.errors, "\n"))
	}
}
