package specfile

import (
	"context"
	"io/fs"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestDocumentsThatExpandTooFarAreRefused(t *testing.T) {
	// The aliases add about 1000 values for each of times.
	aliases := func(times int) string {
		return "{a: &a [" + strings.Repeat("x,", 1000) + "], b: [" + strings.Repeat("*a,", times) + "]}"
	}
	patch := func(name string, times int) string {
		return "cluster: {apiServer: {admissionControl: [{name: " + name + ", configuration: " + aliases(times) + "}]}}"
	}
	object := "apiVersion: v1\nkind: Thing\nmetadata: {name: a}\nspec: " + aliases(200)
	plain := string(spec("inline: '" + strings.TrimSpace(manifest) + "'"))
	patched := func(list string) string { return strings.Replace(plain, oldTalos, oldTalos+", patches: "+list, 1) }
	charts := Charts{
		Fetch: func(context.Context, cluster.Chart, fs.FS, func(*url.URL) bool) ([]byte, error) {
			return []byte("an archive"), nil
		},
		Render: func(context.Context, cluster.Release) (cluster.RenderedChart, error) {
			return cluster.RenderedChart{Name: "web", Version: "1.0.0"}, nil
		},
	}
	for name, tc := range map[string]struct{ spec, file, field, want string }{
		"a patch":    {patched("[{file: f}]"), patch("X", 200), "spec.talos.patches[0]", "cluster.apiServer.admissionControl[0].configuration.b[99] (line 1)"},
		"a manifest": {string(spec("file: f")), object, "spec.manifests[0]", "spec.b[99] (line 4)"},
		"values": {
			plain + "  addons: [{name: web, namespace: web, chart: {file: chart}, values: [{file: f}]}]\n", aliases(200),
			"spec.addons[0].values[0]", "b[99] (line 1)",
		},
		"an inline manifest": {
			patched("[{file: f}]"), "cluster: {inlineManifests: [{name: m, contents: " + strconv.Quote(object) + "}]}",
			"spec.talos.patches[0]", "its inline manifest m: in the document, spec.b[99] (line 4)",
		},
		"the patches of one config": {patched("[{file: small}, {file: f}]"), patch("Y", 99), "spec.talos.patches[1]", "configuration.b[98] (line 1)"},
	} {
		t.Run(name, func(t *testing.T) {
			files := fstest.MapFS{"f": {Data: []byte(tc.file)}, "small": {Data: []byte(patch("X", 1))}}
			problems, _ := verdict(t, Reader{Files: files, Charts: charts}, tc.spec)
			wantReasons(t, problems, tc.want+": makes the document too large with its aliases expanded")
			if !problems.Has(tc.field) {
				t.Errorf("no problem at %s: %v", tc.field, problems)
			}
		})
	}
}
