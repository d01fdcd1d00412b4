package openstack_test

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/openstack"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// overtaken returns the provider of a second worker. Its first PUT to a path with this part arrives after meanwhile has run.
func (w *project) overtaken(part string, meanwhile func()) *openstack.Provider {
	w.t.Helper()
	var reached atomic.Bool
	options := w.options
	options.HTTPClient = &http.Client{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, part) && !reached.Swap(true) {
			meanwhile()
		}
		return w.options.HTTPClient.Transport.RoundTrip(r)
	})}
	w.t.Cleanup(func() {
		if !reached.Load() {
			w.t.Errorf("the second worker has sent no PUT to %s", part)
		}
	})
	p, err := openstack.New(options)
	w.must(err)
	return p
}

// Octavia has no conditional update, so the later write wins. The watch of a node connects it until it has joined.
func TestTwoWorkersAdmitNodes(t *testing.T) {
	inProject(t, "a node that was overwritten is admitted again", sim.Options{}, func(t *testing.T, w *project) {
		w.build()
		first := w.create(w.request("a1"))
		var second cloud.Machine
		w.must(w.overtaken("/listeners/", func() { second = w.start("a2") }).ConnectMachines(t.Context(), workers))
		w.Finish()
		a1 := w.settled(first)
		w.wantAdmitted(adminRange, w.spec.CIDR, a1.Public+"/32", second.Public+"/32")
		w.delete(second.Ref)
		w.wantAdmitted(adminRange, w.spec.CIDR, a1.Public+"/32")
	})
	inProject(t, "a deleted node that was written back goes again", sim.Options{}, func(t *testing.T, w *project) {
		w.build()
		old, ref := w.start("a1"), w.create(w.request("a2"))
		w.must(w.overtaken("/listeners/", func() { w.delete(old.Ref) }).ConnectMachines(t.Context(), workers))
		w.Finish()
		w.wantAdmitted(adminRange, w.spec.CIDR, w.settled(ref).Public+"/32")
	})
}

func TestRemovedRangeThatWasWrittenBack(t *testing.T) {
	inProject(t, "is drift, and goes again", sim.Options{}, func(t *testing.T, w *project) {
		const next = "198.18.0.0/24"
		w.build()
		ref := w.create(w.request("a1"))
		w.must(w.overtaken("/listeners/", func() {
			w.spec.AllowedCIDRs = []string{next}
			w.build()
			w.Finish()
		}).ConnectMachines(t.Context(), workers))
		w.Finish()
		if found := w.deviations(nil); !slices.Contains(found, "still admits "+adminRange+" to the Kubernetes API") {
			t.Errorf("the deviations are %q", found)
		}
		w.build()
		w.wantAdmitted(next, w.spec.CIDR, w.settled(ref).Public+"/32")
	})
}

func TestTwoWorkersAssociateAnAddress(t *testing.T) {
	inProject(t, "both succeed", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		ref := w.create(w.request("a1"))
		w.Finish()
		w.must(w.overtaken("/floatingips/", func() { w.settled(ref) }).ConnectMachines(t.Context(), workers))
		m, err := w.p.GetMachine(t.Context(), ref)
		w.must(err)
		if f := w.only("floatingips"); m.State != cloud.MachineRunning || f.Text("fixed_ip_address") != m.Private ||
			strings.Count(f.Text("description"), " used") != 1 {
			t.Errorf("%+v has %v", m, f)
		}
	})
	inProject(t, "the other one replaces the machine", sim.Options{}, func(t *testing.T, w *project) {
		w.withoutEndpoint()
		ref := w.create(w.request("a1"))
		w.Finish()
		var next cloud.Machine
		late := w.overtaken("/floatingips/", func() {
			w.delete(ref)
			next = w.start("a2")
		})
		_ = late.ConnectMachines(t.Context(), workers) // its address is gone
		w.must(late.ConnectMachines(t.Context(), workers))
		if f := w.only("floatingips"); f.Text("floating_ip_address") != next.Public || f.Text("fixed_ip_address") != next.Private {
			t.Errorf("%+v has %v", next, f)
		}
	})
}

func TestTwoWorkersUploadAnImage(t *testing.T) {
	inProject(t, "the later one leaves it as it is", sim.Options{NoWebDownload: true}, func(t *testing.T, w *project) {
		spec := cloud.ImageSpec{Name: "talos", Arch: "amd64", URL: w.options.FactoryURL + "/image/talos.qcow2"}
		result, err := w.p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: shop, Create: true})
		w.must(err)
		late := w.overtaken("/file", func() {
			if _, err := w.p.GetImage(t.Context(), result.Image.ID); err != nil {
				t.Error(err)
			}
		})
		for _, want := range []cloud.ImageState{cloud.ImageImporting, cloud.ImageReady} {
			if now, err := late.GetImage(t.Context(), result.Image.ID); err != nil || now.State != want {
				t.Errorf("GetImage = %+v, %v, want %s", now, err, want)
			}
		}
		all := w.List("images")
		if made, n := all[len(all)-1], w.requests(http.MethodPut, "/file"); n != 2 || len(made.Texts("tags")) != 1 {
			t.Errorf("after %d uploads the image is %v", n, made)
		}
	})
}
