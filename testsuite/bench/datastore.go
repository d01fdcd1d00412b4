package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// watchBound is the longest median time until a watch on another API server sees a write, with kine.
	watchBound = 100 * time.Millisecond
	// backupBound is the resident memory below which a backup and a restore of kine's objects must stay.
	backupBound = 512 << 20
	// datastoreTimeout only ends a hang.
	datastoreTimeout = time.Hour

	etcdName, kineName, sqliteName = "etcd", "kine", "sqlite"
)

// datastoreSettings are the flags of the section.
type datastoreSettings struct {
	// pods are in ascending order.
	pods              []int
	rounds, megabytes int
	// restFor is for how long the load at rest is measured.
	restFor time.Duration
}

func (d *datastoreSettings) flags(fs *flag.FlagSet) {
	*d = datastoreSettings{pods: []int{300, 3000}, rounds: 2, megabytes: 2000}
	fs.DurationVar(&d.restFor, "datastore-rest", 2*time.Minute, "time for which datastores are measured at rest")
	fs.Func("pods", "pods in each datastore, comma-separated (default 300,3000)", func(text string) error {
		pods, err := each(text, parseCount)
		d.pods = slices.Compact(slices.Sorted(slices.Values(pods)))
		return err
	})
	fs.Func("datastore-rounds", "rounds with each datastore at each size (default 2)", func(text string) (err error) {
		d.rounds, err = parseCount(text)
		return err
	})
	fs.Func("objects", "megabytes of objects in the backup of kine, and in the larger replica of SQLite (default 2000)", func(text string) (err error) {
		d.megabytes, err = parseCount(text)
		return err
	})
}

func (d datastoreSettings) String() string {
	var pods []string
	for _, n := range d.pods {
		pods = append(pods, strconv.Itoa(n))
	}
	return fmt.Sprintf("-pods %s -datastore-rounds %d -datastore-rest %s -objects %d", strings.Join(pods, ","), d.rounds, d.restFor, d.megabytes)
}

// datastoreFigures are the sums and samples of all rounds.
type datastoreFigures struct {
	// versions names the programs.
	versions string
	// busy has each datastore for each number of pods, and rest for the last.
	busy    []traffic
	rest    [3]resting
	backup  objectBackup
	replica replicaFigures
}

// datastores measures all three below the same API servers, a backup of kine's objects, and the replica of SQLite.
func datastores(ctx context.Context, s settings) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, datastoreTimeout)
	defer cancel()
	host := watchHost()
	var (
		f   datastoreFigures
		err error
	)
	if f.versions, err = s.datastoreVersions(ctx); err != nil {
		return "", err
	}
	err = s.withPlanes(etcdName, func(etcd *planes) error {
		return s.withPlanes(kineName, func(kine *planes) error {
			return s.withPlanes(sqliteName, func(sqlite *planes) error { return f.compare(ctx, s.datastore, [3]*planes{etcd, kine, sqlite}) })
		})
	})
	if err != nil {
		return "", err
	}
	fmt.Fprintf(os.Stderr, "a backup of %d MB\n", s.datastore.megabytes)
	err = s.withPlanes("kine-backup", func(p *planes) (err error) {
		f.backup, err = p.measureBackup(ctx, s.datastore.megabytes)
		return err
	})
	if err != nil {
		return "", err
	}
	if err := s.measureReplica(ctx, &f.replica); err != nil {
		return "", err
	}
	return datastoreText(s.datastore, host(), f), f.check()
}

// compare starts the datastores, and gives them their load in turn.
func (f *datastoreFigures) compare(ctx context.Context, d datastoreSettings, all [3]*planes) error {
	names := [3]string{etcdName, kineName, sqliteName}
	for i, p := range all {
		if err := p.start(ctx, names[i]); err != nil {
			return err
		}
		f.rest[i].datastore = names[i]
	}
	for _, pods := range d.pods {
		var busy [3]traffic
		for i, p := range all {
			fmt.Fprintf(os.Stderr, "creating %d pods in %s\n", pods, names[i])
			if err := p.grow(ctx, pods); err != nil {
				return fmt.Errorf("create pods: %w", err)
			}
			busy[i] = traffic{datastore: names[i], pods: pods}
		}
		for turn := range len(all) * d.rounds {
			i := []int{0, 1, 2, 2, 1, 0}[turn%6] // a host that gets slower or faster favours none
			fmt.Fprintf(os.Stderr, "  measuring %s\n", names[i])
			if err := all[i].measure(ctx, &busy[i]); err != nil {
				return fmt.Errorf("%s: %w", names[i], err)
			}
		}
		f.busy = append(f.busy, busy[:]...)
	}
	fmt.Fprintln(os.Stderr, "at rest")
	if err := pause(ctx, restAfter); err != nil {
		return err
	}
	return parallel(len(all), func(i int) error { return all[i].measureRest(ctx, d.restFor, &f.rest[i]) })
}

func (t traffic) tooSlow() bool { return t.datastore == kineName && median(t.watch) > watchBound }

// check returns errMissed for each figure beyond its bound.
func (f datastoreFigures) check() error {
	var missed []error
	for _, t := range f.busy {
		if t.tooSlow() {
			missed = append(missed, fmt.Errorf("%w: with kine and %d pods, a watch sees a write after %s; want at most %s",
				errMissed, t.pods, median(t.watch), watchBound))
		}
	}
	if f.replica.oldestLost > lossBound {
		missed = append(missed, fmt.Errorf("%w: a kill has lost a write of %s before; want at most %s", errMissed, f.replica.oldestLost, lossBound))
	}
	for _, step := range slices.Concat(f.backup.steps, f.replica.restores) {
		if step.Memory >= backupBound {
			missed = append(missed, fmt.Errorf("%w: %s: %s; want less than %s", errMissed, step.Name, mebibytes(step.Memory), mebibytes(backupBound)))
		}
	}
	return errors.Join(missed...)
}

