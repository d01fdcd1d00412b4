package download

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/proc"
)

func TestDo(t *testing.T) {
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	mux.HandleFunc("/file", func(http.ResponseWriter, *http.Request) {})
	mux.Handle("/moved", http.RedirectHandler("/file", http.StatusFound))
	mux.Handle("/loop", http.RedirectHandler("/loop", http.StatusFound))
	secure := httptest.NewTLSServer(http.RedirectHandler(server.URL+"/file", http.StatusFound))
	t.Cleanup(secure.Close)
	former := http.DefaultTransport
	http.DefaultTransport = secure.Client().Transport // trusts the certificate
	t.Cleanup(func() { http.DefaultTransport = former })

	only := func(path string) func(*url.URL) bool { return func(u *url.URL) bool { return u.Path == path } }
	for name, tc := range map[string]struct {
		url    string
		allows func(*url.URL) bool
		says   string // empty for success
	}{
		"a file":           {url: server.URL + "/file"},
		"it has moved":     {url: server.URL + "/moved"},
		"to there":         {url: server.URL + "/moved", allows: only("/file")},
		"not allowed":      {url: server.URL + "/moved?token=secret", allows: only("/moved"), says: "which is not allowed"},
		"too often":        {url: server.URL + "/loop?token=secret", says: "redirects too often"},
		"less secure":      {url: secure.URL + "/?token=secret", says: "from https to http"},
		"without a server": {url: "http://" + proc.Refusing(t) + "/?token=secret", says: "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, tc.url, nil)
			if err != nil {
				t.Fatal(err)
			}
			resp, err := Do(req, tc.allows)
			if err == nil {
				defer resp.Body.Close()
			}
			if (err == nil) != (tc.says == "") || err != nil && (!strings.Contains(err.Error(), tc.says) || strings.Contains(err.Error(), "secret")) {
				t.Errorf("%v, want %q", err, tc.says)
			}
		})
	}
}
