package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/sweep"
)

const deleteLimit = 30 * time.Minute

// finish removes all that a run has created, whatever state it is in, stops Ichor and writes the report. The run's folder stays
// until the cloud lists none of its resources. An interruption does not end it.
func (r *run) finish(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	if r.Name == "" {
		if err := r.down(ctx); err != nil {
			return err
		}
		return os.RemoveAll(r.dir)
	}
	var failed error
	if rec, err := r.record(ctx); err != nil || rec.Ref.UID != "" && rec.Phase != cluster.PhaseDeleted {
		failed = r.step(ctx, "delete the cluster", deleteLimit, r.deleteCluster)
	}
	clean := false
	failed = errors.Join(failed, r.step(ctx, "check that nothing is left", sweep.Limit, func(ctx context.Context) error {
		forgotten, err := r.removeRest(ctx)
		if clean = err == nil; clean && len(forgotten) > 0 {
			return fmt.Errorf("ichor delete had left these, which are removed now: %s", strings.Join(forgotten, ", "))
		}
		return err
	}))
	file, err := r.writeReport()
	if err != nil {
		return errors.Join(failed, err)
	}
	fmt.Printf("\n%s\nReport: %s\n", r.summary(), file)
	if !clean {
		return errors.Join(failed, fmt.Errorf("resources of %s may remain and cost money. Run make real-cloud again to remove them, "+
			"or delete them in the cloud's console and then remove %s", r.Name, r.dir))
	}
	// The journal goes first: without it, the next run only removes the folder.
	return errors.Join(failed, os.Remove(r.path(journalFile)), os.RemoveAll(r.dir))
}

func (r *run) down(ctx context.Context) error { return r.command(ctx, io.Discard, "ichor", "down") }

// record returns the cluster's record, which a creation writes before it requests a resource. It is zero if there is none.
func (r *run) record(ctx context.Context) (cluster.Record, error) {
	st, err := store.Open(ctx, store.Options{URL: r.storeURL()})
	if err != nil {
		return cluster.Record{}, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, _, err := st.Record(ctx, r.Name)
	if fault.Is(err, fault.NotFound) {
		return cluster.Record{}, nil
	}
	return rec, err
}

// reopen opens the account in which the run began. In another one, empty lists would prove nothing.
func (r *run) reopen(ctx context.Context) (sweep.Provider, error) {
	p, account, err := r.identify(ctx)
	if err == nil && account != r.Account {
		err = fmt.Errorf("the credentials for %s are not those with which this run began; export those", r.Cloud.Provider)
	}
	return p, err
}

// deleteCluster first starts Ichor, which a reboot may have ended, with this shell's keys: the saved ones may have expired.
func (r *run) deleteCluster(ctx context.Context) error {
	if _, err := r.reopen(ctx); err != nil {
		return err
	}
	up := []string{"up"}
	known, _ := catalog.Named(r.Cloud.Provider)
	for _, variable := range known.Environment.IdentityKeys {
		if os.Getenv(variable) != "" {
			up = append(up, "--env", variable)
		}
	}
	if err := r.command(ctx, io.Discard, "ichor", up...); err != nil {
		return err
	}
	return r.ichor(ctx, "delete", r.Name, "--yes")
}

// removeRest stops the worker, so that it creates nothing more, and removes what the cloud still lists of the run. It returns
// the resources of the cluster among these.
func (r *run) removeRest(ctx context.Context) (forgotten []string, err error) {
	running := r.down(ctx) // if so, the resources are still removed, but the result is no proof
	p, err := r.reopen(ctx)
	if err != nil {
		return nil, errors.Join(running, err)
	}
	rec, unread := r.record(ctx)
	owners := cloudtest.LiveOwners(r.Name)
	if rec.Ref.UID != "" {
		owners = append(owners, cloud.Owner{Cluster: rec.Ref})
		machines, others, _ := sweep.List(ctx, p, owners[len(owners)-1:]) // sweep.Run repeats a read that fails
		for _, l := range slices.Concat(machines, others) {
			forgotten = append(forgotten, l.Title)
		}
	}
	seen := map[string]bool{}
	err = errors.Join(running, unread, sweep.Run(ctx, p, owners, sweep.ProofTime(p.Capabilities()), func(title string) {
		if !seen[title] {
			seen[title] = true
			fmt.Fprintln(r, "Removing", title)
		}
	}))
	if err == nil {
		fmt.Fprintf(r, "The cloud lists no machine, network, load balancer, placement group, image or snapshot of %s.\n", r.Name)
	}
	return forgotten, err
}
