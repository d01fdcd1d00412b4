package activities

import (
	"bytes"
	"context"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// fixtureStore is the store of a fixture.
type fixtureStore struct {
	Store
	*clusterFixture
}

// write calls the hook before and after a write.
func (s *clusterFixture) write(method, what string, effect func() error) error {
	for _, after := range []bool{false, true} {
		if h := s.hook; h != nil {
			if err := h(method, what, after); err != nil {
				return err
			}
		}
		if !after {
			s.mu.Lock()
			err := effect()
			s.mu.Unlock()
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (s fixtureStore) Record(_ context.Context, name string) (cluster.Record, int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o, ok := s.others[name]; ok {
		if o.Schema == 0 {
			return o, 0, fault.New(fault.Invalid, "read record", "it is damaged")
		}
		return o, 1, nil
	}
	if name != s.rec.Ref.Name {
		return cluster.Record{}, 0, fault.New(fault.NotFound, "read record", "none")
	}
	return s.rec, s.rev, nil
}

func (s fixtureStore) Names(context.Context) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append(slices.Sorted(maps.Keys(s.others)), s.rec.Ref.Name), nil
}

func (s fixtureStore) PutRecord(_ context.Context, rec cluster.Record, expect int64) (int64, error) {
	s.mu.Lock()
	_, other := s.others[rec.Ref.Name]
	s.mu.Unlock()
	if other {
		return expect, s.write("put record", rec.Ref.Name, func() error {
			s.others[rec.Ref.Name] = rec
			return nil
		})
	}
	return expect + 1, s.write("put record", rec.Ref.Name, func() error {
		if f := s.meanwhile; f != nil {
			s.meanwhile = nil
			f(&s.rec)
			s.rev++
		}
		if s.rev != expect {
			return fault.New(fault.Conflict, "write record", "there is a newer revision")
		}
		s.rec, s.rev = rec, s.rev+1
		return nil
	})
}

func (s fixtureStore) Object(_ context.Context, _ cluster.Ref, key string) (secrets.Value, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body, ok := s.objects[key]
	if !ok {
		return secrets.Value{}, fault.New(fault.NotFound, "read object", "no %s", key)
	}
	return secrets.NewValue([]byte(body)), nil
}

func (s fixtureStore) EnsureObject(_ context.Context, _ cluster.Ref, name string, body secrets.Value) (string, string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.objects[name]; !ok {
		s.objects[name] = string(body.Reveal())
	}
	return name, cluster.Digest([]byte(s.objects[name])), nil
}

func (s fixtureStore) Body(_ context.Context, _ cluster.Ref, ref, sum string) (secrets.Value, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body, ok := s.bodies[ref+"@"+sum]
	if !ok {
		return secrets.Value{}, fault.New(fault.NotFound, "read body", "no %s", ref)
	}
	return secrets.NewValue([]byte(body)), nil
}

func (s fixtureStore) Probe(context.Context, cluster.Ref) error { return s.storeErr }

func (s fixtureStore) EnsureStream(_ context.Context, _ cluster.Ref, name string, write func(io.Writer) error) (SnapshotResult, error) {
	s.mu.Lock()
	kept, ok := s.streams[name]
	s.mu.Unlock()
	if !ok {
		var b bytes.Buffer
		if err := write(&b); err != nil {
			return SnapshotResult{}, err
		}
		err := s.write("put stream", name, func() error {
			if _, ok := s.streams[name]; !ok {
				s.streams[name] = b.String()
			}
			kept = s.streams[name]
			return nil
		})
		if err != nil {
			return SnapshotResult{}, err
		}
	}
	return SnapshotResult{Key: name, SHA256: cluster.Digest([]byte(kept)), Bytes: int64(len(kept))}, nil
}

func (s fixtureStore) ReadStream(_ context.Context, _ cluster.Ref, stream SnapshotResult, w io.Writer) error {
	s.mu.Lock()
	kept, ok := s.streams[stream.Key]
	s.mu.Unlock()
	if !ok || cluster.Digest([]byte(kept)) != stream.SHA256 {
		return fault.New(fault.Invalid, "read stream", "not the one that is meant")
	}
	_, err := io.WriteString(w, kept)
	return err
}

func (s fixtureStore) Streams(_ context.Context, _ cluster.Ref, prefix string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(s.streams)), func(key string) bool { return !strings.HasPrefix(key, prefix) }), nil
}

func (s fixtureStore) ForgetStream(_ context.Context, _ cluster.Ref, name string) error {
	return s.write("forget stream", name, func() error {
		delete(s.streams, name)
		return nil
	})
}
