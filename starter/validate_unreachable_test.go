package starter

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestValidateWarnsOfAnUnreachableHost(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/missing") {
			panic(http.ErrAbortHandler) // no answer
		}
		http.NotFound(w, r)
	}))
	defer server.Close()
	pinned := ", sha256: " + strings.Repeat("a", 64)
	for field, text := range map[string]string{
		"spec.addons[0]":        "  addons: [{name: web, namespace: web, chart: {repository: 'URL', name: web, version: 1.0.0" + pinned + "}}]\n  talos:",
		"spec.talos.patches[0]": "  talos:\n    patches: [{url: 'URL'" + pinned + "}]",
	} {
		file := specWithManifest(t, manifestText)
		edit(t, file, "  talos:", strings.Replace(text, "URL", server.URL+"/silent", 1))
		out, _ := ichor(t, report.ExitOK, "validate", "-f", file)
		opstest.WantText(t, out, field, "was not checked")
		ichor(t, report.ExitInvalid, "spec", "publish", "-f", file)

		edit(t, file, "/silent", "/missing")
		ichor(t, report.ExitInvalid, "validate", "-f", file)
	}
}
