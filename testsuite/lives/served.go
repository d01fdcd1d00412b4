package lives

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/starter"
	"github.com/ichor-project/ichor/testsuite/people"
)

// Served is a life with ichor server. It is an http.Handler, also across restarts; people.Transport makes a client's transport of it.
type Served struct {
	*Life
	accessFile string

	mu      sync.Mutex
	handler http.Handler
	log     strings.Builder
	stop    func()
}

// Serve starts a server with these grants, in YAML. It connects to Temporal with the present l.dial, and ends with the test.
func (l *Life) Serve(grants ...string) *Served {
	s := &Served{Life: l, accessFile: filepath.Join(l.T.TempDir(), "access.yaml")}
	s.Grant(grants...)
	s.Restart()
	l.T.Cleanup(func() { s.stop() })
	return s
}

// Grant replaces the grants, and waits until a running server has read them.
func (s *Served) Grant(grants ...string) {
	s.Must(os.WriteFile(s.accessFile, []byte("grants: ["+strings.Join(grants, ", ")+"]\n"), 0o600))
	if s.stop != nil {
		time.Sleep(5 * time.Second)
	}
}

// Restart stops the server, if one runs, and starts another.
func (s *Served) Restart() {
	if s.stop != nil {
		s.stop()
	}
	ctx, cancel := context.WithCancel(s.T.Context())
	serving, ended, store := make(chan struct{}), make(chan struct{}), s.World.StoreOptions()
	systems := starter.Systems{Temporal: append(slices.Clone(s.Dial), s.Temporal.DialOption()), Serve: func(ctx context.Context, h http.Handler) error {
		s.mu.Lock()
		s.handler = h
		s.mu.Unlock()
		close(serving)
		<-ctx.Done()
		return nil
	}}
	systems.NodeConfig, systems.Inspect = s.World.Talos().Config, s.World.Inspect(s.Logs)
	go func() {
		defer close(ended)
		systems.Run(ctx, []string{
			"server", "--store", store.URL, "--store-key", store.Key, "--address", "127.0.0.1:1", "--namespace", "default", "--behind-proxy",
			"--url", people.URL, "--issuer", people.Issuer, "--client-id", people.ClientID, "--access", s.accessFile,
			"--temporal-ui", "https://temporal.invalid",
		}, strings.NewReader(""), s, s)
	}()
	s.stop = func() { cancel(); <-ended }
	select {
	case <-serving:
	case <-ended:
		s.T.Fatalf("ichor server has ended:\n%s", s.Logged())
	}
}

// SignIn signs NAME@example.com in, for eight hours.
func (s *Served) SignIn(name string, groups ...string) *people.Person {
	return people.SignIn(s.T, s, s.World.Observed(), name, groups...)
}

func (s *Served) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	h := s.handler
	s.mu.Unlock()
	h.ServeHTTP(w, r)
}

// Write takes the server's output, which logged returns.
func (s *Served) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(b)
}

func (s *Served) Logged() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}
