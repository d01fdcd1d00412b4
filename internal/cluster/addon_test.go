package cluster

import "testing"

// Records and running workflows have the digests of specs with addons that 7630e8e9 has rendered. An archive does not change them.
func TestDigestOfRenderedAddons(t *testing.T) {
	a := Addon{Name: "shop", Rendered: Rendering{From: "f", Installs: true, Manifest: Source{Ref: "r", SHA256: "s"}}}
	a.Rendered.Archive = Source{Ref: "a", SHA256: "b"}
	if got := (Cluster{Spec: Spec{Addons: []Addon{a}}}).Digest(); got != "d72642c928c58dcc467c5302b032ce4f65c4f32651d34df3480258e2d3e228ce" {
		t.Error(got)
	}
}
