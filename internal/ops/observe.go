package ops

import (
	"context"
	"slices"
	"strings"
	"sync"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/compare"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/preview"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Observe reads what a preview needs of the groups of a cluster. Their sizes need no worker; groups that answer also name their machines.
// The error says why a size is missing, and comes with the rest.
func (a GroupReader) Observe(ctx context.Context, t client.Client, rec cluster.Record) (seen preview.Observed, unread error) {
	seen.Sizes, seen.Addresses = map[string]int{}, map[string]map[string]string{}
	seen.Machines, seen.MadeOf = map[string][]string{}, map[string][]string{}
	groups := GroupsOf(rec.Ref.Name, rec)
	for _, g := range groups {
		_, memo, err := a.Memo(ctx, t, g)
		if Ended(err) || fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			unread = fault.New(fault.Unavailable, "read the size of group "+g.String(), "%v", err)
			break
		}
		seen.Sizes[g.Group] = memo.Target
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	for _, v := range a.QueryGroups(ctx, t, groups) {
		group := strings.TrimPrefix(v.Name, rec.Ref.Name+"/")
		if settings, known := machineSettings(v, rec); known {
			seen.MadeOf[group] = settings
		}
		seen.Addresses[group] = map[string]string{}
		for _, m := range v.Members {
			if m.Name != "" && !v.Ending {
				seen.Machines[group] = append(seen.Machines[group], m.Name)
			}
			if m.Address != "" {
				seen.Addresses[group][m.Name] = m.Address
			}
		}
		slices.Sort(seen.Machines[group])
	}
	return seen, unread
}

// machineSettings returns of which settings the machines of a group were made, for plan.WithMadeOf. It is not known of a
// group that does not answer, nor of one that may not have got the recorded settings yet.
func machineSettings(v GroupView, rec cluster.Record) (settings []string, known bool) {
	for _, m := range v.Members {
		if m.Counted() {
			settings = append(settings, m.MadeOf)
			known = known || m.MadeOf != ""
		}
	}
	return settings, v.Stale == "" && (known || len(rec.Due) == 0)
}

// Existing reads the documents and the machine configs of a cluster for a preview.
type Existing struct {
	Store  *store.Store
	Record cluster.Record
	// Unpublished are the documents of a spec that is not in the store.
	Unpublished map[string][]byte
	// Addresses are those of preview.Observed. Only these nodes are asked, by NodeConfig.
	Addresses  map[string]map[string]string
	NodeConfig func(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error)
}

// Compare returns what the patches and the pool of a spec change, as a worker will check them. Errors: those of compare.Patches.
func (e Existing) Compare(ctx context.Context, want cluster.Spec) (preview.Documents, error) {
	had, gets, err := compare.Pools(ctx, e.Record.Spec, want, e)
	if err != nil {
		return preview.Documents{}, err
	}
	configs, err := compare.Patches(ctx, e.Record, want, e)
	return preview.Documents{Configs: configs, Had: &had, Gets: &gets}, err
}

// Object implements compare.Existing.
func (e Existing) Object(ctx context.Context, key string) (secrets.Value, error) {
	return e.Store.GetObject(ctx, key)
}

// Document implements compare.Existing.
func (e Existing) Document(ctx context.Context, src cluster.Source) (secrets.Value, error) {
	for _, body := range e.Unpublished {
		if cluster.Digest(body) == src.SHA256 {
			return secrets.NewValue(body), nil
		}
	}
	return e.Store.GetBody(ctx, src.Ref, src.SHA256)
}

// Running implements compare.Existing.
func (e Existing) Running(ctx context.Context, group string) map[string]secrets.Value {
	bundle, err := e.Object(ctx, e.Record.Pinned.Bundle)
	if err != nil {
		return nil // no node can be asked
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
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
