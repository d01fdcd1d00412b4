package world

import (
	"crypto/sha256"
	"encoding/json"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities"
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
	type rendered struct {
		data secrets.Value
		sum  string
	}
	rec := in.Record
	rec.UpdatedAt = time.Time{}
	k := keyOf("render", rec, in.Bundle, in.Base, in.Role, in.Group, in.Machine, in.Bodies, in.First, in.Gzip, in.Held, in.Components)
	out, err := cached(c, k, func() (r rendered, err error) {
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
