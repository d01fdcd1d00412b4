// Package prometheus runs Debian's Prometheus on loopback, which scrapes the values that a test sets.
package prometheus

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// patience only ends a hang.
const patience = 10 * time.Minute

// edition is a series that counts the changes, so that a query tells whether the last one has been scraped.
const edition = "exporter_edition"

const config = `global: {scrape_interval: 1s}
scrape_configs: [{job_name: test, static_configs: [{targets: [%q]}]}]
`

// Server is a running Prometheus. Its series get the labels job="test" and instance.
type Server struct {
	// URL is that of a gate.
	URL string

	t       testing.TB
	process *proc.Process
	mu      sync.Mutex
	values  map[string]float64
}

// Start returns a server that answers queries. It ends with the test.
func Start(t testing.TB) *Server {
	t.Helper()
	program, err := exec.LookPath("prometheus")
	if err != nil {
		t.Fatalf("%v; install it with: make deps", err)
	}
	address, err := proc.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{URL: "http://" + address, t: t, values: map[string]float64{}}
	exporter := httptest.NewServer(http.HandlerFunc(s.export))
	t.Cleanup(exporter.Close)
	dir := t.TempDir()
	file := filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, config, exporter.Listener.Addr().String()), 0o600); err != nil {
		t.Fatal(err)
	}
	s.process, err = proc.Start(proc.Spec{
		Path: program, Log: filepath.Join(dir, "log"),
		Args: []string{"--config.file=" + file, "--storage.tsdb.path=" + filepath.Join(dir, "data"), "--web.listen-address=" + address},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	s.Set(nil)
	return s
}

// Set gives values to series, such as `errors{cluster="demo"}`, and returns when queries see them. Other series keep theirs.
func (s *Server) Set(values map[string]float64) {
	s.t.Helper()
	s.mu.Lock()
	maps.Copy(s.values, values)
	s.values[edition]++
	query := fmt.Sprintf("%s >= %g", edition, s.values[edition])
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	if err := s.process.WaitReady(ctx, 100*time.Millisecond, func(ctx context.Context) error { return s.hasSample(ctx, query) }); err != nil {
		s.t.Fatal(err)
	}
}

// Stop kills the server. It may be called twice.
func (s *Server) Stop() { _ = s.process.Kill() }

func (s *Server) export(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	for _, series := range slices.Sorted(maps.Keys(s.values)) {
		fmt.Fprintf(w, "%s %g\n", series, s.values[series])
	}
}

func (s *Server) hasSample(ctx context.Context, query string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+"/api/v1/query?query="+url.QueryEscape(query), nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var answer struct{ Data struct{ Result []any } }
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || len(answer.Data.Result) > 0 {
		return err
	}
	return fmt.Errorf("%s has no sample", query)
}
