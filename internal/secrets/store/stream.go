package store

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"path"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Stream is an object of any size, kept in parts.
type Stream struct {
	// Key is where it is kept.
	Key string
	// SHA256 is the digest of the whole, in hexadecimal, Bytes its length.
	SHA256 string
	Bytes  int64
}

// Streams reads and writes the streams of a store.
type Streams struct{ store *Store }

// Streams returns the streams in the store.
func (s *Store) Streams() Streams { return Streams{s} }

// partSize bounds what a stream needs in memory: one part, and one sealed.
const partSize = 4 << 20

// streamHead is the object under a stream's key; it is written last, so a stream
// is complete or absent.
type streamHead struct {
	// Folder holds the parts, numbered from 0.
	Folder string `json:"folder"`
	Parts  int    `json:"parts"`
	SHA256 string `json:"sha256"`
	Bytes  int64  `json:"bytes"`
	// At is when the stream was completed, by the clock of the process that wrote it.
	At time.Time `json:"at,omitzero"`
	// Requested is that of cluster.StoredBackup.
	Requested time.Time `json:"requested,omitzero"`
}

// Get returns what is kept under a key. NotFound is proof of absence.
func (s Streams) Get(ctx context.Context, key string) (Stream, error) {
	head, err := s.head(ctx, key)
	return Stream{Key: key, SHA256: head.SHA256, Bytes: head.Bytes}, err
}

// GetWithTime is Get with the time when the stream was completed, which is zero for those of old releases.
func (s Streams) GetWithTime(ctx context.Context, key string) (Stream, time.Time, error) {
	head, err := s.head(ctx, key)
	return Stream{Key: key, SHA256: head.SHA256, Bytes: head.Bytes}, head.At, err
}

func (s Streams) head(ctx context.Context, key string) (streamHead, error) {
	var head streamHead
	v, err := s.store.GetObject(ctx, key)
	if err != nil {
		return head, err
	}
	if err := json.Unmarshal(v.Reveal(), &head); err != nil || !strings.HasPrefix(head.Folder, partsOf(key)) {
		return head, fault.New(fault.Invalid, "read "+key, "is not a stream")
	}
	return head, nil
}

// partsSuffix follows the key of a stream in the name of the folder that has a folder of parts for each attempt to write it.
const partsSuffix = ".parts/"

func partsOf(key string) string { return key + partsSuffix }

// Ensure keeps what write writes under a key, unless there is a stream
// already, and returns what is kept then: of several callers at once one wins. A
// write that fails leaves nothing that is seen, and its error is returned. What earlier ones
// have left in the folder of the key is deleted first: it may be why there is no room.
func (s Streams) Ensure(ctx context.Context, key string, write func(io.Writer) error) (Stream, error) {
	return s.ensure(ctx, key, time.Time{}, write)
}

func (s Streams) ensure(ctx context.Context, key string, requested time.Time, write func(io.Writer) error) (Stream, error) {
	have, err := s.Get(ctx, key)
	if !fault.Is(err, fault.NotFound) {
		return have, err
	}
	_ = s.removeLeftParts(ctx, path.Dir(key)+"/") // the stream matters more, and the next one tries again
	var id [8]byte
	// Reading random bytes never fails (crypto/rand).
	_, _ = rand.Read(id[:])
	w := &streamWriter{ctx: ctx, store: s.store, folder: partsOf(key) + hex.EncodeToString(id[:]) + "/", whole: sha256.New()}
	if err := w.fill(write); err != nil {
		s.removeParts(ctx, w.folder)
		return Stream{}, err
	}
	head := streamHead{Folder: w.folder, Parts: w.parts, SHA256: hex.EncodeToString(w.whole.Sum(nil)), Bytes: w.bytes, At: s.store.now().UTC()}
	head.Requested = requested.UTC()
	body, err := json.Marshal(head)
	if err != nil {
		return Stream{}, fault.Wrap(fault.Internal, "keep "+key, err)
	}
	err = s.store.CreateObject(ctx, key, secrets.NewValue(body))
	switch {
	case fault.Is(err, fault.Conflict): // another caller was first
		s.removeParts(ctx, w.folder)
	case fault.Is(err, fault.Ambiguous): // repeating reads whatever has won
		return Stream{}, fault.Wrap(fault.Unavailable, "keep "+key, err)
	case err != nil:
		return Stream{}, err
	}
	return s.Get(ctx, key)
}

