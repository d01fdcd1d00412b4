package initcmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/workflows/api"
)

// initTrial runs ichor init in an empty folder, with a fake worker and an address service on loopback.
type initTrial struct {
	screen lockedText
	// address answers for the service; lookups counts its requests, and unannounced those before its name was on the screen.
	address              http.HandlerFunc
	lookups, unannounced atomic.Int32
	// edit changes the answers of the worker.
	edit  func(api.CheckAccountInput, *api.CheckAccountResult) error
	asked []api.CheckAccountInput
	env   map[string]string
	specs specfile.Reader
	*setup
}

type lockedText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func initFlavors(provider string) []cloud.Flavor {
	f := func(name string, vcpus, gib int, arch string, zones ...string) cloud.Flavor {
		return cloud.Flavor{Name: name, VCPUs: vcpus, MemoryMiB: gib << 10, Arch: arch, Zones: zones}
	}
	if provider == "aws" {
		all := []string{"eu-west-1-lax-1a", "eu-west-1a", "eu-west-1b", "eu-west-1c"}
		return []cloud.Flavor{
			f("c6i.large", 2, 4, "amd64", all...), f("m6i.large", 2, 8, "amd64", all[1:3]...), f("t3.medium", 2, 4, "amd64", all...),
			f("c7i-flex.large", 2, 4, "amd64", all...), f("t3.nano", 2, 0, "amd64", all...), f("t4g.medium", 2, 4, "arm64", all...),
		}
	}
	gpu := f("gpu1-64-8", 8, 64, "amd64", "lpg1")
	gpu.GPUs = 1
	return []cloud.Flavor{f("flex-2-1", 1, 2, "amd64"), f("flex-4-2", 2, 4, "amd64"), f("flex-8-4", 4, 8, "amd64"), gpu, f("plus-8-2", 2, 8, "amd64", "rma1")}
}

func (r *initTrial) answer(_ context.Context, in api.CheckAccountInput) (out api.CheckAccountResult, err error) {
	r.asked = append(r.asked, in)
	if provider := in.Spec.Cloud.Provider; in.Offer {
		out.Offer = &api.Offer{
			Flavors: initFlavors(provider), Priced: provider == "aws",
			Versions: talosversion.VersionRules([]string{"v1.12.8", "v1.13.4", "v1.13.5", "v1.14.0", "v1.14.1", "v1.99.0"}),
		}
	}
	out.Prices.Flavors = map[string]cloud.Price{}
	for _, name := range in.PricesOf {
		out.Prices.Flavors[name] = cloud.Price{Hourly: 0.1, Currency: "USD"}
	}
	if r.edit != nil {
		err = r.edit(in, &out)
	}
	return out, err
}

// prepare sets up a run. Without input there is no terminal.
func (r *initTrial) prepare(t *testing.T, name string, input io.Reader, flags string) {
	t.Helper()
	t.Chdir(t.TempDir())
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if r.lookups.Add(1); !strings.Contains(r.screen.String(), req.Host) {
			r.unannounced.Add(1)
		}
		if r.address != nil {
			r.address(w, req)
			return
		}
		fmt.Fprintln(w, "198.51.100.7")
	}))
	t.Cleanup(service.Close)
	set := pflag.NewFlagSet("init", pflag.ContinueOnError)
	addInitFlags(set)
	if err := set.Parse(append([]string{"--ip-service", service.URL}, strings.Fields(flags)...)); err != nil {
		t.Fatal(err)
	}
	r.setup = newSetup(name, newInterview(set, input, &r.screen, input != nil), r.answer, func(key string) string { return r.env[key] })
	r.testedTalos = []string{"v1.13", "v1.14"}
}

func (r *initTrial) try(t *testing.T, input io.Reader, flags string) (initResult, error) {
	t.Helper()
	r.prepare(t, "shop", input, flags)
	result, err := r.run(t.Context(), r.specs)
	if r.unannounced.Load() > 0 {
		t.Error("the address service was asked before it was named")
	}
	return result, err
}

func writtenSpec(t *testing.T) string {
	t.Helper()
	clitest.WantFolder(t, "shop.yaml")
	text, err := os.ReadFile("shop.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
