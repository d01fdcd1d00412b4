// Command ichor-kine runs as a static pod on the control planes of a cluster with the datastore kine or sqlite. It serves etcd's API from
// PostgreSQL or SQLite to the kube-apiserver beside it, whose egress selector leads its storage connections to a Unix socket.
//
// It serves only a database that names its cluster, and only the API server's client certificate. If the database goes back to an earlier
// state, it raises the revision and restarts the API server. internal/clients/talos/machineconfig/kine_pod.go renders its pod.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/k3s-io/kine/pkg/server"
	"github.com/sirupsen/logrus"
)

// retryAfter is the time between two attempts to use the database.
const retryAfter = time.Second

// version is that of Ichor, which make image names.
var version = "unknown"

func main() {
	var s settings
	flag.StringVar(&s.clusterUID, "cluster-uid", "", "uid of the cluster that the database must name")
	flag.StringVar(&s.keysFile, "keys", "", "PEM file with the server's certificate, the CA of etcd, and the server's key")
	flag.StringVar(&s.folder, "folder", "", "folder shared with kube-apiserver, for the socket and the egress file")
	flag.StringVar(&s.urlFile, "url-file", "", "file with the URL of the database, instead of the variable "+sealedURLVariable)
	flag.StringVar(&s.data, "data", "", "folder for the SQLite database")
	flag.IntVar(&s.generation, "generation", 0, "generation of the replica of the SQLite database; without one the database is PostgreSQL")
	owner := flag.Int("chown", -1, "give the folder of --data to the user with this id, and exit")
	printVersion := flag.Bool("version", false, "print the version and exit")
	flag.Parse()
	if *printVersion {
		fmt.Fprintln(os.Stdout, version)
		return
	}
	if *owner >= 0 {
		if err := os.Chown(s.data, *owner, -1); err != nil {
			logrus.Fatal(err)
		}
		return
	}
	slog.SetLogLoggerLevel(slog.LevelWarn) // Litestream reports each compaction
	logrus.SetFormatter(withoutObjects{&logrus.TextFormatter{}})
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, s)
	cancel()
	if err != nil {
		logrus.Fatal(err)
	}
}

// database is where the objects are.
type database interface {
	// session calls serve with a new backend, and returns why that must not be used any more. After serve(nil), no write is confirmed.
	session(ctx context.Context, serve func(server.Backend)) error
}

// run serves until ctx ends. It outlasts every failure of the database, since the kubelet would wait up to five minutes with a restart.
func run(ctx context.Context, s settings) error {
	if s.clusterUID == "" || s.keysFile == "" || s.folder == "" {
		return errors.New("--cluster-uid, --keys and --folder are required")
	}
	keys, err := readKeys(s.keysFile)
	if err != nil {
		return err
	}
	seen := readSeen(filepath.Join(s.folder, "kine-seen.json"))
	db, err := s.database(keys, seen)
	if err != nil {
		return err
	}
	defer seen.save()
	logrus.RegisterExitHandler(seen.save) // kine ends the process where it finds its own state wrong
	t, err := openTunnel(ctx, s.folder, keys.serverConfig(), seen.restartIfStale)
	if err != nil {
		return err
	}
	defer t.close()
	t.serve(unavailable())
	for reported := ""; ctx.Err() == nil; {
		served := false
		err := db.session(ctx, func(b server.Backend) {
			if b == nil {
				t.serve(unavailable())
				return
			}
			t.serve(serverOf(b))
			served = true
			logrus.Info("serving the database")
		})
		if ctx.Err() != nil {
			break
		}
		if served || err.Error() != reported {
			reported = err.Error()
			logrus.WithError(err).Error("not serving the database")
		}
		if served {
			t.serve(unavailable())
		} else {
			sleep(ctx, retryAfter)
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// replaceFile writes a file so that no reader sees a part of it.
func replaceFile(name string, content []byte) error {
	if err := os.WriteFile(name+".new", content, 0o600); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}
