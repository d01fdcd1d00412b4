package compare

import (
	"context"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets"
)

// nodeTimeout is how long a comparison waits for the nodes of a group.
const nodeTimeout = 10 * time.Second

// Store is the part of the store that a comparison reads.
type Store interface {
	GetObject(ctx context.Context, key string) (secrets.Value, error)
	GetBody(ctx context.Context, key, sha256 string) (secrets.Value, error)
}

// Stored reads the documents and the machine configs of a cluster for a preview.
type Stored struct {
	Store  Store
	Record cluster.Record
	// Unpublished are the documents of a spec that is not in the store.
	Unpublished map[string][]byte
	// Addresses are those of preview.Observed. Only these nodes are asked, by NodeConfig.
	Addresses  map[string]map[string]string
	NodeConfig func(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error)
}

// Compare returns what the patches and the pool of a spec change, as a worker will check them. Errors: those of Patches.
func (e Stored) Compare(ctx context.Context, want cluster.Spec) (preview.Documents, error) {
	had, gets, err := Pools(ctx, e.Record.Spec, want, e)
	if err != nil {
		return preview.Documents{}, err
	}
	configs, err := Patches(ctx, e.Record, want, e)
	return preview.Documents{Configs: configs, Had: &had, Gets: &gets}, err
}

// Object implements Existing.
func (e Stored) Object(ctx context.Context, key string) (secrets.Value, error) {
	return e.Store.GetObject(ctx, key)
}

// Document implements Existing.
func (e Stored) Document(ctx context.Context, src cluster.Source) (secrets.Value, error) {
	for _, body := range e.Unpublished {
		if cluster.Digest(body) == src.SHA256 {
			return secrets.NewValue(body), nil
		}
	}
	return e.Store.GetBody(ctx, src.Ref, src.SHA256)
}

// Running implements Existing.
func (e Stored) Running(ctx context.Context, group string) map[string]secrets.Value {
	bundle, err := e.Object(ctx, e.Record.Pinned.Bundle)
	if err != nil {
		return nil // no node can be asked
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	configs := map[string]secrets.Value{}
	var all sync.WaitGroup
	var mu sync.Mutex
	for name, address := range e.Addresses[group] {
		all.Go(func() {
			config, _ := e.NodeConfig(ctx, bundle, address) // a node that does not answer has none
			mu.Lock()
			defer mu.Unlock()
			configs[name] = config
		})
	}
	all.Wait()
	return configs
}
