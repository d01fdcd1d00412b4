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
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/people"
)

// laptop is the command line of a person. Unless it has the keys, its store does not exist, and a connection to Temporal fails the test.
type laptop struct {
	s            *served
	name, config string
	hasKeys      bool
	// network takes each request with the function that delivers it; nil for a network that works.
	network func(r *http.Request, deliver func() (*http.Response, error)) (*http.Response, error)
}

func (s *served) laptop(name string, hasKeys bool) *laptop {
	for _, variable := range []string{"ICHOR_STORE", "TEMPORAL_ADDRESS", "TEMPORAL_NAMESPACE", "TEMPORAL_PROFILE"} {
		s.t.Setenv(variable, "")
	}
	dir, store := s.t.TempDir(), s.world.StoreOptions()
	if !hasKeys {
		store.URL, store.Key = "file://"+dir+"/missing", ""
	}
	p := &laptop{s: s, name: name, config: filepath.Join(dir, "config.yaml"), hasKeys: hasKeys}
	s.must(os.WriteFile(p.config, fmt.Appendf(nil, "{store: %q, store-key: %q, address: '127.0.0.1:1'}", store.URL, store.Key), 0o600))
	return p
}

func (p *laptop) RoundTrip(r *http.Request) (*http.Response, error) {
	deliver := func() (*http.Response, error) { return people.Transport{Handler: p.s}.RoundTrip(r) }
	if p.network == nil {
		return deliver()
	}
	return p.network(r, deliver)
}

// screen is output that several goroutines write.
type screen struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *screen) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// pasted is what a person pastes after opening the page that a command has printed.
type pasted struct {
	p     *laptop
	shown *screen
}

func (in pasted) Read(b []byte) (int, error) {
	challenge := regexp.MustCompile(regexp.QuoteMeta(people.URL+remote.TerminalPage) + `\?challenge=(\w+)`).FindStringSubmatch(in.shown.String())
	if challenge == nil {
		return 0, io.EOF
	}
	page := in.p.s.signIn(in.p.name).Post(remote.TerminalPage, url.Values{"challenge": challenge[1:]})
	return copy(b, regexp.MustCompile(`\d{9,10}\.[A-Z2-7]{26,}`).FindString(page.Body)+"\n"), nil
}

func (p *laptop) run(args ...string) answer {
	ctx, cancel := context.WithTimeout(p.s.t.Context(), patience)
	defer cancel()
	dial := p.s.temporal.DialOption()
	if !p.hasKeys {
		dial = grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			p.s.t.Errorf("ichor %s connects to Temporal", strings.Join(args, " "))
			return nil, errors.New("no access")
		})
	}
	var out, errOut screen
	var in io.Reader = strings.NewReader(p.s.file.String())
	if args[0] == "login" {
		in = pasted{p, &errOut}
	}
	p.s.t.Setenv("ICHOR_CONFIG", p.config)
	defer p.s.t.Setenv("ICHOR_CONFIG", "")
	code := starter.Systems{Temporal: []grpc.DialOption{dial}, Transport: p}.Run(ctx, args, in, &out, &errOut)
	return answer{code, out.String(), errOut.String()}
}

// types runs a command that must exit with a code and print some texts.
func (p *laptop) types(code int, command string, texts ...string) answer {
	p.s.t.Helper()
	a := p.run(strings.Fields(command)...)
	for _, text := range append(texts, "") {
		if a.code != code || !strings.Contains(a.out+a.errOut, text) {
			p.s.t.Fatalf("%s: ichor %s exits with %d, want %d and %q:\n%s%s", p.name, command, a.code, code, text, a.out, a.errOut)
		}
	}
	return a
}

func (p *laptop) logIn() *laptop {
	p.s.t.Helper()
	p.types(0, "login "+people.URL, "Signed in to "+people.URL+" as "+p.name+"@example.com")
	return p
}

// person reads the output of a command, and types remedies.
func (p *laptop) person(reads string) advice.Person {
	return advice.Person{
		Sees:  func() string { a := p.run(strings.Fields(reads)...); return a.out + a.errOut },
		Types: func(words []string) string { return p.types(0, strings.Join(words[1:], " ")).out },
	}
}
