package cluster

import "testing"

// Records and running workflows have the digests of specs with addons that 7630e8e9 has rendered. An archive does not change them.
func TestDigestOfRenderedAddons(t *testing.T) {
	a := Addon{Name: "shop", Rendered: Rendering{From: "f", Installs: true, Manifest: Source{Ref: "r", SHA256: "s"}}}
	a.Rendered.Archive = Source{Ref: "a", SHA256: "b"}
	c := Cluster{Spec: Spec{Cloud: Cloud{Credentials: "env:A"}, Addons: []Addon{a}}}
	if got := c.Digest(); got != "a49e8d24c8eb51251e09903f6e8676f464c4ccfaf8dac6ed7e29be688bae26c0" {
		t.Error(got)
	}
	c.Spec.Network.AdminCIDRs = []string{"203.0.113.7/32"}
	if got := c.Digest(); got != "644d77b3c43f0ef90d4094790e4893415d74c8d84cda393d90260d12edfee066" {
		t.Error(got)
	}
}
