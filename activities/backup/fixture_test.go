package backup

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// plainFiles reads snapshots that are texts. One with the word "damaged" is damaged, and one with "other" is of
// another cluster.
type plainFiles struct{ start func() error }

func (plainFiles) read(write func(io.Writer) error) (string, cluster.EtcdSnapshot, error) {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return "", cluster.EtcdSnapshot{}, err
	}
	text := b.String()
	switch {
	case strings.Contains(text, "damaged"):
		return "", cluster.EtcdSnapshot{}, fault.New(fault.Invalid, "read", "it does not match its checksum")
	case strings.Contains(text, "other"):
		return text, cluster.EtcdSnapshot{Keys: 1, Members: []string{"shop-cp-1"}}, nil
	}
	return text, cluster.EtcdSnapshot{Keys: 1, Members: []string{"demo-cp-1"}}, nil
}

func (f plainFiles) Check(_ context.Context, write func(io.Writer) error) (cluster.EtcdSnapshot, error) {
	_, out, err := f.read(write)
	return out, err
}

func (f plainFiles) Raise(_ context.Context, write func(io.Writer) error, use func(io.Reader) error) error {
	text, _, err := f.read(write)
	if err != nil {
		return err
	}
	return use(strings.NewReader(text))
}

func (f plainFiles) Start(_ context.Context, write func(io.Writer) error, due func(cluster.EtcdSnapshot) (bool, error)) error {
	_, has, err := f.read(write)
	if err != nil {
		return err
	}
	if yes, err := due(has); err != nil || !yes {
		return err
	}
	return f.start()
}

// fakeStores are stores of backups in memory, by URL.
type fakeStores struct {
	*fixture.Cluster
	stores map[string]*fakeStore
	ended  []activities.EndedBackups
	// protected backups cannot be deleted.
	protected bool
	// broken is the URL of one that does not answer.
	broken string
}

func newStores(s *fixture.Cluster) *fakeStores {
	return &fakeStores{Cluster: s, stores: map[string]*fakeStore{}}
}

func (p *fakeStores) Open(_ context.Context, where string) (BackupStore, error) {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	if where != "" && where == p.broken {
		return nil, fault.New(fault.Unavailable, "open the store", "no answer")
	}
	if p.stores[where] == nil {
		p.stores[where] = &fakeStore{all: p, bodies: map[string]string{}, proofs: map[string]cluster.BackupProof{}, requests: map[string]time.Time{}}
	}
	return p.stores[where], nil
}

func (p *fakeStores) OpenFormer(ctx context.Context, where string) (BackupStore, error) {
	return p.Open(ctx, where)
}

func (p *fakeStores) End(_ context.Context, ended activities.EndedBackups) error {
	if !slices.ContainsFunc(p.ended, func(e activities.EndedBackups) bool { return e.Ref == ended.Ref }) {
		p.ended = append(p.ended, ended)
	}
	return nil
}

func (p *fakeStores) Prolong(_ context.Context, ref cluster.Ref, until time.Time) error {
	for i := range p.ended {
		if e := &p.ended[i]; e.Ref == ref && e.Until.Before(until) {
			e.Until = until
		}
	}
	return nil
}

func (p *fakeStores) Ended(context.Context) ([]activities.EndedBackups, error) {
	return slices.Clone(p.ended), nil
}

func (p *fakeStores) ForgetEnded(_ context.Context, ref cluster.Ref) error {
	p.ended = slices.DeleteFunc(p.ended, func(e activities.EndedBackups) bool { return e.Ref == ref })
	return nil
}