// Keys returns the keys of the streams whose keys begin with a prefix, sorted.
func (s Streams) Keys(ctx context.Context, prefix string) ([]string, error) {
	folder, err := asFolder(path.Dir(prefix))
	if err != nil {
		return nil, err
	}
	entries, err := s.store.back.listDirect(ctx, folder) // large ones have thousands of parts
	var keys []string
	for _, e := range entries {
		if strings.HasPrefix(e.key, prefix) {
			keys = append(keys, e.key)
		}
	}
	return keys, err
}

// Delete deletes a stream; absent is success. Its head goes first, so that half of
// it is never taken for the whole.
func (s Streams) Delete(ctx context.Context, key string) error {
	if err := s.store.DeleteObject(ctx, key); err != nil {
		return err
	}
	return s.store.DeletePrefix(ctx, partsOf(key))
}

// removeParts removes parts that no head names. What it cannot remove is left to
// removeLeftParts.
func (s Streams) removeParts(ctx context.Context, folder string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_ = s.store.DeletePrefix(ctx, folder)
}

// Read writes a stream to w. Errors: NotFound; Invalid when it is damaged or
// not the one that is meant, after what was read of it has been written.
func (s Streams) Read(ctx context.Context, st Stream, w io.Writer) error {
	op := "read " + st.Key
	head, err := s.head(ctx, st.Key)
	if err != nil {
		return err
	}
	if st.SHA256 != "" && head.SHA256 != st.SHA256 {
		return fault.New(fault.Invalid, op, "its SHA-256 is not %s", st.SHA256)
	}
	whole := sha256.New()
	for i := range head.Parts {
		part, err := s.store.GetObject(ctx, partKey(head.Folder, i))
		if fault.Is(err, fault.NotFound) {
			return fault.New(fault.Invalid, op, "part %d of %d is missing", i+1, head.Parts)
		}
		if err != nil {
			return err
		}
		// A hash never fails to write.
		_, _ = whole.Write(part.Reveal())
		if _, err := w.Write(part.Reveal()); err != nil {
			return fault.Wrap(fault.Unavailable, op, err)
		}
	}
	if hex.EncodeToString(whole.Sum(nil)) != head.SHA256 {
		return fault.New(fault.Invalid, op, "it does not have the SHA-256 that was noted when it was written")
	}
	return nil
}

func partKey(folder string, i int) string { return fmt.Sprintf("%s%06d", folder, i) }

// streamWriter keeps what is written to it in parts.
type streamWriter struct {
	ctx    context.Context // of the one call that it lives in
	store  *Store
	folder string
	buf    []byte
	parts  int
	bytes  int64
	whole  hash.Hash
}

func (w *streamWriter) fill(write func(io.Writer) error) error {
	if err := write(w); err != nil {
		return err
	}
	return w.flush()
}

func (w *streamWriter) Write(p []byte) (int, error) {
	n := 0
	for len(p) > 0 {
		take := min(len(p), partSize-len(w.buf))
		w.buf, p, n = append(w.buf, p[:take]...), p[take:], n+take
		if len(w.buf) == partSize {
			if err := w.flush(); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

// flush keeps the bytes that are in memory as a part.
func (w *streamWriter) flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	if err := w.store.put(w.ctx, partKey(w.folder, w.parts), secrets.NewValue(w.buf)); err != nil {
		return err
	}
	// A hash never fails to write.
	_, _ = w.whole.Write(w.buf)
	w.parts, w.bytes = w.parts+1, w.bytes+int64(len(w.buf))
	w.buf = w.buf[:0]
	return nil
}
