package worker

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
)

// A spec that was sent with the temporal CLI has passed no command of Ichor.
func TestCheckCompletesAShortSpec(t *testing.T) {
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + t.TempDir() + "/store"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	c, _, err := decode.Cluster([]byte(`{"apiVersion": "ichor.dev/v1alpha1", "kind": "Cluster", "metadata": {"name": "demo"}, "spec": {
		"cloud": {"provider": "cloudscale", "zone": "lpg1"}, "talos": {"version": "v1.13.5"}, "kubernetes": {"version": "v1.36.3"},
		"network": {"adminCIDRs": ["192.0.2.0/24"]}, "controlPlane": {"replicas": 1, "flavor": "flex-4-2"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	got, digest, err := adapter.Checker{Store: st}.Check(t.Context(), c)
	if err != nil || len(got.Spec.Manifests) != 1 || len(got.Spec.Secrets) != 1 {
		t.Fatalf("got %+v, %v; want a manifest and a Secret", got.Spec, err)
	}
	if _, err := st.GetBody(t.Context(), got.Spec.Manifests[0].Ref, got.Spec.Manifests[0].SHA256); err != nil {
		t.Errorf("the manifest is not stored: %v", err)
	}
	for _, again := range []cluster.Cluster{c, got} {
		if _, same, err := (adapter.Checker{Store: st}).Check(t.Context(), again); err != nil || same != digest {
			t.Errorf("checked again: digest %s, want %s; %v", same, digest, err)
		}
	}
}
