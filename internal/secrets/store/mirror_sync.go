package store

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// unmirrored are the folders whose objects belong to one copy of the store, are made again, or expire within days.
var unmirrored = []string{"store/", copiesFolder, "doctor/", "sign-ins/", "signin-codes/", "requests/"}

func isMirrored(key string) bool { return !isIn(key, unmirrored) && !isDisposable(key) }

// neverChanges reports whether an object is written only once.
func neverChanges(key string) bool {
	return isPart(key) || recordOf(key) != "" || strings.HasPrefix(key, claimsPrefix)
}

// writeLag is by how much the time of a file can be before the moment at which it is listed under its name.
const writeLag = time.Minute

var errSuperseded = fault.New(fault.Conflict, "", "another copy of the store has written to it: this one is older, or was replaced")

// Sync brings the mirror up to date, if there is one, and notes the result in the store. Safe to repeat.
// Errors: Conflict if the mirror is superseded; those of both stores.
func (m Mirror) Sync(ctx context.Context) error {
	if s, err := m.Status(ctx); err != nil || s.URL == "" {
		return err
	}
	return m.locked(ctx, func() error {
		setting, err := readOptional[mirrorSetting](ctx, m.store, mirrorKey)
		if err != nil || setting.URL == "" {
			return err
		}
		state, err := readOptional[mirrorState](ctx, m.store, mirrorStateKey)
		if err != nil {
			return err
		}
		began := m.store.now().UTC()
		if began.Before(state.Copied) { // the clock was set back, so the times of files tell nothing
			state.Copied = time.Time{}
		}
		if err = m.pass(ctx, setting, &state); err == nil {
			state = mirrorState{Generation: state.Generation, Inode: state.Inode, Copied: began}
		} else {
			state.Failure, state.Superseded = err.Error(), state.Superseded || errors.Is(err, errSuperseded)
			err = fault.Wrap(fault.KindOf(err), "copy the store to its mirror", err)
		}
		return cmp.Or(err, m.store.Sources().writeJSON(ctx, mirrorStateKey, state))
	})
}

// pass copies what is new or has changed, and then deletes what the store has deleted.
func (m Mirror) pass(ctx context.Context, setting mirrorSetting, state *mirrorState) error {
	create := setting.Ordered && state.Generation == 0
	if create {
		if err := createBucket(ctx, setting.URL); err != nil {
			return err
		}
	}
	to, err := m.open(ctx, setting.URL, create)
	if err != nil {
		return err
	}
	defer func() { _ = to.back.close() }() // nothing is buffered
	generation, err := readOptional[int64](ctx, to, mirrorGenerationKey)
	if err != nil {
		return err
	}
	if generation > state.Generation {
		return cmp.Or(m.barClusters(ctx, *state), error(errSuperseded))
	}
	if err := m.refuseCopy(ctx, state); err != nil {
		return err
	}
	removed, err := removals(rootOf(m.store))
	if err != nil {
		return err
	}
	has, err := to.List(ctx, "")
	if err != nil {
		return err
	}
	stages, err := stagesOf(ctx, m.store, func(e entry) bool {
		_, there := slices.BinarySearch(has, e.key)
		return !there || !neverChanges(e.key) && e.modified.Add(writeLag).After(state.Copied)
	})
	if err != nil || len(removed)+len(slices.Concat(stages...)) == 0 && generation > 0 {
		return err
	}
	if err := m.refuseOutdated(ctx); err != nil {
		return err
	}
	state.Generation = max(state.Generation, generation+1) // after a mirror has gone back, its own later writes must not look like a successor's
	if err := m.store.Sources().writeJSON(ctx, mirrorStateKey, state); err != nil {
		return err
	}
	if err := to.Sources().writeJSON(ctx, mirrorGenerationKey, state.Generation); err != nil {
		return err
	}
	if _, err := copyStages(ctx, m.store, to, stages); err != nil { // a damaged object leaves the mirror's as it is, and Check names it
		return err
	}
	return m.remove(ctx, to, removed)
}

