package store

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// GetObject reads an object, or its copy if it is damaged. NotFound is proof of absence.
func (s *Store) GetObject(ctx context.Context, key string) (secrets.Value, error) {
	if err := validKey(key); err != nil {
		return secrets.Value{}, err
	}
	_, v, err := s.read(ctx, key, key)
	if !isDamage(err) || !isIn(key, checkedFolders) {
		return v, err
	}
	if _, v, ofCopy := s.read(ctx, copiesFolder+key, key); !fault.Is(ofCopy, fault.NotFound) && !isDamage(ofCopy) {
		return v, ofCopy
	}
	damaged := fault.New(fault.Invalid, "", "%v; put it back with: %s", err, remedy.RepairStore())
	damaged.Reason = fault.Damaged
	return v, damaged
}

// read opens the bytes under a key as the object with a name. They differ for a copy.
func (s *Store) read(ctx context.Context, key, name string) (sealed []byte, v secrets.Value, err error) {
	if sealed, err = s.back.get(ctx, key); err == nil {
		v, err = open(ctx, s.key, name, sealed)
	}
	return sealed, v, err
}

// PutObject writes an object, in place of an older one, and returns the SHA-256
// of its plain content in hexadecimal.
func (s *Store) PutObject(ctx context.Context, key string, v secrets.Value) (string, error) {
	if err := s.put(ctx, key, v); err != nil {
		return "", err
	}
	return cluster.Digest(v.Reveal()), nil
}

func (s *Store) put(ctx context.Context, key string, v secrets.Value) error {
	sealed, err := s.seal(ctx, key, v)
	if err != nil {
		return err
	}
	if err := s.back.put(ctx, key, sealed); err != nil {
		return writeFault(err, fault.Unavailable)
	}
	return nil
}

// CreateObject writes an object that must not exist: of concurrent calls with
// one key exactly one succeeds, the others get Conflict. Ambiguous means that
// the reply was lost and that the object still cannot be read.
func (s *Store) CreateObject(ctx context.Context, key string, v secrets.Value) error {
	sealed, err := s.seal(ctx, key, v)
	if err != nil {
		return err
	}
	err = s.back.create(ctx, key, sealed)
	if err == nil || errors.Is(err, ErrNoStore) || fault.Is(err, fault.Unauthorized, fault.RateLimited, fault.Invalid) {
		return err
	}
	// The write may have been done although its reply was lost, and then a
	// retry inside the client of the object store conflicts with itself. Every
	// sealed object is unique, so a look decides.
	have, readErr := s.back.get(ctx, key)
	switch {
	case readErr == nil && bytes.Equal(have, sealed):
		return nil
	case readErr == nil:
		return fault.New(fault.Conflict, "create "+key, "exists already")
	default:
		return writeFault(err, fault.Ambiguous)
	}
}

func (s *Store) seal(ctx context.Context, key string, v secrets.Value) ([]byte, error) {
	if err := validKey(key); err != nil {
		return nil, err
	}
	return seal(ctx, s.key, key, v.Reveal())
}

// writeFault corrects the kinds that make sense for reads only: a write that
// meets "not found" has lost its bucket or folder, and the outcome of one that
// is cut off is unknown.
func writeFault(err error, unknown fault.Kind) error {
	if fault.Is(err, fault.NotFound, fault.Unavailable, fault.Internal) {
		return fault.Wrap(unknown, "", err)
	}
	return err
}

// PutBody stores a body of a cluster's spec (a patch, a manifest) under its
// digest and returns the key and the SHA-256 in hexadecimal, the two parts of a
// cluster.Source that may travel.
func (s *Store) PutBody(ctx context.Context, clusterName string, body secrets.Value) (ref, sha string, err error) {
	sha = cluster.Digest(body.Reveal())
	ref = ClusterPrefix(clusterName) + "bodies/" + sha
	_, err = s.PutObject(ctx, ref, body)
	return ref, sha, err
}

// GetBody reads a body and proves that it is the one that was referred to.
func (s *Store) GetBody(ctx context.Context, ref, sha string) (secrets.Value, error) {
	v, err := s.GetObject(ctx, ref)
	if err != nil {
		return secrets.Value{}, err
	}
	if cluster.Digest(v.Reveal()) != sha {
		// The true digest is not told: who knows it may ask for the object.
		return secrets.Value{}, fault.New(fault.Invalid, "read "+ref, "its SHA-256 is not %s", sha)
	}
	return v, nil
}

