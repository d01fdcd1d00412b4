package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/clients/sqlite"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
)

const (
	kills = 10
	// lossBound is the greatest age of a confirmed write that a kill may lose.
	lossBound = 2 * time.Second
)

// requestKinds are the classes by which providers charge.
var requestKinds = [...]string{"PUT", "LIST", "GET and DELETE"}

type replicaFigures struct {
	// lost has the confirmed writes that each kill has lost, of so many in a second.
	lost       []int
	perSecond  float64
	oldestLost time.Duration
	// restores has the worker's part and the control plane's, for each size.
	restores []stepResult
}

// startBucket starts an S3 server with a first generation that has some keys, or none for nil.
func (p *planes) startBucket(ctx context.Context, keys cluster.StoredKeys) error {
	server, err := seaweedfs.New(ctx, filepath.Join(p.tools, "weed"), p.file("s3"), "secret")
	if err != nil {
		return err
	}
	p.undo = append(p.undo, server.Stop)
	gateway, err := server.Gateway("127.0.0.1")
	if err != nil {
		return err
	}
	p.undo, p.generation = append(p.undo, gateway.Close), 1
	gateway.Intercept(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		p.requests[slices.Index([]bool{r.Method == http.MethodPut, r.URL.Query().Has("list-type"), true}, true)].Add(1)
		pass.ServeHTTP(w, r)
	})
	if p.database, err = secrets.ParseBucket(secrets.NewValue([]byte(gateway.URL(seaweedfs.Writer, databaseName))), secrets.NewValue(gateway.CA)); err != nil {
		return err
	}
	if p.replica, err = sqlite.Open(p.database, kineOwner.UID, etcd.Files{Dir: p.dir}.Folder); err != nil {
		return err
	}
	return p.replica.Fill(ctx, p.generation, keys)
}

func (s settings) measureReplica(ctx context.Context, f *replicaFigures) error {
	fmt.Fprintf(os.Stderr, "%d kills with SQLite\n", kills)
	if err := s.withPlanes("kills", func(p *planes) error { return p.measureKills(ctx, f) }); err != nil {
		return err
	}
	for _, megabytes := range []int{max(s.datastore.megabytes/10, 1), s.datastore.megabytes} {
		fmt.Fprintf(os.Stderr, "a replica of %d MB\n", megabytes)
		if err := s.withPlanes(fmt.Sprint("replica-", megabytes), func(p *planes) error { return p.measureRestore(ctx, megabytes, f) }); err != nil {
			return err
		}
	}
	return nil
}

// measureKills compares the replica with what a client was told, each time before the program starts again.
func (p *planes) measureKills(ctx context.Context, f *replicaFigures) error {
	if err := p.start(ctx, sqliteName); err != nil {
		return err
	}
	for range kills {
		confirmed, killed, err := p.writeUntilKill(ctx, f)
		if err != nil {
			return err
		}
		if err := p.replica.Read(ctx, p.generation, func(k cluster.StoredKey) error {
			delete(confirmed, path.Base(k.Key))
			return nil
		}); err != nil {
			return err
		}
		for _, at := range confirmed {
			f.oldestLost = max(f.oldestLost, killed.Sub(at))
		}
		f.lost, p.kines = append(f.lost, len(confirmed)), nil // the next one gets the same folder
		if _, err := p.startKine(ctx); err != nil {
			return err
		}
	}
	return nil
}

// writeUntilKill creates one pod after the other for some seconds, and returns when each was confirmed.
func (p *planes) writeUntilKill(ctx context.Context, f *replicaFigures) (confirmed map[string]time.Time, killed time.Time, err error) {
	confirmed = map[string]time.Time{}
	write := func(ctx context.Context) error {
		p.created++
		pod, err := p.pods(0).Create(ctx, webPod(p.created), metav1.CreateOptions{})
		if err == nil {
			confirmed[pod.Name] = time.Now()
		}
		return err
	}
	err = p.kines[0].WaitReady(ctx, readyEvery, write)
	length := 3*time.Second + rand.N(2*time.Second)
	for began := time.Now(); err == nil && time.Since(began) < length; {
		err = write(ctx)
	}
	f.perSecond += float64(len(confirmed)) / length.Seconds() / kills
	return confirmed, time.Now(), errors.Join(err, p.kines[0].Kill())
}

