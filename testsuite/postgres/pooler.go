package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// Pooler runs PgBouncer with some lines of settings for the time of a test. It returns the URL of a database of CreateDatabase through it.
func (s *Server) Pooler(t testing.TB, name, password string, settings ...string) string {
	t.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program = "/usr/sbin/pgbouncer"
	}
	front, dir := *s, t.TempDir()
	front.Port, err = freePort(s.Host)
	config := fmt.Appendf(nil, "[databases]\n* = host=%s port=%d\n[pgbouncer]\nlisten_addr = %[1]s\nlisten_port = %[3]d\nunix_socket_dir =\n"+
		"auth_type = scram-sha-256\nauth_file = users\n%s\n", s.Host, s.Port, front.Port, strings.Join(settings, "\n"))
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "config"), config, 0o600),
		os.WriteFile(filepath.Join(dir, "users"), fmt.Appendf(nil, "%q %q\n", name, password), 0o600)); err != nil {
		t.Fatal(err)
	}
	p, err := proc.Start(proc.Spec{Path: program, Args: []string{"config"}, Dir: dir, Log: filepath.Join(dir, "pgbouncer.log"), Unprivileged: true})
	if err != nil {
		t.Fatalf("%v; make deps installs PgBouncer", err)
	}
	t.Cleanup(func() {
		if err := p.Kill(); err != nil {
			t.Error(err)
		}
	})
	url := front.URL(name, password, name) + "?sslmode=disable"
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	if err := p.WaitReady(ctx, 50*time.Millisecond, func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, url)
		if err != nil {
			return err
		}
		return conn.Close(ctx)
	}); err != nil {
		t.Fatal(err)
	}
	return url
}
