package store

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Restored is the result of Restore.
type Restored struct {
	// Created is false if an earlier call has made the store.
	Created bool
	// Former is where the store that was in the way is now; empty if there was none.
	Former string
	// Damaged are the objects that the mirror has lost.
	Damaged []string
}

const opRestore = "restore the store"

// Restore makes a store that is a directory from the mirror at a URL, which is then its mirror, and no longer that of any other copy. It
// calls ask for the recovery key if the options lead to none that fits. A store that is there already is moved aside, if it has no clusters
// or is an outdated copy. The new one appears whole or not at all. Safe to repeat.
// Errors: Conflict for another store in the way; Unauthorized for a wrong key; NotFound if the place has no mirror; those of both stores.
func Restore(ctx context.Context, o Options, where string, ask func() (secrets.Value, error)) (out Restored, _ error) {
	u, err := o.parse()
	if err != nil || u.Scheme != "file" {
		return out, cmp.Or(err, error(fault.New(fault.Invalid, opRestore, "a mirror is restored into a directory, not into %s", Location(o))))
	}
	root := filepath.Clean(u.Path)
	from, typed, err := openMirror(ctx, o, where, ask)
	if err != nil {
		return out, err
	}
	defer func() { _ = from.Close() }() // nothing is buffered
	suffix := ".before-" + from.now().UTC().Format(backupTime)
	switch current, err := isCurrent(ctx, o, from); {
	case err != nil:
		return out, err
	case current: // it may have lost only its key
		return out, fileFault(opRestore, replaceKeyFile(o.KeyFile(), root+suffix+".key", typed))
	}
	staged := root + ".restoring"
	if out.Damaged, err = download(ctx, from, where, staged); err != nil {
		return out, err
	}
	switch err := os.Rename(root, root+suffix); {
	case err == nil:
		out.Former = root + suffix
	case !errors.Is(err, fs.ErrNotExist):
		return out, fileFault(opRestore, err)
	}
	if err := replaceKeyFile(o.KeyFile(), root+suffix+".key", typed); err != nil {
		return out, fileFault(opRestore, err)
	}
	out.Created = true
	return out, fileFault(opRestore, errors.Join(os.Rename(staged, root), syncDir(filepath.Dir(root))))
}

// openMirror opens a mirror with the key of the options, or else with one that it asks for and returns. A key file that the options
// only imply may be that of a new, empty store.
func openMirror(ctx context.Context, o Options, where string, ask func() (secrets.Value, error)) (from *Store, typed secrets.Value, err error) {
	_, missing := os.Stat(o.KeyFile())
	asks := o.KeyFile() != "" && errors.Is(missing, fs.ErrNotExist)
	if !asks {
		from, err = Open(ctx, Options{URL: where, Key: cmp.Or(o.Key, fileURL(o.KeyFile()))})
		asks = o.Key == "" && fault.Is(err, fault.Unauthorized)
	}
	if asks {
		if typed, err = ask(); err == nil {
			typed = secrets.NewValue([]byte(strings.TrimPrefix(strings.TrimSpace(typed.RevealString()), "base64key://")))
			from, err = Open(ctx, Options{URL: where, Key: "base64key://" + typed.RevealString()})
		}
	}
	if errors.Is(err, ErrNoStore) {
		err = noMirror(where)
	}
	return from, typed, err
}

func noMirror(where string) error {
	return fault.New(fault.NotFound, opRestore, "%s has no mirror; check the URL and its prefix", Location(Options{URL: where}))
}

// isCurrent reports whether the store of some options is the one that writes a mirror. It refuses a store that has other clusters.
func isCurrent(ctx context.Context, o Options, from *Store) (bool, error) {
	generation, err := readJSON[int64](ctx, from, mirrorGenerationKey)
	if fault.Is(err, fault.NotFound) {
		return false, noMirror(from.location)
	}
	if err != nil {
		return false, err
	}
	have, err := newStore(ctx, o)
	if err != nil {
		return false, err
	}
	have.key = from.key
	if clusters, err := have.List(ctx, "clusters/"); len(clusters) == 0 && (err == nil || errors.Is(err, ErrNoStore)) {
		return false, nil
	}
	setting, err := readOptional[mirrorSetting](ctx, have, mirrorKey)
	if err != nil || setting.URL == "" || Location(Options{URL: setting.URL}) != from.location {
		return false, fault.New(fault.Conflict, opRestore, "%s has clusters, and this is not its mirror; choose another directory with --store", have.location)
	}
	state, err := readOptional[mirrorState](ctx, have, mirrorStateKey)
	return state.Generation >= generation, err
}

// download copies a mirror into a new store in a folder, and hands the mirror over to that. It returns the damaged objects.
func download(ctx context.Context, from *Store, where, folder string) ([]string, error) {
	if err := os.RemoveAll(folder); err != nil { // of an earlier attempt
		return nil, fileFault(opRestore, err)
	}
	to, err := from.Mirror().open(ctx, fileURL(folder), true)
	if err != nil {
		return nil, err
	}
	stages, err := stagesOf(ctx, from, func(entry) bool { return true })
	if err != nil {
		return nil, err
	}
	damaged, err := copyStages(ctx, from, to, stages)
	if err != nil {
		return nil, err
	}
	generation, err := readJSON[int64](ctx, from, mirrorGenerationKey)
	if err != nil {
		return nil, err
	}
	generation += 2 // the former store may be one ahead of its mirror
	err = cmp.Or(
		to.Sources().writeJSON(ctx, mirrorKey, mirrorSetting{URL: where}),
		to.Sources().writeJSON(ctx, mirrorStateKey, mirrorState{Generation: generation, Inode: Inode(folder), Copied: from.now().UTC()}),
		RecoveryKeyOf(to).Settle(ctx, KeySaved),
	)
	if err != nil {
		return nil, err
	}
	return damaged, from.Sources().writeJSON(ctx, mirrorGenerationKey, generation)
}

// replaceKeyFile writes a key file unless the key is empty, and keeps one that is there under another name.
func replaceKeyFile(name, former string, key secrets.Value) error {
	if key.Empty() {
		return nil
	}
	folder := filepath.Dir(name)
	temp, err := (&dir{root: folder}).writeTemp(folder, []byte(key.RevealString()+"\n"))
	if err != nil {
		return err
	}
	if err := os.Rename(name, former); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, os.Remove(temp))
	}
	return errors.Join(os.Rename(temp, name), syncDir(folder))
}