// stagesOf returns the keys of the wanted objects that belong into a mirror. Objects refer only to those of earlier stages, and keys and records
// do not wait for backups.
func stagesOf(ctx context.Context, s *Store, wanted func(entry) bool) ([][]string, error) {
	const plain, records, parts, heads = 0, 1, 2, 3
	before, err := s.List(ctx, "") // a list takes time, and may have a record without its newest object
	if err != nil {
		return nil, err
	}
	all, err := s.back.list(ctx, "")
	streams := map[string]bool{}
	for _, e := range all {
		if head, _, ok := strings.Cut(e.key, partsSuffix); ok {
			streams[head] = true
		}
	}
	out := make([][]string, heads+1)
	for _, e := range all {
		stage := plain
		switch {
		case isPart(e.key):
			stage = parts
		case streams[e.key] || strings.HasPrefix(e.key, "backups/"):
			stage = heads
		case neverChanges(e.key):
			stage = records
		}
		_, older := slices.BinarySearch(before, e.key)
		if (older || stage == plain || stage == parts) && isMirrored(e.key) && wanted(e) {
			out[stage] = append(out[stage], e.key)
		}
	}
	return out, err
}

// copyStages copies objects as they are sealed. It leaves out those that are gone, and returns those that are damaged.
func copyStages(ctx context.Context, from, to *Store, stages [][]string) (damaged []string, _ error) {
	for _, keys := range stages {
		for len(keys) > 0 {
			n := min(len(keys), readsAtOnce)
			if isPart(keys[0]) {
				n = min(n, partsAtOnce)
			}
			errs := make([]error, n)
			readAll(n, func(i int) { errs[i] = copySealed(ctx, from, to, keys[i]) })
			for i, err := range errs {
				if isDamage(err) {
					damaged = append(damaged, keys[i])
				} else if unlessAbsent(err) != nil {
					return nil, err
				}
			}
			keys = keys[n:]
		}
	}
	return damaged, nil
}

// partsAtOnce bounds the memory of a copy.
const partsAtOnce = 4

// copySealed copies one object if it opens, or else its copy. Errors: NotFound and damage are those of the original.
func copySealed(ctx context.Context, from, to *Store, key string) error {
	sealed, _, err := from.read(ctx, key, key)
	if isDamage(err) {
		if second, _, ofCopy := from.read(ctx, copiesFolder+key, key); ofCopy == nil {
			sealed, err = second, nil
		}
	}
	if err != nil {
		return err
	}
	if err := to.back.put(ctx, key, sealed); err != nil {
		return fault.New(fault.KindOf(writeFault(err, fault.Unavailable)), "", "%v", err)
	}
	return nil
}

// removalPrefix begins the names of files that each hold the key of a deleted object. Only these make a mirror delete: an object that is
// merely missing may be lost, which is what the mirror is for.
const removalPrefix = ".mirror-removed-"

// noteRemoval notes a deletion, if the store has a mirror.
func (d *dir) noteRemoval(key string) error {
	if _, none := os.Stat(d.file(mirrorStateKey)); none != nil || !isMirrored(key) {
		return nil //nolint:nilerr // there is no mirror
	}
	return fileFault("note the deletion of "+key, os.WriteFile(d.file("store/"+removalPrefix+rand.Text()), []byte(key), 0o600))
}

// removal is a deletion that the mirror lacks.
type removal struct{ key, note string }

// removals returns them by key, so that the head of a stream goes before its parts.
func removals(root string) (out []removal, _ error) {
	const op = "read the deletions"
	files, err := os.ReadDir(filepath.Join(root, "store"))
	for _, f := range files {
		if !strings.HasPrefix(f.Name(), removalPrefix) {
			continue
		}
		note := filepath.Join(root, "store", f.Name())
		key, err := os.ReadFile(note)
		if err != nil {
			return nil, fileFault(op, err)
		}
		if validKey(string(key)) == nil { // else it is being written
			out = append(out, removal{string(key), note})
		}
	}
	slices.SortFunc(out, func(a, b removal) int { return strings.Compare(a.key, b.key) })
	return out, fileFault(op, err)
}

// remove deletes objects from the mirror, unless they were written again. A bucket may keep old backups and versions for its owner, but
// a source or a token would come back with a restore.
func (m Mirror) remove(ctx context.Context, to *Store, removed []removal) (refused error) {
	for _, r := range removed {
		err := copySealed(ctx, m.store, to, r.key)
		if fault.Is(err, fault.NotFound) {
			if err = to.DeleteObject(ctx, r.key); fault.Is(err, fault.Unauthorized, fault.Invalid) {
				if isIn(r.key, []string{"sources/", "tokens/"}) {
					refused = err
					continue
				}
				err = nil
			}
		}
		if err != nil && !isDamage(err) {
			return err
		}
		if err := os.Remove(r.note); err != nil {
			return fileFault("forget the deletion of "+r.key, err)
		}
	}
	return refused
}
