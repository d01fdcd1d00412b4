package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	backupSpeed   = 20
	backupTimeout = time.Hour
	// backupRounds is how often the plain backup is measured. On a shared host, one measurement can take half as long again as the next.
	backupRounds = 3
)

// databases are the sizes of etcd in megabytes: a usual one, and ten times that.
var databases = []int64{200, 2000}

// backupSteps are measured in this order.
var backupSteps = []string{"Backup and verification", "Backup, verification and restore test", "Restore"}

// database is what each of backupSteps takes with one size.
type database struct {
	megabytes int64
	steps     []load
}

// load is what the worker needs for a command.
type load struct {
	took, processor time.Duration
	// kernel is the part of processor that files and new pages of memory take.
	kernel time.Duration
	// memory is the most that the worker has used, and etcd the most that a program used which it has started.
	memory, etcd int64
}

// backups measures a worker that backs up, tests and restores databases of several sizes.
func backups(ctx context.Context, s settings) (string, error) {
	host := watchHost()
	var all []database
	for _, megabytes := range databases {
		fmt.Fprintf(os.Stderr, "a database of %d MB\n", megabytes)
		d, err := s.measureBackups(ctx, megabytes)
		if err != nil {
			return "", err
		}
		all = append(all, d)
	}
	t := newTable(all, func(d database) string { return fmt.Sprintf("%d MB database", d.megabytes) })
	for i, name := range backupSteps {
		t.row(name, func(d database) string { return seconds(d.steps[i].took) })
		t.row("… worker CPU time", func(d database) string { return seconds(d.steps[i].processor) })
		t.row("… worker CPU time in the kernel", func(d database) string { return seconds(d.steps[i].kernel) })
		t.row("… worker peak memory", func(d database) string { return mebibytes(d.steps[i].memory) })
	}
	t.row("Peak memory of etcd in the restore test", func(d database) string { return mebibytes(d.steps[1].etcd) })
	return introduction("Backup and restore", "-only backup", host(),
		"`ichor backup` and `ichor restore` run against one simulated control plane, with a folder as the store. Times include the snapshot's\n"+
			"transfer. Most objects in etcd are 3 KiB, and some are 250 KiB. The weekly restore test runs a real etcd beside the Ichor worker.\n"+
			"The first row is the median of three runs. The peak memory of etcd excludes the page cache.\n"+
			fmt.Sprintf("The cloud and Ichor's waits run %d times faster than real time. Ichor's own work runs at normal speed.", backupSpeed)) +
		t.String(), nil
}

func (s settings) measureBackups(ctx context.Context, megabytes int64) (out database, err error) {
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	links, err := os.MkdirTemp("", "ichor-bench-")
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(links)) }()
	programs, worker := filepath.Join(links, "etcd"), waits(backupSpeed, onCloudscale)
	worker["ICHOR_ETCD"], worker["ICHOR_BACKUP_EVERY"] = programs, "off"
	delete(worker, "ICHOR_HEARTBEAT")
	sys, err := s.begin(ctx, fmt.Sprint("backup-", megabytes), backupSpeed, worker)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	plane, err := sys.filled(ctx, megabytes*1e6)
	if err != nil {
		return out, err
	}
	out.megabytes = megabytes
	for _, step := range []struct {
		before func() error
		rounds int
		args   []string
	}{
		{func() error { return nil }, backupRounds, []string{"backup", clusterName}},
		{func() error { return os.Symlink(filepath.Join(s.bin, "tools", "newest"), programs) }, 1, []string{"backup", clusterName}},
		{func() error { return sys.ByHand(ctx, plane, stack.Vanish) }, 1, []string{"restore", clusterName, "--snapshot", "latest", "--yes"}},
	} {
		if err := step.before(); err != nil {
			return out, err
		}
		loads := make([]load, step.rounds)
		for i := range loads {
			if loads[i], err = sys.measureLoad(ctx, step.args); err != nil {
				return out, err
			}
			fmt.Fprintf(os.Stderr, "  ichor %s: %s\n", step.args[0], seconds(loads[i].took))
		}
		slices.SortFunc(loads, func(a, b load) int { return cmp.Compare(a.took, b.took) })
		median := loads[len(loads)/2]
		for _, l := range loads {
			median.memory = max(median.memory, l.memory)
		}
		out.steps = append(out.steps, median)
	}
	return out, sys.wantOneTested(ctx, megabytes*1e6)
}

// filled creates a cluster whose etcd has a size, and returns its only control plane.
func (s *system) filled(ctx context.Context, size int64) (stack.Resource, error) {
	if err := s.provision(ctx, onCloudscale, shape{1, 1}); err != nil {
		return stack.Resource{}, err
	}
	account, err := s.Account(ctx)
	for _, m := range account.Machines() {
		if isControlPlane(m.Name) {
			return m, s.Break(ctx, m, map[string]any{"etcdBytes": size})
		}
	}
	return stack.Resource{}, errors.Join(err, errors.New("the account has no control plane"))
}

// wantOneTested requires that all backups had the size, and that an etcd was started from exactly one.
func (s *system) wantOneTested(ctx context.Context, size int64) error {
	r, err := s.Ichor(ctx, "backups", clusterName, "-o", "json")
	var all []cluster.StoredBackup
	if err := errors.Join(err, json.Unmarshal([]byte(r.Stdout), &all)); err != nil {
		return err
	}
	count := len(all)
	all = slices.DeleteFunc(all, func(b cluster.StoredBackup) bool {
		return b.Usable() && b.Proof.Size >= size && b.Proof.Started.IsZero()
	})
	if count != backupRounds+1 || len(all) != 1 || !all[0].Usable() || all[0].Proof.Size < size {
		return fmt.Errorf("want %d backups of %d bytes, and one of them tested:\n%s", backupRounds+1, size, r)
	}
	return nil
}

// measureLoad runs a command of ichor.
func (s *system) measureLoad(ctx context.Context, args []string) (out load, err error) {
	pid := s.worker.PID()
	user, kernel, err := timesOf(pid)
	// The 5 resets the peak of the resident memory.
	if err := errors.Join(err, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)); err != nil {
		return out, err
	}
	began, ended := time.Now(), make(chan error, 1)
	go func() {
		r, err := s.Ichor(ctx, args...)
		if err == nil && r.Code != 0 {
			err = errors.New(r.String())
		}
		ended <- err
	}()
	for {
		select {
		case err := <-ended:
			out.took = time.Since(began)
			userAfter, kernelAfter, unread := timesOf(pid)
			peak, unknown := peakMemoryOf(pid)
			out.processor, out.kernel, out.memory = userAfter-user+kernelAfter-kernel, kernelAfter-kernel, peak
			return out, errors.Join(err, unread, unknown)
		case <-time.After(200 * time.Millisecond):
			out.etcd = max(out.etcd, memoryOfChildren(pid))
		}
	}
}

// memoryOfChildren is that of the children of a process, without the pages of files. Children may end meanwhile, and count as none.
func memoryOfChildren(pid int) (sum int64) {
	for _, child := range childrenOf(pid) {
		used, _ := statusOf(child, "RssAnon")
		sum += used
	}
	return sum
}
