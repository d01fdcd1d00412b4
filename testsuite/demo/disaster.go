package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	// Objects that are written before the backup and after it.
	objectsBefore, objectsAfter = 200, 10
	// watchers are clients that know the state from just before the disaster.
	watchers = 20
	// backupEvery is the time between two backups by schedule, an hour without this setting.
	backupEvery = 30 * time.Second
)

// disaster provisions a cluster with a workload, destroys all its machines, Temporal with its database, and the worker,
// and recovers it from the store and the cloud account by one command.
func (d demo) disaster(ctx context.Context) (err error) {
	if d.running() != nil {
		return errRuns
	}
	if err := d.make(); err != nil {
		return err
	}
	settings := stack.Scaled(d.speed)
	settings["ICHOR_BACKUP_EVERY"] = backupEvery.String()
	s, err := stack.Start(ctx, stack.Options{
		Bin: d.bins, Worker: d.worker, Dir: d.dir, Speed: d.speed, UIPort: -1,
		Settings: settings,
	})
	defer func() { err = errors.Join(err, s.Close(), d.remove()) }()
	if err != nil {
		return err
	}
	worker, err := s.StartWorker(ctx)
	if err != nil {
		return err
	}
	sys := &system{Cloud: s.CloudURL, Env: s.Env()}
	if err := d.exhaust(ctx, sys); err != nil {
		return err
	}
	if err := d.ichor(ctx, sys, "apply", "-f", d.spec, "--yes"); err != nil {
		return err
	}
	if err := d.nodes(ctx, sys); err != nil {
		return err
	}
	revision, backedUp, err := d.fill(ctx, sys)
	if err != nil {
		return err
	}
	lostAt := time.Now()
	machines, err := destroy(ctx, s, worker)
	if err != nil {
		return err
	}
	fmt.Printf("\n%d machines, Temporal with its database and the worker are gone. The store and the cloud account are left.\n\n", machines)

	// A new installation.
	if err := s.StartTemporal(ctx); err != nil {
		return err
	}
	if _, err := s.StartWorker(ctx); err != nil {
		return err
	}
	sys.Env = s.Env()
	began := time.Now()
	if err := d.ichor(ctx, sys, "recover", "demo", "--yes"); err != nil {
		return err
	}
	took := time.Since(began)
	if err := d.nodes(ctx, sys); err != nil {
		return err
	}
	return errors.Join(d.refused(ctx, sys), d.checkRecovered(ctx, revision, took, lostAt.Sub(backedUp)))
}

// fill writes objects, waits for the next backup by schedule, and writes some more. It returns the last revision, which the
// backup does not have, and the time of the backup.
func (d demo) fill(ctx context.Context, sys *system) (revision string, backedUp time.Time, err error) {
	_, api, err := d.api()
	if err != nil {
		return "", backedUp, err
	}
	if err := d.deploy(ctx, api, podsBefore, podCPU); err != nil {
		return "", backedUp, err
	}
	if err := awaitWorkload(ctx, api); err != nil {
		return "", backedUp, err
	}
	if _, err := write(ctx, api, "before", objectsBefore); err != nil {
		return "", backedUp, err
	}
	fmt.Printf("\n%d objects are written. Waiting for the next backup, which is made every %s.\n", objectsBefore, backupEvery)
	if backedUp, err = d.awaitBackup(ctx, sys, time.Now()); err != nil {
		return "", backedUp, err
	}
	revision, err = write(ctx, api, "after", objectsAfter)
	return revision, backedUp, err
}

// awaitBackup waits for a complete backup that began after a time, and returns when it began.
func (d demo) awaitBackup(ctx context.Context, sys *system, after time.Time) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for {
		var all []cluster.StoredBackup
		out, err := d.output(ctx, sys, "backups", "demo", "-o", "json")
		if err == nil {
			err = json.Unmarshal(out, &all)
		}
		for _, b := range all {
			if b.Proven() && b.At.After(after) {
				return b.At, nil
			}
		}
		select {
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("no backup was made by schedule: %w", errors.Join(err, ctx.Err()))
		case <-time.After(interval):
		}
	}
}

