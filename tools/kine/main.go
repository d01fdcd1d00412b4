// Command kine serves the etcd API from a SQLite database, for kube-apiserver. It is kine's own server and SQLite
// driver without the drivers for other databases, which would take much longer to compile than the rest.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/k3s-io/kine/pkg/drivers"
	"github.com/k3s-io/kine/pkg/drivers/generic"
	_ "github.com/k3s-io/kine/pkg/drivers/sqlite"
	"github.com/k3s-io/kine/pkg/server"
)

// These are the defaults of kine.
const (
	maxReceived    = 2 << 20 // bytes: a request of etcd's size, and what gRPC adds
	notifyInterval = 5 * time.Second
	etcdVersion    = "3.6.11" // tells kube-apiserver that watches report their progress
	stopTimeout    = 2 * time.Second
)

func main() {
	listen := flag.String("listen-address", "unix://kine.sock", "the socket for kube-apiserver")
	endpoint := flag.String("endpoint", "", "the database, as sqlite://FILE?PARAMETERS")
	flag.String("metrics-bind-address", "0", "accepted for compatibility: there are no metrics")
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx, *listen, *endpoint); err != nil {
		logrus.Fatal(err)
	}
}

// run serves until ctx ends.
func run(ctx context.Context, listen, endpoint string) error {
	path, ok := strings.CutPrefix(listen, "unix://")
	if !ok {
		return fmt.Errorf("%q is not unix://PATH", listen)
	}
	if err := compact(); err != nil {
		return err
	}
	// The database outlives the requests that are being answered when ctx ends.
	work, stop := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()
	_, backend, err := drivers.New(work, &workers, &drivers.Config{
		Endpoint: endpoint, ConnectionPoolConfig: generic.ConnectionPoolConfig{MaxIdle: 20, MaxIdleTime: 2 * time.Minute},
		PollInterval: time.Second, CompactTimeout: 5 * time.Second, CompactMinRetain: 1000, CompactBatchSize: 1000, PollBatchSize: 500,
	})
	if err != nil {
		return err
	}
	if err := backend.Start(work); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	socket, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return errors.Join(err, socket.Close())
	}
	g := grpc.NewServer(
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 2 * time.Hour, Timeout: 20 * time.Second}),
		grpc.MaxConcurrentStreams(math.MaxUint32), grpc.MaxRecvMsgSize(maxReceived), grpc.MaxSendMsgSize(math.MaxInt32),
	)
	server.New(backend, "unix", notifyInterval, etcdVersion).Register(g)
	go func() {
		<-ctx.Done()
		defer time.AfterFunc(stopTimeout, g.Stop).Stop()
		g.GracefulStop()
	}()
	return g.Serve(socket)
}

// compact marks the revisions up to that in the file "compacted" as compacted, so that new ones are later. It is how
// the simulated cloud restores a snapshot whose revision was raised.
func compact() error {
	text, err := os.ReadFile("compacted")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	revision, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return err
	}
	db, err := sql.Open("sqlite", "state.db")
	if err != nil {
		return err
	}
	// kine has one row for a name and a previous revision, and the snapshot may have that of an earlier restore.
	_, err = db.Exec(`INSERT OR IGNORE INTO kine (id, name, created, deleted, create_revision, prev_revision, lease, value, old_value)
		VALUES (?, ?, 1, 0, 0, 0, 0, '', '')`, revision, "restored-"+string(text))
	if err == nil {
		_, err = db.Exec(`UPDATE kine SET prev_revision = ? WHERE name = 'compact_rev_key'`, revision)
	}
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	return os.Remove("compacted")
}
