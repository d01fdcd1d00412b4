package devserver

import (
	"net/netip"
	"path/filepath"
	"testing"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/tool"
)

// Server is a server of one test.
type Server struct {
	Address string
	Port    int
	Client  client.Client
}

// Test runs a server without a UI until the test ends. program is the path of bin/tools/temporal.
func Test(t testing.TB, program string, args ...string) Server {
	t.Helper()
	o := testOptions(t, program, args...)
	p, err := Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	killAtEnd(t, p)
	c, err := Dial(t.Context(), o.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return Server{Address: o.Address(), Port: o.Port, Client: c}
}

// Keywords returns the arguments that register search attributes.
func Keywords(keys ...temporal.SearchAttributeKeyKeyword) []string {
	var args []string
	for _, k := range keys {
		args = append(args, "--search-attribute", k.GetName()+"=Keyword")
	}
	return args
}

func testOptions(t testing.TB, program string, args ...string) Options {
	t.Helper()
	tool.Need(t, program)
	port, err := proc.FreePort(netip.MustParseAddr("127.0.0.1"))
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	return Options{Program: program, Home: home, Log: filepath.Join(home, "temporal.log"), Port: int(port), Args: append([]string{"--headless"}, args...)}
}

// killAtEnd does not wait for a graceful shutdown, since nothing reads the server's state afterwards.
func killAtEnd(t testing.TB, p *proc.Process) {
	t.Helper()
	t.Cleanup(func() {
		if !p.Running() {
			t.Errorf("Temporal ended before the test: %v", p.Err())
		}
		if err := p.Kill(); err != nil {
			t.Errorf("stop Temporal: %v", err)
		}
		if t.Failed() {
			t.Logf("the last lines of Temporal's log:\n%s", p.Tail(15))
		}
	})
}
