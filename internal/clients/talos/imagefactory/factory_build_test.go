package imagefactory_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
)

func TestBuildImage(t *testing.T) {
	f := startFactory(t)
	target := imagefactory.Target{Platform: "openstack", Arch: "amd64", Format: "qcow2"}
	for url, want := range map[string]fault.Kind{
		f.AssetURL(plainSchematic, "v1.13.5", target):  "",
		f.AssetURL(plainSchematic, "v1.13.99", target): fault.Invalid,
		"https://images.example/talos.qcow2":           "", // not asked
	} {
		if err := f.BuildImage(t.Context(), url); fault.KindOf(err) != want {
			t.Errorf("%s: %v", url, err)
		}
	}
	// What is sent to where the factory keeps it is built.
	s := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodHead {
			t.Errorf("%s %s downloads the image", r.Method, r.URL)
		}
		rw.Header().Set("Location", "http://store.invalid/")
		rw.WriteHeader(http.StatusFound)
	}))
	defer s.Close()
	if err := (imagefactory.Factory{URL: s.URL}).BuildImage(t.Context(), s.URL+"/image/x"); err != nil {
		t.Error(err)
	}
}
