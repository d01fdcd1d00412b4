package credentials

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

const (
	// listEvery is the time between two listings of the store. Only clusters whose objects have changed, or that are due, are read.
	listEvery = 15 * time.Second
	// retryEvery follows a failure. reapplyEvery follows a success, and brings back bindings that were deleted or restored without Ichor.
	retryEvery   = time.Minute
	reapplyEvery = time.Hour
	// callTimeout limits a listing, and the work on one cluster. Half of it is for Kubernetes, so that a timeout can still be noted.
	callTimeout = 2 * time.Minute
	// clustersAtOnce keeps unreachable clusters from holding up the others.
	clustersAtOnce = 32
)

// Binder applies the RBAC bindings to all clusters, and notes that in the store for Signer. It runs outside Temporal, so it costs no
// actions and needs no lock; several may run at once. It disrupts nothing, so neither pauses nor windows hold it. An imported cluster
// gets the bindings only after a person has asked for a certificate, since an import promises to change nothing in Kubernetes.
type Binder struct {
	Store *store.Store
	// Apply sends a manifest to a cluster by server-side apply.
	Apply func(ctx context.Context, ref cluster.Ref, manifest []byte) error
	Log   *slog.Logger
}

// binding is what a Binder remembers of a cluster.
type binding struct {
	// keys are the cluster's objects in the store. Each version of its record is another one.
	keys []string
	// due is when it is read again although they are the same.
	due time.Time
	// tried is the note "applied" of the last attempt, which is repeated at due.
	tried string
	// message is that of the failure that was last reported. It is only compared with the next one.
	message string
}

// Run works until ctx ends.
func (b Binder) Run(ctx context.Context) {
	known, failing := map[string]*binding{}, false
	for {
		err := b.pass(ctx, known)
		if err != nil && !failing && ctx.Err() == nil {
			b.Log.Warn("cannot list the clusters for their RBAC bindings", "error", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return
		case <-time.After(listEvery):
		}
	}
}

func (b Binder) pass(ctx context.Context, known map[string]*binding) error {
	listing, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all, err := b.Store.List(listing, "clusters/")
	if err != nil {
		return err
	}
	byName := map[string][]string{}
	for _, key := range all {
		name := strings.Split(key, "/")[1]
		byName[name] = append(byName[name], key)
	}
	for name := range known {
		if byName[name] == nil {
			delete(known, name)
		}
	}
	free := make(chan struct{}, clustersAtOnce)
	var running sync.WaitGroup
	for name, keys := range byName {
		if known[name] == nil {
			known[name] = &binding{}
		}
		if c := known[name]; !slices.Equal(c.keys, keys) || !time.Now().Before(c.due) {
			c.keys = keys
			free <- struct{}{}
			running.Go(func() {
				defer func() { <-free }()
				b.visit(ctx, name, c)
			})
		}
	}
	running.Wait()
	return nil
}

// visit binds one cluster, and logs each new problem once.
func (b Binder) visit(ctx context.Context, name string, c *binding) {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := b.bind(limited, name, c)
	if err == nil || ctx.Err() != nil {
		return
	}
	if err.Error() != c.message {
		b.Log.Warn("cannot apply the RBAC bindings for personal credentials", "cluster", name, "error", err, "retryIn", retryEvery)
	}
	c.message, c.due = err.Error(), time.Now().Add(retryEvery)
}

func (b Binder) bind(ctx context.Context, name string, c *binding) error {
	rec, _, err := b.Store.Record(ctx, name)
	if err != nil && !fault.Is(err, fault.NotFound) { // the files of a spec are stored before the record
		return err
	}
	n := notesOf(rec)
	noted := slices.Contains(c.keys, n.applied)
	switch {
	case !bindable(rec), rec.IsImported() && !slices.Contains(c.keys, n.requested):
		*c = binding{keys: c.keys, due: time.Now().Add(reapplyEvery)}
		return nil
	case c.tried == n.applied && (noted || c.message != "") && time.Now().Before(c.due):
		return nil
	}
	c.tried, c.due = n.applied, time.Now().Add(reapplyEvery)
	applying, cancel := context.WithTimeout(ctx, callTimeout/2)
	defer cancel()
	err = b.Apply(applying, rec.Ref, []byte(bindings))
	switch {
	case noted: // no answer does not mean that they are gone
	case err == nil:
		err = b.note(ctx, rec, n.applied, time.Now().UTC().Format(time.RFC3339))
	case err.Error() != c.message || !slices.Contains(c.keys, n.failed):
		err = errors.Join(err, b.note(ctx, rec, n.failed, err.Error()))
	}
	if err == nil {
		c.message = ""
	}
	return err
}

// note writes a note, unless the cluster was deleted or released during the attempt: nothing would delete the note then.
func (b Binder) note(ctx context.Context, was cluster.Record, key, text string) error {
	rec, _, err := b.Store.Record(ctx, was.Ref.Name)
	if err != nil || rec.Ref != was.Ref || !bindable(rec) {
		return err
	}
	_, err = b.Store.PutObject(ctx, key, secrets.NewValue([]byte(text)))
	return err
}
