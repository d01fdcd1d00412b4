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

	etcdName, kineName = "etcd", "kine"
)

// datastoreSettings are the flags of the section.
type datastoreSettings struct {
	// pods are in ascending order.
	pods              []int
	rounds, megabytes int
}

func (d *datastoreSettings) flags(fs *flag.FlagSet) {
	*d = datastoreSettings{pods: []int{300, 3000}, rounds: 2, megabytes: 2000}
	fs.Func("pods", "pods in each datastore, comma-separated (default 300,3000)", func(text string) error {
		pods, err := each(text, parseCount)
		d.pods = slices.Compact(slices.Sorted(slices.Values(pods)))
		return err
	})
	fs.Func("datastore-rounds", "rounds with each datastore at each size (default 2)", func(text string) (err error) {
		d.rounds, err = parseCount(text)
		return err
	})
	fs.Func("objects", "megabytes of objects in the backup of kine (default 2000)", func(text string) (err error) {
		d.megabytes, err = parseCount(text)
		return err
	})
}

func (d datastoreSettings) String() string {
	var pods []string
	for _, n := range d.pods {
		pods = append(pods, strconv.Itoa(n))
	}
	return fmt.Sprintf("-pods %s -datastore-rounds %d -objects %d", strings.Join(pods, ","), d.rounds, d.megabytes)
}

// datastoreFigures are the sums and samples of all rounds.
type datastoreFigures struct {
	// versions names the programs.
	versions string
	// busy has etcd and kine for each number of pods, and rest both for the last.
	busy   []traffic
	rest   [2]resting
	backup objectBackup
}

// datastores measures etcd and kine below the same API servers, and a backup of kine's objects.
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
		return s.withPlanes(kineName, func(kine *planes) error { return f.compare(ctx, s.datastore, [2]*planes{etcd, kine}) })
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
	return datastoreText(s.datastore, host(), f), f.check()
}

// compare starts etcd and kine, and gives them their load in turn.
func (f *datastoreFigures) compare(ctx context.Context, d datastoreSettings, both [2]*planes) error {
	names := [2]string{etcdName, kineName}
	for i, p := range both {
		if err := p.start(ctx, names[i]); err != nil {
			return err
		}
		f.rest[i].datastore = names[i]
	}
	for _, pods := range d.pods {
		var busy [2]traffic
		for i, p := range both {
			fmt.Fprintf(os.Stderr, "creating %d pods in %s\n", pods, names[i])
			if err := p.grow(ctx, pods); err != nil {
				return fmt.Errorf("create pods: %w", err)
			}
			busy[i] = traffic{datastore: names[i], pods: pods}
		}
		for turn := range 2 * d.rounds {
			i := (turn + 1) / 2 % 2 // 0, 1, 1, 0: a host that gets slower or faster favours neither
			fmt.Fprintf(os.Stderr, "  measuring %s\n", names[i])
			if err := both[i].measure(ctx, &busy[i]); err != nil {
				return fmt.Errorf("%s: %w", names[i], err)
			}
		}
		f.busy = append(f.busy, busy[:]...)
	}
	fmt.Fprintln(os.Stderr, "at rest")
	if err := pause(ctx, restAfter); err != nil {
		return err
	}
	other := make(chan error)
	go func() { other <- both[0].measureRest(ctx, &f.rest[0]) }()
	return errors.Join(both[1].measureRest(ctx, &f.rest[1]), <-other)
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
	for _, step := range f.backup.steps {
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
Both datastores use TLS and fsync, on loopback and without replicas, so the figures exclude network latency. No controllers or kubelets run.
A stored pod has %.1f KB. All four API servers run throughout, and share the processors with the datastores and the clients.

The figures at each size combine the rounds (%d), in which the two datastores take turns in alternating order. In each turn:

- %d clients, half of them on each API server, patch pods %d times. The datastore's CPU time includes that of `+"`ichor-kine`"+`.
- One client patches pods %d times on the first API server, with random pauses of up to %s. The time is from the start of a request until a
  watch on the second API server has its event. The benchmark fails if the median with kine exceeds %s.
- One client lists all pods %d times in each way, as protobuf. A consistent list asks the datastore for its revision, and reads the pods from
  the watch cache. A list of an exact revision reads them from the datastore, since the feature gate `+"`ListFromCacheSnapshot`"+` is off.
  The API server's metrics confirm the source. Times are medians.`,
		f.versions, float64(f.busy[0].podBytes)/1e3, d.rounds, concurrency, patches, watched, longestPause, watchBound, lists)
	return introduction("Datastores: etcd and kine", "-only datastore "+d.String(), host, notes) +
		trafficText(f.busy) + restText(d, f.rest[:]) + objectBackupText(f.backup)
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
	kineRow := func(name string, cell func(resting) string) {
		t.row(name, func(r resting) string {
			if r.datastore != kineName {
				return "–"
			}
			return cell(r)
		})
	}
	t.row("CPU usage of etcd or PostgreSQL (100% is one core)", func(r resting) string { return share(r.server, r) })
	kineRow("CPU usage of both `ichor-kine` together", func(r resting) string { return share(r.kine, r) })
	kineRow("Transactions per second", func(r resting) string { return fmt.Sprintf("%.0f", float64(r.transactions)/r.took.Seconds()) })
	kineRow("Connections to PostgreSQL", func(r resting) string { return strconv.Itoa(r.connections) })
	return fmt.Sprintf("The load at rest is measured for %s, with %d pods, the API servers and no clients. It begins %s after the last request,\n"+
		"when `ichor-kine` still keeps the connections of the writes open.\n\n", restFor, slices.Max(d.pods), restAfter) + t.String()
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
