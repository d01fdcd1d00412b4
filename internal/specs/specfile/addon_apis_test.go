package specfile

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// An addon gets another digest, once, when an addon or a manifest brings an API for which its chart asks.
func TestAddonsFollowAPIs(t *testing.T) {
	const definition = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: b}, " +
		"spec: {group: example.com, names: {kind: B}, versions: [{name: v1}]}}"
	const addon = `{name: %s, namespace: apps, chart: {repository: "https://example.com", name: %[1]s, version: %s}}`
	before := fmt.Sprintf(addon, "asks", "1.0.0") + ", " + fmt.Sprintf(addon, "other", "2.0.0")
	for name, tc := range map[string]struct{ manifest, addons string }{
		"an addon":   {strings.TrimSpace(manifest), before + ", " + fmt.Sprintf(addon, "defines", "3.0.0")},
		"a manifest": {definition, before},
	} {
		f := &fixture{fakeCharts: &fakeCharts{archives: map[string]string{"1.0.0": "a", "2.0.0": "b", "3.0.0": "c"}}, documents: map[string][]byte{}}
		r, recorded := f.reader(), cluster.Spec{}
		r.Record = func(context.Context, string) (cluster.Record, error) {
			return cluster.Record{Phase: cluster.PhaseReady, Spec: recorded}, nil
		}
		r.Charts.Render = func(_ context.Context, r cluster.Release) (cluster.RenderedChart, error) {
			return map[string]cluster.RenderedChart{"asks": {AskedAPIs: []string{"example.com/v1/B"}}, "defines": {Manifest: []byte(definition)}}[r.Name], nil
		}
		apply := func(manifest, addons string) (asks, other string) {
			l, err := r.Read(t.Context(), fmt.Appendf(spec("inline: '"+manifest+"'"), "  addons: [%s]\n", addons))
			if err != nil {
				t.Fatal(err)
			}
			f.apply(t, l)
			recorded = l.WithDigests().Spec
			return recorded.Addons[0].Rendered.From, recorded.Addons[1].Rendered.From
		}
		asks, other := apply(strings.TrimSpace(manifest), before)
		limited := r
		limited.Charts.Render = func(ctx context.Context, release cluster.Release) (cluster.RenderedChart, error) {
			if release.Name == "asks" {
				return cluster.RenderedChart{}, overrunFault("it was not tried")
			}
			return r.Charts.Render(ctx, release)
		}
		if _, err := limited.Read(t.Context(), fmt.Appendf(spec("inline: '"+tc.manifest+"'"), "  addons: [%s]\n", tc.addons)); err == nil {
			t.Errorf("%s: a chart that was not rendered counts as one that asks for no API", name)
		}
		asksThen, otherThen := apply(tc.manifest, tc.addons)
		if again, _ := apply(tc.manifest, tc.addons); asksThen == asks || otherThen != other || again != asksThen {
			t.Errorf("%s: the digest is %.8s, %.8s, %.8s; that of the other addon %.8s, %.8s", name, asks, asksThen, again, other, otherThen)
		}
	}
}
