package access

import (
	"context"
	"io"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

// ReloadInterval is the time between two calls of Holder.Reload.
const ReloadInterval = 2 * time.Second

// Read reads and checks an access file. Errors: Invalid with the path, around input.Problems if the file could be read.
func Read(path string) (File, error) { return readFile(path).decode(path) }

// reading is the content of a file, or why there is none.
type reading struct{ text, failure string }

func readFile(path string) reading {
	f, err := os.Open(path)
	if err != nil {
		return reading{failure: err.Error()}
	}
	defer func() { _ = f.Close() }() // Opened for reading: closing loses nothing.
	data, err := io.ReadAll(io.LimitReader(f, decode.MaxDocument+1))
	switch {
	case err != nil:
		return reading{failure: err.Error()}
	case len(data) > decode.MaxDocument:
		return reading{failure: "it is larger than the limit of 1 MiB"}
	}
	return reading{text: string(data)}
}

func (r reading) decode(path string) (File, error) {
	op := "read the access file " + path
	if r.failure != "" {
		return File{}, fault.New(fault.Invalid, op, "%s", r.failure)
	}
	f, err := Decode([]byte(r.text))
	if err != nil {
		return File{}, fault.Wrap(fault.Invalid, op, err)
	}
	return f, nil
}

// Holder has the grants of a file that may change. It is safe for concurrent use. A nil Holder has no grants, which serves the local person.
type Holder struct {
	path string
	log  *slog.Logger

	reloading     sync.Mutex
	last, decoded reading

	mu      sync.RWMutex
	file    File
	next    *unrecorded
	problem error
}

// unrecorded is a valid file that waits for its entry in the audit trail.
type unrecorded struct {
	File
	digest string
}

// Open reads an access file, which must be valid. Errors are those of Read.
func Open(path string, log *slog.Logger) (*Holder, error) {
	r := readFile(path)
	f, err := r.decode(path)
	if err != nil {
		return nil, err
	}
	return &Holder{path: path, log: log, last: r, decoded: r, file: f}, nil
}

// For returns the rights that a person has now.
func (h *Holder) For(p Person) Rights {
	if h == nil {
		return File{}.For(p)
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	r := h.file.For(p)
	if h.next != nil {
		r.limit = new(h.next.For(p))
	}
	return r
}

// Pipelines returns those of the file. While another file waits for its entry, they are those that both files have unchanged.
func (h *Holder) Pipelines() []Pipeline {
	if h == nil {
		return nil
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.next == nil {
		return h.file.Pipelines
	}
	return slices.DeleteFunc(slices.Clone(h.file.Pipelines), func(p Pipeline) bool {
		return !slices.ContainsFunc(h.next.Pipelines, func(next Pipeline) bool { return next.Name == p.Name && reflect.DeepEqual(next, p) })
	})
}

// Problem says that the file is broken and the former grants hold; nil otherwise. It quotes nothing of the file, so anyone may see it.
func (h *Holder) Problem() error {
	if h == nil {
		return nil
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.problem
}

// Recorder writes to the audit trail that a file takes effect. digest is its SHA-256.
type Recorder func(ctx context.Context, digest string, f File) error

// Record passes the file that Open has read to a recorder. Call it before Reload.
func (h *Holder) Record(ctx context.Context, record Recorder) error {
	if h == nil {
		return nil
	}
	return record(ctx, h.decoded.digest(), h.file)
}

func (r reading) digest() string { return cluster.Digest([]byte(r.text)) }

// Reload reads the file. A change takes effect when two calls in a row have read it: half of a file that is being written may be valid, and
// lack a selector. Until record has succeeded, only what both files allow is allowed. It returns the error of record, and the next call
// tries again.
func (h *Holder) Reload(ctx context.Context, record Recorder) error {
	if h == nil {
		return nil
	}
	h.reloading.Lock()
	defer h.reloading.Unlock()
	r, before := readFile(h.path), h.last
	if h.last = r; r == before && r != h.decoded {
		h.take(r)
	}
	if h.next == nil {
		return nil
	}
	if err := record(ctx, h.next.digest, h.next.File); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.file, h.next = h.next.File, nil
	h.log.Info("read the access file again", "file", h.path, "grants", len(h.file.Grants))
	return nil
}

// take makes a file the next, or notes that it is broken.
func (h *Holder) take(r reading) {
	h.decoded = r
	f, err := r.decode(h.path)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.problem = fault.New(fault.Invalid, "", "the access file is broken, so the former grants hold; see why with: %s", remedy.CheckAccessFile(h.path))
		h.log.Error("the access file is broken, so the former grants hold", "error", err)
		return
	}
	h.next, h.problem = &unrecorded{f, r.digest()}, nil
}
