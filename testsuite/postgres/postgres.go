// Package postgres runs a real PostgreSQL server for tests, with TLS and passwords. make deps installs its programs.
package postgres

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/selfsigned"
)

const (
	// Admin is the superuser, and adminPassword its password.
	Admin         = "postgres"
	adminPassword = "admin"
	// startTimeout only ends a hang.
	startTimeout = 5 * time.Minute
)

// Options say how a server runs.
type Options struct {
	// Host is the address at which it listens; default 127.0.0.1.
	Host string
	// Durable leaves fsync on, for benchmarks and for clusters, which Ichor refuses otherwise.
	Durable bool
	// NoTLS turns TLS off, from the next start on.
	NoTLS bool
}

// Server is a server with a folder of its own.
type Server struct {
	Options
	Port int
	// CAFile has the CA of its certificate, which is valid for Host and localhost.
	CAFile   string
	dir, bin string
	process  *proc.Process
}

// Programs returns the folder of Debian's newest PostgreSQL, or else that of initdb in PATH.
func Programs() (string, error) {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 { // the pattern is right
		return filepath.Dir(found[len(found)-1]), nil
	}
	initdb, err := exec.LookPath("initdb")
	if err != nil {
		return "", errors.New("PostgreSQL is not installed; run: make deps")
	}
	return filepath.Dir(initdb), nil
}

// New creates a server in an empty folder, and starts it.
func New(ctx context.Context, dir string, o Options) (*Server, error) {
	o.Host = cmp.Or(o.Host, "127.0.0.1")
	s := &Server{Options: o, dir: dir, CAFile: filepath.Join(dir, "ca.pem")}
	var err error
	if s.bin, err = Programs(); err != nil {
		return nil, err
	}
	if err := errors.Join(s.writeCertificate(), os.WriteFile(filepath.Join(dir, "password"), []byte(adminPassword), 0o600)); err != nil {
		return nil, err
	}
	init := exec.CommandContext(ctx, filepath.Join(s.bin, "initdb"), "--pgdata=data", "--username="+Admin, "--pwfile=password", "--no-sync", "--no-locale",
		"--encoding=UTF8", "--auth=scram-sha-256")
	var out bytes.Buffer
	init.Dir, init.Stdout, init.Stderr, init.SysProcAttr = dir, &out, &out, proc.Unprivileged(&syscall.SysProcAttr{})
	if err := proc.Run(init); err != nil {
		return nil, fmt.Errorf("initdb: %w\n%s", err, &out)
	}
	if err := os.WriteFile(filepath.Join(dir, "data", "pg_hba.conf"), []byte("host all,replication all all scram-sha-256\n"), 0o600); err != nil {
		return nil, err
	}
	for range 5 { // another process may take the port first
		if s.Port, err = freePort(o.Host); err == nil {
			if err = s.Start(ctx); err == nil {
				return s, nil
			}
		}
	}
	return nil, err
}

