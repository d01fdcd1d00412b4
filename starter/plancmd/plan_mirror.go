package plancmd

import (
	"context"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/starter/cli"
)

// kindBucket is that of the store's mirror among the resources of a new cluster.
const kindBucket = "bucket"

// planMirror adds a bucket to a new cluster if the store lacks a mirror, and the cluster's credentials are those with which the worker opens
// stores. No spec can refer to these, so no cluster gets them.
func (p *Plan) planMirror(ctx context.Context, a *cli.App) {
	c := p.Wanted.Normalise().Spec.Cloud
	k, _ := catalog.Named(c.Provider) // empty for a pool
	if p.Exists != "" || !k.Environment.OpensStores || k.RegionOf == nil || c.Credentials != k.Defaults.Credentials {
		return
	}
	st, err := store.Open(ctx, store.Options{URL: a.Config.Store, Key: a.Config.StoreKey})
	if err != nil {
		return // the plan has said that there is no store
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if name, err := st.Mirror().Bucket(ctx); err != nil {
		p.Unknown = append(p.Unknown, "the store's mirror: "+err.Error())
	} else if name != "" {
		p.Create = append(p.Create, planned{
			Kind: kindBucket, Name: name, Count: 1, Zone: k.RegionOf(c.Zone), Detail: "mirror of Ichor's store; it outlasts the cluster",
		})
	}
}

// OrderMirror has the worker create the bucket of a confirmed plan, if that has one.
func (p Plan) OrderMirror(ctx context.Context, st *store.Store) error {
	for _, r := range p.Create {
		if r.Kind == kindBucket {
			return st.Mirror().Order(ctx, r.Zone)
		}
	}
	return nil
}