// randomKeys has a namespace, and objects of a kind that no API server reads.
func randomKeys(megabytes int) cluster.StoredKeys {
	return func(visit func(cluster.StoredKey) error) error {
		k, random := cluster.StoredKey{Key: "/registry/namespaces/shop", Value: make([]byte, smallObject)}, rand.NewChaCha8([32]byte{})
		for i := int64(1); i <= int64(megabytes)*1e6/pageOfObject; i++ {
			k.Created, k.Modified = i, i
			_, _ = random.Read(k.Value) // it never fails
			if err := visit(k); err != nil {
				return err
			}
			k.Key = fmt.Sprintf("/registry/example.com/notes/object-%08d", i)
		}
		return nil
	}
}

// pageOfObject is the room that SQLite takes for a small object.
const pageOfObject = 4096

func (p *planes) measureRestore(ctx context.Context, megabytes int, f *replicaFigures) error {
	if err := p.startBucket(ctx, randomKeys(megabytes)); err != nil {
		return err
	}
	worker, err := stepRequest{Name: replicaStep, Dir: p.dir, URL: p.database.URL.RevealString(), CA: p.database.CA}.inProcess(ctx)
	if err != nil {
		return err
	}
	p.generation++
	egress, err := p.startKine(ctx)
	if err != nil {
		return err
	}
	kine, began := p.kines[0], time.Now()
	if err := p.greet(ctx, filepath.Join(filepath.Dir(egress), "kine.sock")); err != nil {
		return err
	}
	err = kine.WaitReady(ctx, readyEvery, func(context.Context) error {
		if !strings.Contains(proc.Tail(kine.LogFile(), 20), `"serving the database"`) {
			return errors.New("it does not serve")
		}
		return nil
	})
	plane := stepResult{Name: fmt.Sprintf("%d MB, control plane", megabytes), Took: time.Since(began)}
	if worker.Name = fmt.Sprintf("%d MB, worker", megabytes); err == nil {
		plane.Memory, err = peakMemoryOf(kine.PID())
	}
	f.restores = append(f.restores, worker, plane)
	return err
}

// greet connects as an API server does, for which ichor-kine waits.
func (p *planes) greet(ctx context.Context, socket string) error {
	pair, err := tls.LoadX509KeyPair(p.file("apiserver.crt"), p.file("apiserver.key"))
	if err != nil {
		return err
	}
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return err
	}
	p.undo = append(p.undo, conn.Close)
	fmt.Fprint(conn, "CONNECT localhost:2379 HTTP/1.1\r\n\r\n")
	if _, err := io.CopyN(io.Discard, conn, int64(len("HTTP/1.1 200 OK\r\n\r\n"))); err != nil {
		return err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13, ServerName: "localhost", RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	config.RootCAs.AppendCertsFromPEM(p.ca.PEM())
	secure := tls.Client(conn, config)
	return errors.Join(secure.HandshakeContext(ctx), secure.CloseWrite()) // gRPC would wait two minutes for a first frame
}

// copyReplica makes the calls of the activities FindReplica and FillReplica.
func copyReplica(ctx context.Context, db secrets.Database, files etcd.Files) error {
	replica, err := sqlite.Open(db, kineOwner.UID, files.Folder)
	if err == nil {
		err = replica.Verify(ctx, 1)
	}
	if err == nil {
		_, err = replica.Copy(ctx, 1, 2)
	}
	return err
}

func (f replicaFigures) text() string {
	t := newTable(f.restores, func(s stepResult) string { return s.Name })
	t.row("Elapsed time", func(s stepResult) string { return seconds(s.Took) })
	t.row("**Peak resident memory**", func(s stepResult) string { return bounded(mebibytes(s.Memory), s.Memory >= backupBound) })
	return fmt.Sprintf("With SQLite, one client created %.0f pods a second, and `ichor-kine` was killed %d times at random moments. The replica then lacked %d to %d\n"+
		"confirmed writes. The age of the oldest was %s; the benchmark fails above %s.\n\n"+
		"For a restore, the database is filled with objects of %d KiB of random bytes. The worker verifies the replica, and copies it into a new generation.\n"+
		"The control plane's time is from the first connection of an API server until it serves.\n\n",
		f.perSecond, len(f.lost), slices.Min(f.lost), slices.Max(f.lost), bounded(short(f.oldestLost), f.oldestLost > lossBound), lossBound, smallObject>>10) +
		t.String()
}