// write creates objects and returns the revision of the last one.
func write(ctx context.Context, api kubernetes.Interface, name string, n int) (revision string, err error) {
	for i := range n {
		made, err := api.CoreV1().ConfigMaps("default").Create(ctx, &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("%s-%03d", name, i), Labels: map[string]string{"written": name}},
		}, metav1.CreateOptions{})
		if err != nil {
			return "", err
		}
		revision = made.ResourceVersion
	}
	return revision, nil
}

// awaitWorkload waits until the whole workload is available.
func awaitWorkload(ctx context.Context, api kubernetes.Interface) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for {
		got, err := api.AppsV1().Deployments("default").Get(ctx, workload, metav1.GetOptions{})
		if err == nil && got.Status.AvailableReplicas == podsBefore && got.Status.ObservedGeneration == got.Generation {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the workload is not available within the timeout: %w", errors.Join(err, ctx.Err()))
		case <-time.After(interval):
		}
	}
}

// destroy deletes all machines, and ends Temporal and the worker without warning.
func destroy(ctx context.Context, s *stack.Stack, worker *proc.Process) (machines int, err error) {
	if err := worker.Kill(); err != nil {
		return 0, err
	}
	if err := s.StopTemporal(true); err != nil {
		return 0, err
	}
	account, err := s.Account(ctx)
	if err != nil {
		return 0, err
	}
	for _, m := range account.Machines() {
		if err := s.ByHand(ctx, m, stack.Delete); err != nil {
			return 0, err
		}
		machines++
	}
	return machines, nil
}

// checkRecovered prints what came back, and returns an error with everything that did not.
func (d demo) checkRecovered(ctx context.Context, revision string, took, age time.Duration) error {
	_, api, err := d.api()
	if err != nil {
		return err
	}
	counts := map[string]int{}
	for _, name := range []string{"before", "after"} {
		list, err := api.CoreV1().ConfigMaps("default").List(ctx, metav1.ListOptions{LabelSelector: "written=" + name})
		if err != nil {
			return err
		}
		counts[name] = len(list.Items)
	}
	noticed := 0
	for range watchers {
		if expired(ctx, api, revision) {
			noticed++
		}
	}
	if err := awaitWorkload(ctx, api); err != nil {
		return err
	}
	fmt.Printf("\nRecovered in %s by one command (cloud speed factor %g).\n", took.Round(time.Second), d.speed)
	fmt.Printf("Objects from before the backup: %d of %d are back. Lost are %d that were written in the %s after it, with a backup every %s.\n",
		counts["before"], objectsBefore, objectsAfter-counts["after"], age.Round(time.Second), backupEvery)
	fmt.Printf("Watchers that know a later revision: %d of %d are told to list anew. The workload runs with %d pods.\n", noticed, watchers, podsBefore)
	var problems []string
	if counts["before"] != objectsBefore {
		problems = append(problems, "objects of the backup are missing")
	}
	if counts["after"] != 0 {
		problems = append(problems, "objects that the backup cannot have are there")
	}
	if noticed != watchers {
		problems = append(problems, "watchers would miss changes")
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}
	return nil
}

// expired reports whether a watch from a revision is refused, so that the client lists anew.
func expired(ctx context.Context, api kubernetes.Interface, revision string) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	w, err := api.CoreV1().ConfigMaps("default").Watch(ctx, metav1.ListOptions{ResourceVersion: revision})
	if err != nil {
		return apierrors.IsResourceExpired(err) || apierrors.IsGone(err)
	}
	defer w.Stop()
	for e := range w.ResultChan() {
		if e.Type == apiwatch.Error {
			err := apierrors.FromObject(e.Object)
			return apierrors.IsResourceExpired(err) || apierrors.IsGone(err)
		}
	}
	return false
}
