package registry_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

// counter is a server for all APIs. It answers that there are no resources, and counts the
// requests.
type counter struct {
	*httptest.Server
	n atomic.Int64
}

func newCounter(t *testing.T) *counter {
	t.Helper()
	c := &counter{}
	c.Server = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		body := "[]"
		if r.Method == http.MethodPost { // a query protocol, in XML
			if err := r.ParseForm(); err != nil {
				t.Error(err)
			}
			body = fmt.Sprintf("<%[1]sResponse></%[1]sResponse>", r.Form.Get("Action"))
		}
		if _, err := io.WriteString(rw, body); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(c.Close)
	return c
}

// accounts returns a registry whose accounts send their requests to the counter, or to a simulator where they have to log in.
func (c *counter) accounts(t *testing.T) *registry.Registry {
	t.Helper()
	t.Setenv("AWS_ENDPOINT_URL", c.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIAEXAMPLE")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	sim := openstack.New(openstack.Options{})
	server, file := httptest.NewServer(sim), filepath.Join(t.TempDir(), "clouds.yaml")
	t.Cleanup(server.Close)
	if err := os.WriteFile(file, sim.CloudsYAML(server.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("OS_CLIENT_CONFIG_FILE", file)
	t.Setenv("OS_CLOUD", "sim")
	t.Setenv("OS_REGION_NAME", "")
	return registry.New(registry.Options{
		Secrets: anything{}, Settings: registry.Settings{catalog.CloudscaleURL: &c.URL}, Rate: 1000,
		Observe: func(string) httpcall.Observe { return func(string, string, int, time.Duration) { c.n.Add(1) } },
	})
}

// listing returns the number of requests for a list without machines.
func (c column) listing(t *testing.T) string {
	t.Helper()
	before := c.requests.n.Load()
	if ms, err := c.provider.ListMachines(t.Context(), owner); err != nil || len(ms) > 0 {
		t.Fatalf("%s lists %v, %v", c.limits.Name, ms, err)
	}
	return fmt.Sprint(c.requests.n.Load() - before)
}

// together tells whether reads of several machines at the same time share requests.
func (c column) together(t *testing.T) string {
	t.Helper()
	const many = 20
	before := c.requests.n.Load()
	var wg sync.WaitGroup
	for i := range many {
		wg.Go(func() {
			_, err := c.provider.GetMachine(t.Context(), cloud.MachineRef{Owner: owner, ID: fmt.Sprint("m", i)})
			if err == nil {
				t.Errorf("%s has a machine", c.limits.Name)
			}
		})
	}
	wg.Wait()
	switch n := c.requests.n.Load() - before; {
	case n == 0:
		t.Errorf("%s sent no request", c.limits.Name)
	case n < many:
		return "one list in total"
	}
	return "one per machine"
}
