package world

import (
	"crypto/sha256"
	"encoding/json"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/worker/adapter"
)

// Configs returns the product's machine configs. Results that depend on the arguments alone are kept, since most of the time of a
// life would go into YAML otherwise.
func (w *World) Configs() activities.MachineConfigs { return w.configs }

type configs struct {
	adapter.Configs
	results sync.Map
}

// shared are the configs of all worlds that have called ShareConfigs.
var shared = &configs{}

// ShareConfigs gives the clusters of this world the same PKI bundle as those of others, so that a process renders and parses each
// config once. It must be the first call.
func (w *World) ShareConfigs() { w.configs = shared }

func (c *configs) NewBundle(contract string) (secrets.Value, error) {
	if c != shared {
		return c.Configs.NewBundle(contract)
	}
	return cached(c, keyOf("bundle", contract, time.Now().Year()), func() (secrets.Value, error) { return c.Configs.NewBundle(contract) })
}

// rendered returns a record without the fields that differ between equal clusters, and that no config has.
func rendered(rec cluster.Record) cluster.Record {
	rec.UpdatedAt, rec.Temporal = time.Time{}, cluster.Record{}.Temporal
	return rec
}

func (c *configs) Base(rec cluster.Record, bundle secrets.Value, role cluster.Role) (secrets.Value, error) {
	return cached(c, keyOf("base", rendered(rec), bundle, role), func() (secrets.Value, error) { return c.Configs.Base(rec, bundle, role) })
}

// key is the digest of a call.
type key [sha256.Size]byte

func keyOf(parts ...any) key {
	sum := sha256.New()
	for _, p := range parts {
		if v, ok := p.(secrets.Value); ok {
			p = sha256.Sum256(v.Reveal())
		}
		if err := json.NewEncoder(sum).Encode(p); err != nil {
			panic(err)
		}
	}
	return key(sum.Sum(nil))
}

func cached[T any](c *configs, k key, f func() (T, error)) (T, error) {
	once, _ := c.results.LoadOrStore(k, sync.OnceValues(f))
	return once.(func() (T, error))()
}

func (c *configs) UserData(in activities.UserDataRequest) (secrets.Value, string, error) {
	type result struct {
		data secrets.Value
		sum  string
	}
	k := keyOf("render", rendered(in.Record), in.Bundle, in.Base, in.Role, in.Group, in.Machine, in.Bodies, in.First, in.Gzip, in.Held, in.Components)
	out, err := cached(c, k, func() (r result, err error) {
		r.data, r.sum, err = c.Configs.UserData(in)
		return r, err
	})
	return out.data, out.sum, err
}

func (c *configs) Digest(config secrets.Value) (string, error) {
	return cached(c, keyOf("digest", config), func() (string, error) { return c.Configs.Digest(config) })
}

func (c *configs) WithAddress(config secrets.Value, address string) (secrets.Value, error) {
	return cached(c, keyOf("address", config, address), func() (secrets.Value, error) { return c.Configs.WithAddress(config, address) })
}

func (c *configs) Images(config secrets.Value) (live.Images, error) {
	return cached(c, keyOf("images", config), func() (live.Images, error) { return c.Configs.Images(config) })
}

func (c *configs) NodeSettings(config secrets.Value) (plan.NodeSettings, error) {
	return cached(c, keyOf("settings", config), func() (plan.NodeSettings, error) { return c.Configs.NodeSettings(config) })
}

func (c *configs) Fit(running, wanted secrets.Value, encrypted map[string]bool) (secrets.Value, []string, error) {
	type fitted struct {
		config secrets.Value
		lacks  []string
	}
	out, err := cached(c, keyOf("fit", running, wanted, encrypted), func() (f fitted, err error) {
		f.config, f.lacks, err = c.Configs.Fit(running, wanted, encrypted)
		return f, err
	})
	return out.config, out.lacks, err
}

func (c *configs) KeepsAPI(from, to secrets.Value, talos string) (bool, error) {
	return cached(c, keyOf("keeps API", from, to, talos), func() (bool, error) { return c.Configs.KeepsAPI(from, to, talos) })
}

func (c *configs) NeedsReboot(from, to secrets.Value, talos string) (bool, error) {
	return cached(c, keyOf("reboot", from, to, talos), func() (bool, error) { return c.Configs.NeedsReboot(from, to, talos) })
}
