package project

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = time.Minute

// fakeBooter is a booter that remembers what happened to its machines.
type fakeBooter struct {
	mu     sync.Mutex
	events []string
	specs  map[string]guest.Server
}

type fakeGuest struct {
	fakeBooter *fakeBooter
	name       string
}

func (p *fakeBooter) note(name, event string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events = append(p.events, name+" "+event)
}

func (p *fakeBooter) log(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []string
	for _, e := range p.events {
		if n, what, _ := strings.Cut(e, " "); n == name {
			out = append(out, what)
		}
	}
	return strings.Join(out, " ")
}

func (p *fakeBooter) spec(name string) guest.Server {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.specs[name]
}

func (p *fakeBooter) Boot(s guest.Server) guest.Guest {
	p.mu.Lock()
	p.specs[s.Name] = s
	p.mu.Unlock()
	p.note(s.Name, "boot")
	return fakeGuest{p, s.Name}
}

func (g fakeGuest) PowerOn()      { g.fakeBooter.note(g.name, "on") }
func (g fakeGuest) PowerOff()     { g.fakeBooter.note(g.name, "off") }
func (g fakeGuest) Reboot()       { g.fakeBooter.note(g.name, "reboot") }
func (g fakeGuest) Destroy()      { g.fakeBooter.note(g.name, "destroy") }
func (g fakeGuest) Log() []string { return []string{g.name + " booted"} }

const talosURL = "/image/abc/v1.13.5/openstack-amd64.raw"

// newProject returns a fast world with a Talos image, and the image's UUID. It is in memory, for a
// test in simulated time.
func newProject(t *testing.T, change func(*Options)) (*Project, *fakeBooter, string) {
	t.Helper()
	network := &memnet.Network{}
	images := network.Server(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, ".xz"):
			_, _ = rw.Write([]byte("\xfd7zXZ\x00")) // the client shows what is missing
		case strings.HasSuffix(r.URL.Path, ".qcow2"):
			_, _ = rw.Write([]byte("QFI\xfb…")) // likewise
		case strings.HasSuffix(r.URL.Path, ".raw"):
			_, _ = rw.Write([]byte("raw disk")) // likewise
		default:
			http.NotFound(rw, r)
		}
	}))
	p := &fakeBooter{specs: map[string]guest.Server{}}
	o := Options{
		Speed: 5000, LoopbackPrefix: "127.202", Booter: p, Net: network, ImageClient: network.Client(),
		ImageURL: func(u string) (string, error) { return images.URL + strings.TrimPrefix(u, "http://factory"), nil },
		Describe: func(u string) (guest.Image, bool) {
			return guest.Image{Schematic: "abc", TalosVersion: "v1.13.5", Platform: "openstack", Arch: "amd64"}, strings.HasSuffix(u, talosURL)
		},
	}
	if change != nil {
		change(&o)
	}
	pr, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pr.Close(); images.CloseClientConnections(); images.Close() })
	imp, err := pr.Imports.Create(ImportSpec{
		URL: "http://factory" + talosURL, Name: "talos", Slug: "talos", UserDataHandling: "pass-through", Firmware: "uefi",
	})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the image", func() bool { _, err := pr.Images.Get(imp.UUID); return err == nil })
	return pr, p, imp.UUID
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: never happened", what)
		}
	}
}

func (pr *Project) status(id string) string {
	s, err := pr.Servers.Get(id)
	if err != nil {
		return "gone"
	}
	return s.Status
}

func mustServer(t *testing.T, pr *Project, spec ServerSpec) Server {
	t.Helper()
	if spec.Flavor == "" {
		spec.Flavor = "flex-8-4"
	}
	s, err := pr.Servers.Create(spec)
	if err != nil {
		t.Fatal(err)
	}
	return s
}