// Test is New for the time of a test.
func Test(t testing.TB, o Options) *Server {
	t.Helper()
	s, err := New(t.Context(), t.TempDir(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// freePort returns one that no outgoing connection takes while the server is stopped.
func freePort(host string) (int, error) {
	address, err := netip.ParseAddr(host)
	if err != nil {
		return 0, err
	}
	port, err := proc.FreePort(address)
	return int(port), err
}

// Start starts a stopped server again, at the same port.
func (s *Server) Start(ctx context.Context) error {
	var err error
	s.process, err = proc.Start(proc.Spec{
		Path: filepath.Join(s.bin, "postgres"), Dir: s.dir, Log: filepath.Join(s.dir, "postgres.log"), Unprivileged: true,
		Args: []string{
			"-D", "data", "-h", s.Host, "-p", strconv.Itoa(s.Port), "--unix_socket_directories=", "--fsync=" + strconv.FormatBool(s.Durable),
			"--max_connections=300",
			"--dynamic_shared_memory_type=mmap", "--ssl=" + strconv.FormatBool(!s.NoTLS), "--ssl_cert_file=../server.pem", "--ssl_key_file=../server.pem",
		},
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = s.process.WaitReady(ctx, 50*time.Millisecond, func(ctx context.Context) error { return s.Exec(ctx, Admin, "SELECT 1") })
	if err != nil {
		return errors.Join(err, s.Stop())
	}
	return nil
}

// PID is the id of the running server's process, whose children are its sessions.
func (s *Server) PID() int { return s.process.PID() }

// Stop ends all sessions and the server. A stopped one is success.
func (s *Server) Stop() error {
	return s.end(syscall.SIGINT) // after SIGTERM it would wait for its clients
}

// Crash is Stop without a checkpoint, and without sending a standby what it lacks.
func (s *Server) Crash() error { return s.end(syscall.SIGQUIT) }

func (s *Server) end(signal syscall.Signal) error {
	if err := s.process.Signal(signal); err != nil {
		return err
	}
	<-s.process.Done()
	return nil
}

// Copy starts a second server in an empty folder, with the present data and the same CA. It stops this one for a moment.
func (s *Server) Copy(ctx context.Context, dir string) (*Server, error) {
	return s.copyWith(ctx, dir, nil)
}

// Standby is Copy for a server that follows this one until pg_promote. This one then confirms no write that the standby lacks.
func (s *Server) Standby(ctx context.Context, dir string) (*Server, error) {
	out, err := s.copyWith(ctx, dir, map[string]string{
		"standby.signal":       "",
		"postgresql.auto.conf": "wal_retrieve_retry_interval = 100ms\nprimary_conninfo = '" + s.URL(Admin, adminPassword, Admin) + "?sslmode=disable'\n",
	})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(s.Set(ctx, "wal_keep_size", "1GB"), s.Set(ctx, "synchronous_standby_names", "*")); err != nil {
		return nil, errors.Join(err, out.Stop())
	}
	return out, nil
}

// Set changes a setting of the server. Its processes take that a moment later.
func (s *Server) Set(ctx context.Context, name, value string) error {
	return errors.Join(s.Exec(ctx, Admin, "ALTER SYSTEM SET "+name+" = '"+value+"'"), s.Exec(ctx, Admin, "SELECT pg_reload_conf()"))
}

func (s *Server) copyWith(ctx context.Context, dir string, files map[string]string) (*Server, error) {
	out := &Server{Options: s.Options, dir: dir, bin: s.bin, CAFile: s.CAFile}
	err := s.whileStopped(ctx, func() error { return copyFolder(ctx, s.dir+"/.", dir) })
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, "data", name), []byte(content), 0o600))
	}
	if err == nil {
		out.Port, err = freePort(s.Host)
	}
	if err != nil {
		return nil, err
	}
	return out, out.Start(ctx)
}

// GoBackTo gives this server the data of a copy, as the promotion of a replica that lags does. The copy is stopped.
func (s *Server) GoBackTo(ctx context.Context, earlier *Server) error {
	return s.whileStopped(ctx, func() error {
		data := filepath.Join(s.dir, "data")
		return errors.Join(earlier.Stop(), os.RemoveAll(data), copyFolder(ctx, filepath.Join(earlier.dir, "data"), data))
	})
}

func (s *Server) whileStopped(ctx context.Context, do func() error) error {
	if err := s.Stop(); err != nil {
		return err
	}
	return errors.Join(do(), s.Start(ctx))
}

// copyFolder keeps the modes, which the server checks.
func copyFolder(ctx context.Context, from, to string) error {
	return proc.Run(exec.CommandContext(ctx, "cp", "--archive", from, to))
}

// URL returns that of a database for a user. It has no parameters, so Ichor verifies the certificate.
func (s *Server) URL(user, password, database string) string {
	u := url.URL{Scheme: "postgres", User: url.UserPassword(user, password), Host: net.JoinHostPort(s.Host, strconv.Itoa(s.Port)), Path: "/" + database}
	return u.String()
}

// CreateDatabase creates a user and a database of one name, which that user owns, and returns the URL.
func (s *Server) CreateDatabase(ctx context.Context, name, password string) (string, error) {
	id := pgx.Identifier{name}.Sanitize()
	if err := s.Exec(ctx, Admin, "CREATE ROLE "+id+" LOGIN PASSWORD $p$"+password+"$p$"); err != nil {
		return "", err
	}
	return s.URL(name, password, name), s.Exec(ctx, Admin, "CREATE DATABASE "+id+" OWNER "+id)
}

// Connect opens a session of the superuser, which the caller closes.
func (s *Server) Connect(ctx context.Context, database string) (*pgx.Conn, error) {
	return pgx.Connect(ctx, s.URL(Admin, adminPassword, database)+"?sslmode=disable")
}

// Exec runs statements as the superuser.
func (s *Server) Exec(ctx context.Context, database, sql string, args ...any) error {
	conn, err := s.Connect(ctx, database)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql, args...)
	return errors.Join(err, conn.Close(ctx))
}

// Value returns the one value that a query of the superuser selects.
func Value[T any](ctx context.Context, s *Server, database, sql string, args ...any) (out T, err error) {
	conn, err := s.Connect(ctx, database)
	if err != nil {
		return out, err
	}
	err = conn.QueryRow(ctx, sql, args...).Scan(&out)
	return out, errors.Join(err, conn.Close(ctx))
}

func (s *Server) writeCertificate() error {
	public, withKey, err := selfsigned.New(s.Host)
	return errors.Join(err, os.WriteFile(s.CAFile, public, 0o600), os.WriteFile(filepath.Join(s.dir, "server.pem"), withKey, 0o600))
}
