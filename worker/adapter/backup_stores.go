package adapter

import (
	"context"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// BackupStores implements backup.BackupStores.
type BackupStores struct {
	own *store.Store
	key string // of the worker's store, which encrypts backups everywhere
	// allowed are the beginnings of the URLs that specs may name. If it is nil, they may name any.
	allowed []string

	mu   sync.Mutex
	open map[string]*store.Store // by URL; in use until the worker ends
}

// NewBackupStores returns the stores of backups beside a worker's own. allowed is nil for all.
func NewBackupStores(own *store.Store, key string, allowed []string) *BackupStores {
	return &BackupStores{own: own, key: key, allowed: allowed, open: map[string]*store.Store{}}
}

// Open implements backup.BackupStores.
func (p *BackupStores) Open(ctx context.Context, where string) (backup.BackupStore, error) {
	return p.opened(ctx, where, store.Create)
}

// OpenFormer implements backup.BackupStores.
func (p *BackupStores) OpenFormer(ctx context.Context, where string) (backup.BackupStore, error) {
	return p.opened(ctx, where, store.Open)
}

func (p *BackupStores) opened(
	ctx context.Context, where string, open func(context.Context, store.Options) (*store.Store, error),
) (backup.BackupStore, error) {
	if where == "" {
		return Backups{Store: p.own.Backups()}, nil
	}
	if !p.allows(where) {
		return nil, fault.New(fault.Invalid, "open the store of backups",
			"spec.backup.where names a store that the worker's setting --backup-stores does not allow")
	}
	p.mu.Lock()
	st := p.open[where]
	p.mu.Unlock()
	if st != nil {
		return Backups{Store: st.Backups()}, nil
	}
	st, err := open(ctx, store.Options{URL: where, Key: p.key}) // without the lock: a store that is gone must not hold up the others
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if other := p.open[where]; other != nil { // opened meanwhile
		return Backups{Store: other.Backups()}, st.Close()
	}
	p.open[where] = st
	return Backups{Store: st.Backups()}, nil
}

func (p *BackupStores) allows(where string) bool {
	if p.allowed == nil {
		return true
	}
	u, err := url.Parse(where)
	if err != nil || u.Path != "" && path.Clean(u.Path) != strings.TrimSuffix(u.Path, "/") {
		return false
	}
	return slices.ContainsFunc(p.allowed, func(start string) bool { return where == start || strings.HasPrefix(where, start) })
}

// End implements backup.BackupStores.
func (p *BackupStores) End(ctx context.Context, e activities.EndedBackups) error {
	return p.own.Backups().End(ctx, store.EndedBackups(e))
}

// Prolong implements backup.BackupStores.
func (p *BackupStores) Prolong(ctx context.Context, ref cluster.Ref, until time.Time) error {
	return p.own.Backups().Prolong(ctx, ref, until)
}

// Ended implements backup.BackupStores.
func (p *BackupStores) Ended(ctx context.Context) ([]activities.EndedBackups, error) {
	all, err := p.own.Backups().Ended(ctx)
	out := make([]activities.EndedBackups, len(all))
	for i, e := range all {
		out[i] = activities.EndedBackups(e)
	}
	return out, err
}

// ForgetEnded implements backup.BackupStores.
func (p *BackupStores) ForgetEnded(ctx context.Context, ref cluster.Ref) error {
	return p.own.Backups().ForgetEnded(ctx, ref)
}

// PutBack implements backup.BackupStores. The keys come from a store that may be another one, so those outside the
// cluster's folder are refused.
func (p *BackupStores) PutBack(ctx context.Context, ref cluster.Ref, objects map[string]secrets.Value) error {
	for key, body := range objects {
		if !strings.HasPrefix(key, store.InstancePrefix(ref)) && !strings.HasPrefix(key, cluster.BodyPrefix(ref.Name)) {
			return fault.New(fault.Unsafe, "put back an object of the store", "%s does not belong to cluster %q (uid %s)", key, ref.Name, ref.UID)
		}
		if _, err := p.own.PutObject(ctx, key, body); err != nil {
			return err
		}
	}
	return nil
}
