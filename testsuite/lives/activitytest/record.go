package activitytest

import (
	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Record reads the record.
func (c *Cluster) Record() cluster.Record {
	c.T.Helper()
	rec, _, err := c.Kept.Record(c.T.Context(), fixture.Ref.Name)
	c.must(err)
	return rec
}

// Edit changes the record.
func (c *Cluster) Edit(change func(*cluster.Record)) {
	c.T.Helper()
	rec, rev, err := c.Kept.Record(c.T.Context(), fixture.Ref.Name)
	c.must(err)
	change(&rec)
	_, err = c.Kept.PutRecord(c.T.Context(), rec, rev)
	c.must(err)
}

// UseBundle gives the record the PKI bundle of nodes outside the world.
func (c *Cluster) UseBundle(bundle secrets.Value) {
	c.T.Helper()
	key, _, err := c.Kept.EnsureObject(c.T.Context(), fixture.Ref, "other-bundle", bundle)
	c.must(err)
	c.Edit(func(rec *cluster.Record) { rec.Pinned.Bundle = key })
}

// put stores a document of the spec.
func (c *Cluster) put(body string) cluster.Source {
	c.T.Helper()
	out, err := c.Kept.EnsureBody(c.T.Context(), fixture.Ref, secrets.NewValue([]byte(body)))
	c.must(err)
	return out
}

func (c *Cluster) bundle() secrets.Value {
	c.T.Helper()
	_, bundle, err := activities.OpenCluster(c.T.Context(), c.Kept, fixture.Ref)
	c.must(err)
	return bundle
}

// configOf renders the config that the record has for a node.
func (c *Cluster) configOf(t wire.UpgradeTarget) secrets.Value {
	c.T.Helper()
	r, _, err := activities.OpenRenderer(c.T.Context(), c.Kept, c.Configs(), fixture.Ref, nil)
	c.must(err)
	config, _, err := r.Config(c.T.Context(), t.Role, t.Group, t.Node.Name, cluster.Components{})
	c.must(err)
	return config
}