// List returns the keys below a prefix, sorted. The prefix counts as a folder:
// "clusters/demo" does not match "clusters/demo2/…". Empty means all.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	folder, err := asFolder(prefix)
	if err != nil {
		return nil, err
	}
	entries, err := s.back.list(ctx, folder)
	if err != nil {
		return nil, err
	}
	keys := make([]string, 0, len(entries))
	for _, e := range entries {
		keys = append(keys, e.key)
	}
	return keys, nil
}

// DeleteObject deletes one object; absent is success.
func (s *Store) DeleteObject(ctx context.Context, key string) error {
	if err := validKey(key); err != nil {
		return err
	}
	return writeFault(s.back.remove(ctx, key), fault.Unavailable)
}

// DeletePrefix deletes every object below a prefix, which counts as a folder
// and must not be empty. Nothing there is success.
func (s *Store) DeletePrefix(ctx context.Context, prefix string) error {
	if prefix == "" {
		return fault.New(fault.Invalid, "delete objects", "no prefix given; the whole store is never deleted")
	}
	folder, err := asFolder(prefix)
	if err != nil {
		return err
	}
	entries, err := s.back.list(ctx, folder)
	if err == nil && hasCopy(folder) { // a repair would put back what has a copy left
		entries, err = s.Maintenance().withCopied(ctx, folder, entries)
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := s.DeleteObject(ctx, e.key); err != nil {
			return err
		}
	}
	return nil
}

func asFolder(prefix string) (string, error) {
	trimmed := strings.TrimSuffix(prefix, "/")
	if trimmed == "" {
		return "", nil
	}
	if err := validKey(trimmed); err != nil {
		return "", err
	}
	return trimmed + "/", nil
}

// ClusterPrefix is the folder of everything that is kept of a cluster's name.
func ClusterPrefix(name string) string { return "clusters/" + name + "/" }

// InstancePrefix is the folder of what belongs to one cluster and not to an
// earlier or later one of the same name: its PKI bundle, its base configs.
func InstancePrefix(ref cluster.Ref) string {
	return ClusterPrefix(ref.Name) + "instances/" + ref.UID + "/"
}

// BundleKey is where the PKI bundle of a cluster is kept.
func BundleKey(ref cluster.Ref) string { return InstancePrefix(ref) + "bundle" }

// EnsureBundle returns the key of the cluster's PKI bundle and creates the bundle if there is none. When several
// callers create it at once, the first one counts for all, and the results of the other calls of generate are
// dropped.
func (s *Store) EnsureBundle(ctx context.Context, ref cluster.Ref, generate func() (secrets.Value, error)) (key string, created bool, err error) {
	key = BundleKey(ref)
	_, err = s.GetObject(ctx, key)
	if !fault.Is(err, fault.NotFound) {
		return key, false, err
	}
	v, err := generate()
	if err != nil {
		return key, false, err
	}
	if v.Empty() {
		return key, false, fault.New(fault.Internal, "make a PKI bundle", "it is empty")
	}
	err = s.CreateObject(ctx, key, v)
	switch {
	case err == nil:
		created = true
	case fault.Is(err, fault.Conflict): // another caller was first
	case fault.Is(err, fault.Ambiguous):
		// A repetition reads whatever has won, so it is safe.
		return key, false, fault.Wrap(fault.Unavailable, "keep the PKI bundle", err)
	default:
		return key, false, err
	}
	// What cannot be read back must not become the identity of a cluster.
	_, err = s.GetObject(ctx, key)
	return key, created && err == nil, err
}

const probePrefix = "probe-"

// Probe proves that objects below a prefix can be written, read and removed.
func (s *Store) Probe(ctx context.Context, prefix string) error {
	folder, err := asFolder(prefix)
	if err != nil {
		return err
	}
	var id [8]byte
	// Reading random bytes never fails (crypto/rand).
	_, _ = rand.Read(id[:])
	key, text := folder+probePrefix+hex.EncodeToString(id[:]), hex.EncodeToString(id[:])
	if _, err := s.PutObject(ctx, key, secrets.NewValue([]byte(text))); err != nil {
		return err
	}
	got, err := s.GetObject(ctx, key)
	if err != nil {
		return err
	}
	if got.RevealString() != text {
		return fault.New(fault.Invalid, "probe the store", "it returned other data than was written")
	}
	return s.DeleteObject(ctx, key)
}
