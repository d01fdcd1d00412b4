//go:build systems

package kine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	client "github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/promise"
)

const (
	// canary is in the password of every user, beside characters that a URL encodes.
	canary   = "canary-5e1f"
	password = canary + " @:/?+,&=%"
	// patience only ends a hang.
	patience = 5 * time.Minute
)

var (
	demo, other = cluster.Ref{Name: "demo", UID: "u1"}, cluster.Ref{Name: "other", UID: "u2"}
	// shared is the server of the tests that do not stop theirs.
	shared    *postgres.Server
	databases atomic.Int64
)

func TestMain(m *testing.M) {
	if os.Getenv(relayVariable) != "" {
		fmt.Fprintln(os.Stderr, relay(os.Args[1], os.Args[2]))
		os.Exit(1)
	}
	code := 1
	dir, err := os.MkdirTemp("", "ichor-kine-*")
	if err == nil {
		if shared, err = postgres.New(context.Background(), dir, postgres.Options{}); err == nil {
			s3.dir = filepath.Join(dir, "s3")
			code = m.Run()
			err = errors.Join(shared.Stop(), stopS3())
		}
	}
	if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// until waits for a condition that returns nil.
func until(t *testing.T, condition func() error) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// tool returns a file below bin/tools.
func tool(t *testing.T, name string) string {
	t.Helper()
	file, err := filepath.Abs(filepath.Join("../../bin/tools", name))
	if err == nil {
		_, err = os.Stat(file)
	}
	if err != nil {
		t.Fatalf("make %s builds it: %v", filepath.Join("bin/tools", name), err)
	}
	return file
}

// database is one with a user of the same name, who owns it.
type database struct {
	secrets.Database
	t      *testing.T
	server *postgres.Server
	name   string
}

func newDatabase(t *testing.T, s *postgres.Server) database {
	t.Helper()
	d := database{t: t, server: s, name: fmt.Sprint("kine", databases.Add(1))}
	url, err := s.CreateDatabase(t.Context(), d.name, password)
	must(t, err)
	d.Database = d.at(url)
	return d
}

func claimed(t *testing.T, s *postgres.Server) database {
	t.Helper()
	d := newDatabase(t, s)
	must(t, client.Claim(t.Context(), d.Database, demo))
	return d
}

// at reads a URL as the worker does, with the server's CA unless it has the parameter sslmode=disable.
func (d database) at(url string) secrets.Database {
	d.t.Helper()
	ca, err := os.ReadFile(d.server.CAFile)
	must(d.t, err)
	if strings.HasSuffix(url, "sslmode=disable") {
		ca = nil
	}
	out, err := secrets.ParseDatabase(secrets.NewValue([]byte(url)), secrets.NewValue(ca))
	must(d.t, err)
	return out
}

func (d database) url() string { return d.server.URL(d.name, password, d.name) }

// exec runs statements as the superuser.
func (d database) exec(sql string, args ...any) {
	d.t.Helper()
	must(d.t, d.server.Exec(d.t.Context(), d.name, sql, args...))
}

func (d database) number(sql string) int64 {
	d.t.Helper()
	n, err := postgres.Value[int64](d.t.Context(), d.server, d.name, sql)
	must(d.t, err)
	return n
}

func (d database) state() live.DatabaseState {
	d.t.Helper()
	has, err := client.Inspect(d.t.Context(), d.Database)
	must(d.t, err)
	return has
}

func (d database) keys() (out []cluster.StoredKey) {
	d.t.Helper()
	must(d.t, client.Read(d.t.Context(), d.Database, demo, func(k cluster.StoredKey) error {
		k.Value = slices.Clone(k.Value)
		out = append(out, k)
		return nil
	}))
	return out
}

func (d database) replace(id string, keys ...cluster.StoredKey) error {
	return client.Replace(d.t.Context(), d.Database, demo, id, giving(keys))
}

func giving(keys []cluster.StoredKey) cluster.StoredKeys {
	return func(visit func(cluster.StoredKey) error) error {
		for _, k := range keys {
			if err := visit(k); err != nil {
				return err
			}
		}
		return nil
	}
}

func wantError(t *testing.T, err error, kind fault.Kind, cause string) {
	t.Helper()
	if !fault.Is(err, kind) || !strings.Contains(err.Error(), cause) {
		t.Errorf("got %v; want %s with %q", err, kind, cause)
	}
	wantNoPassword(t, fmt.Sprint(err))
}

func wantNoPassword(t *testing.T, text string) {
	t.Helper()
	if strings.Contains(text, canary) {
		promise.Secret.Errorf(t, "the password is in: %s", text)
	}
}
