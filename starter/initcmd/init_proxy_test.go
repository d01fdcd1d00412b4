package initcmd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// Behind a proxy, nodes see two addresses: the worker's first connection is direct, and its API clients use the proxy.
func TestInitBehindAProxy(t *testing.T) {
	const own, proxys = "198.51.100.7", "192.0.2.80"
	for name, tc := range map[string]struct {
		direct, proxied, noProxy string // without an address, the service fails
		ranges, says             string
	}{
		"two addresses":   {direct: own, proxied: proxys, ranges: "[" + own + "/32, " + proxys + "/32]", says: "the proxy's address " + proxys},
		"one address":     {direct: own, proxied: own, ranges: "[" + own + "/32]"},
		"an unused proxy": {direct: own, proxied: proxys, noProxy: "*", ranges: "[" + own + "/32]"},
		"only direct":     {direct: own, ranges: "[" + own + "/32]", says: "add it to adminCIDRs"},
		"only the proxy":  {proxied: proxys, says: "without the proxy"},
	} {
		t.Run(name, func(t *testing.T) {
			proxy := httptest.NewServer(&httputil.ReverseProxy{
				Transport: &http.Transport{DisableKeepAlives: true}, Rewrite: func(r *httputil.ProxyRequest) { r.Out.Header.Set("Via", "proxy") },
			})
			defer proxy.Close()
			r := initTrial{
				env: map[string]string{"https_proxy": strings.Replace(proxy.URL, "//", "//user:canary@", 1), "NO_PROXY": tc.noProxy},
				address: func(w http.ResponseWriter, req *http.Request) {
					fmt.Fprint(w, map[string]string{"": tc.direct, "proxy": tc.proxied}[req.Header.Get("Via")])
				},
			}
			_, err := r.try(t, nil, "--cloud cloudscale")
			said := fmt.Sprint(r.screen.String(), err)
			opstest.WantText(t, said, tc.says)
			if strings.Contains(said, "canary") || (err == nil) != (tc.ranges != "") {
				t.Fatal(said)
			}
			if err == nil {
				opstest.WantText(t, writtenSpec(t), "adminCIDRs: "+tc.ranges)
			}
		})
	}
}