// bounded shows a figure that has a bound.
func bounded(figure string, missed bool) string {
	if missed {
		return "**" + figure + ", which misses the bound**"
	}
	return "**" + figure + "**"
}

func datastoreText(d datastoreSettings, host string, f datastoreFigures) string {
	notes := fmt.Sprintf(`Two API servers share one member of etcd, or one PostgreSQL server with an `+"`ichor-kine`"+` for each of them (%s).
With SQLite they share one `+"`ichor-kine`"+`, so that the load is the same; a cluster has only one API server. Its bucket is in SeaweedFS.
All datastores use TLS and fsync, on loopback and without other members or standbys, so the figures exclude network latency. No controllers or kubelets run.
A stored pod has %.1f KB. All six API servers run throughout, and share the processors with the datastores and the clients.

The figures at each size combine the rounds (%d), in which the datastores take turns in alternating order. In each turn:

- %d clients, half of them on each API server, patch pods %d times. The datastore's CPU time includes that of `+"`ichor-kine`"+`.
- One client patches pods %d times on the first API server, with random pauses of up to %s. The time is from the start of a request until a
  watch on the second API server has its event. The benchmark fails if the median with kine exceeds %s.
- One client lists all pods %d times in each way, as protobuf. A consistent list asks the datastore for its revision, and reads the pods from
  the watch cache. A list of an exact revision reads them from the datastore, since the feature gate `+"`ListFromCacheSnapshot`"+` is off.
  The API server's metrics confirm the source. Times are medians.`,
		f.versions, float64(f.busy[0].podBytes)/1e3, d.rounds, concurrency, patches, watched, longestPause, watchBound, lists)
	return introduction("Datastores", "-only datastore "+d.String(), host, notes) +
		trafficText(f.busy) + restText(d, f.rest[:]) + objectBackupText(f.backup) + f.replica.text()
}

func trafficText(all []traffic) string {
	t := newTable(all, func(t traffic) string { return fmt.Sprintf("%s, %d pods", t.datastore, t.pods) })
	t.row("Writes per second", func(t traffic) string { return fmt.Sprintf("%.0f", float64(t.writes)/t.writing.Seconds()) })
	t.row("– datastore CPU time per write", func(t traffic) string { return short(t.processor / time.Duration(t.writes)) })
	t.row("**Write until watch event on the other API server**, median", func(t traffic) string {
		return bounded(short(median(t.watch)), t.tooSlow())
	})
	t.row("– 99th percentile", func(t traffic) string { return short(latency(slices.Sorted(slices.Values(t.watch))).p99()) })
	t.row("Consistent list, from the watch cache", func(t traffic) string { return short(median(t.fromCache)) })
	t.row("List from the datastore", func(t traffic) string { return short(median(t.fromStorage)) })
	return t.String()
}

func restText(d datastoreSettings, all []resting) string {
	t := newTable(all, func(r resting) string { return r.datastore })
	share := func(used time.Duration, r resting) string {
		return fmt.Sprintf("%.1f%%", 100*used.Seconds()/r.took.Seconds())
	}
	row := func(name string, cell func(resting) string, of ...string) {
		t.row(name, func(r resting) string {
			if !slices.Contains(of, r.datastore) {
				return "–"
			}
			return cell(r)
		})
	}
	row("CPU usage of etcd or PostgreSQL (100% is one core)", func(r resting) string { return share(r.server, r) }, etcdName, kineName)
	row("CPU usage of all `ichor-kine` together", func(r resting) string { return share(r.kine, r) }, kineName, sqliteName)
	t.row("Peak resident memory of etcd or one `ichor-kine`, with the load before", func(r resting) string { return mebibytes(r.memory) })
	row("Transactions per second", func(r resting) string { return fmt.Sprintf("%.0f", float64(r.transactions)/r.took.Seconds()) }, kineName)
	row("Connections to PostgreSQL", func(r resting) string { return strconv.Itoa(r.connections) }, kineName)
	for kind, name := range requestKinds {
		row(name+" requests to the bucket, extrapolated to 30 days", func(r resting) string {
			return fmt.Sprintf("%.2f million", float64(r.requests[kind])/r.took.Hours()*30*24/1e6)
		}, sqliteName)
	}
	return fmt.Sprintf("The load at rest is measured for %s, with %d pods. One client renews a lease every %s, like a whole small cluster. It begins %s\n"+
		"after the last other request, when `ichor-kine` still keeps the connections of the writes open. The worker's requests are not included.\n\n",
		d.restFor, slices.Max(d.pods), leaseEvery, restAfter) + t.String()
}

func objectBackupText(b objectBackup) string {
	t := newTable(b.steps, func(s stepResult) string { return s.Name })
	t.row("Elapsed time", func(s stepResult) string { return seconds(s.Took) })
	t.row("CPU time, without PostgreSQL", func(s stepResult) string { return seconds(s.Processor) })
	t.row("**Peak resident memory**", func(s stepResult) string { return bounded(mebibytes(s.Memory), s.Memory >= backupBound) })
	return fmt.Sprintf("For the backup, PostgreSQL has %d objects with %d MB of random bytes. Most are %d KiB, and some are %d KiB. The store is a folder.\n"+
		"Each step runs once, with the worker's code in a process of its own, without Temporal. The restore fills an emptied table that has kine's indexes.\n"+
		"The benchmark fails if a step reaches %s.\n\n", b.objects, b.bytes/1e6, smallObject>>10, largeObject>>10, mebibytes(backupBound)) + t.String()
}