func (p *fakeStores) PutBack(_ context.Context, _ cluster.Ref, objects map[string]secrets.Value) error {
	for key, body := range objects {
		if err := p.Write("put back", key, func() error {
			p.Objects[key] = string(body.Reveal())
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// fakeStore is one store of backups.
type fakeStore struct {
	all    *fakeStores
	bodies map[string]string
	proofs map[string]cluster.BackupProof
	// requests are the times of StoredBackup.Requested.
	requests map[string]time.Time
	copies   []cluster.Record
	// copied are the objects of each copy.
	copied map[string]secrets.Value
}

func (p *fakeStore) EnsureBackup(
	ctx context.Context, ref cluster.Ref, name string, requested time.Time, write func(io.Writer) error,
) (cluster.StoredBackup, error) {
	key := backupPrefix(ref) + "etcd/" + name
	p.all.Mu.Lock()
	_, ok := p.bodies[key]
	p.all.Mu.Unlock()
	if !ok {
		var b bytes.Buffer
		if err := write(&b); err != nil {
			return cluster.StoredBackup{}, err
		}
		if err := p.all.Write("put backup", name, func() error {
			if _, ok := p.bodies[key]; !ok {
				p.bodies[key], p.requests[key] = b.String(), requested
			}
			return nil
		}); err != nil {
			return cluster.StoredBackup{}, err
		}
	}
	return p.Backup(ctx, key)
}

func (p *fakeStore) Backup(_ context.Context, key string) (cluster.StoredBackup, error) {
	p.all.Mu.Lock()
	defer p.all.Mu.Unlock()
	body, ok := p.bodies[key]
	if !ok {
		return cluster.StoredBackup{}, fault.New(fault.NotFound, "read backup", "no %s", key)
	}
	name := key[strings.LastIndex(key, "/")+1:]
	at, err := time.Parse(wire.SnapshotTime, strings.Split(name, "-")[1])
	out := cluster.StoredBackup{Name: name, At: at, Requested: p.requests[key], Key: key, SHA256: cluster.Digest([]byte(body)), Bytes: int64(len(body))}
	if proof, ok := p.proofs[key]; ok {
		out.Proof = &proof
	}
	return out, err
}

func (p *fakeStore) Backups(ctx context.Context, ref cluster.Ref) ([]cluster.StoredBackup, error) {
	var out []cluster.StoredBackup
	p.all.Mu.Lock()
	keys := plan.SortedKeys(p.bodies)
	p.all.Mu.Unlock()
	for _, key := range keys {
		if b, err := p.Backup(ctx, key); err == nil && strings.HasPrefix(key, backupPrefix(ref)) {
			out = append(out, b)
		}
	}
	slices.SortStableFunc(out, func(a, b cluster.StoredBackup) int { return a.At.Compare(b.At) })
	return out, nil
}

func (p *fakeStore) LastBackup(
	ctx context.Context, ref cluster.Ref, wanted func(cluster.StoredBackup) bool,
) (*cluster.StoredBackup, error) {
	all, err := p.Backups(ctx, ref)
	for _, b := range slices.Backward(all) {
		if wanted(b) {
			return &b, err
		}
	}
	return nil, err
}

func (p *fakeStore) ReadBackup(_ context.Context, b cluster.StoredBackup, w io.Writer) error {
	p.all.Mu.Lock()
	body := p.bodies[b.Key]
	p.all.Mu.Unlock()
	_, err := io.WriteString(w, body)
	return err
}

func (p *fakeStore) PutProof(_ context.Context, key string, proof cluster.BackupProof) error {
	return p.all.Write("put proof", key, func() error {
		p.proofs[key] = proof
		return nil
	})
}

func (p *fakeStore) DeleteBackup(_ context.Context, key string) error {
	if p.all.protected {
		return fault.New(fault.Unauthorized, "delete", "the object is locked")
	}
	return p.all.Write("delete backup", key, func() error {
		delete(p.bodies, key)
		delete(p.proofs, key)
		return nil
	})
}

func (p *fakeStore) DeleteBackups(ctx context.Context, ref cluster.Ref) error {
	for _, key := range plan.SortedKeys(p.bodies) {
		if strings.HasPrefix(key, backupPrefix(ref)) {
			if err := p.DeleteBackup(ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *fakeStore) CopyRecord(_ context.Context, _ time.Time, rec cluster.Record, _ map[string]secrets.Value) error {
	p.all.Mu.Lock()
	defer p.all.Mu.Unlock()
	p.copies = append(p.copies, rec)
	return nil
}

func (p *fakeStore) CopiedRecord(_ context.Context, name, uid string) (cluster.Record, map[string]secrets.Value, error) {
	for _, rec := range slices.Backward(p.copies) {
		if rec.Ref.Name == name && rec.Ref.UID == uid {
			return rec, p.copied, nil
		}
	}
	return cluster.Record{}, nil, fault.New(fault.NotFound, "read", "no copy")
}

// backupsOf returns the activities of a fixture with a place of its own.
func backupsOf(s *fixture.Cluster, stores *fakeStores, start func() error) *Backups {
	return &Backups{
		Store: fixture.Store{Cluster: s}, Stores: stores, Files: plainFiles{start}, Machines: s,
		Settings: BackupSettings{Every: time.Hour, Keep: cluster.BackupKeep{Hourly: 2}},
		Now:      func() time.Time { return time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC) },
	}
}

// withCore has the activities of this package and of package activities, by their names alone.
type withCore struct {
	*fixture.Activities
	*Snapshots
	*Restores
}

func activitiesOf(s *fixture.Cluster) withCore {
	u := s.Activities()
	return withCore{
		u, &Snapshots{Store: u.Records.Store, Machines: s},
		&Restores{Store: u.Records.Store, Stores: newStores(s), Files: plainFiles{}, Machines: s, Etcd: u.Etcd, Timing: fixture.Quick, Now: u.Records.Now},
	}
}
