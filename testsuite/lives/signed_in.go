package lives

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/starter"
	"github.com/ichor-project/ichor/testsuite/people"
)

// Laptop is the command line of a person. Unless it has the keys, its store does not exist, and a connection to Temporal fails the test.
type Laptop struct {
	S            *Served
	Name, Config string
	hasKeys      bool
	// Network takes each request with the function that delivers it; nil for a network that works.
	Network func(r *http.Request, deliver func() (*http.Response, error)) (*http.Response, error)
}

func (s *Served) Laptop(name string, hasKeys bool) *Laptop {
	for _, variable := range []string{"ICHOR_STORE", "TEMPORAL_ADDRESS", "TEMPORAL_NAMESPACE", "TEMPORAL_PROFILE"} {
		s.T.Setenv(variable, "")
	}
	dir, store := s.T.TempDir(), s.World.StoreOptions()
	if !hasKeys {
		store.URL, store.Key = "file://"+dir+"/missing", ""
	}
	p := &Laptop{S: s, Name: name, Config: filepath.Join(dir, "config.yaml"), hasKeys: hasKeys}
	s.Must(os.WriteFile(p.Config, fmt.Appendf(nil, "{store: %q, store-key: %q, address: '127.0.0.1:1'}", store.URL, store.Key), 0o600))
	return p
}

func (p *Laptop) RoundTrip(r *http.Request) (*http.Response, error) {
	deliver := func() (*http.Response, error) { return people.Transport{Handler: p.S}.RoundTrip(r) }
	if p.Network == nil {
		return deliver()
	}
	return p.Network(r, deliver)
}

// Screen is output that several goroutines write.
type Screen struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *Screen) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *Screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// pasted is what a person pastes after opening the page that a command has printed.
type pasted struct {
	p     *Laptop
	shown *Screen
}

func (in pasted) Read(b []byte) (int, error) {
	challenge := regexp.MustCompile(regexp.QuoteMeta(people.URL+remote.TerminalPage) + `\?challenge=(\w+)`).FindStringSubmatch(in.shown.String())
	if challenge == nil {
		return 0, io.EOF
	}
	page := in.p.S.SignIn(in.p.Name).Post(remote.TerminalPage, url.Values{"challenge": challenge[1:]})
	return copy(b, regexp.MustCompile(`\d{9,10}\.[A-Z2-7]{26,}`).FindString(page.Body)+"\n"), nil
}

func (p *Laptop) Run(args ...string) Answer {
	ctx, cancel := context.WithTimeout(p.S.T.Context(), Patience)
	defer cancel()
	dial := p.S.Temporal.DialOption()
	if !p.hasKeys {
		dial = grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			p.S.T.Errorf("ichor %s connects to Temporal", strings.Join(args, " "))
			return nil, errors.New("no access")
		})
	}
	var out, errOut Screen
	var in io.Reader = strings.NewReader(p.S.File.String())
	if args[0] == "login" {
		in = pasted{p, &errOut}
	}
	p.S.T.Setenv("ICHOR_CONFIG", p.Config)
	defer p.S.T.Setenv("ICHOR_CONFIG", "")
	code := starter.Systems{Temporal: []grpc.DialOption{dial}, Transport: p}.Run(ctx, args, in, &out, &errOut)
	return Answer{code, out.String(), errOut.String()}
}
