package world

import (
	"crypto/sha256"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/worker/adapter"
)

// Configs returns the product's machine configs. Results that depend on the arguments alone are kept for all worlds of the process,
// since most of the time of a life would go into YAML otherwise.
func (w *World) Configs() activities.MachineConfigs { return w.configs }

// Kine is Configs for the settings of kine.
func (*World) Kine() activities.KineConfigs { return kineConfigs{} }

type configs struct {
	adapter.Configs
	bundles atomic.Int64
}

type kineConfigs struct{ adapter.Kine }

// results has those of calls, by the digests of their names and arguments.
var results sync.Map

// cached calls f once for a name and arguments. Callers must not change the result.
func cached[T any](f func() (T, error), call ...any) (T, error) {
	sum := sha256.New()
	for _, p := range call {
		if v, ok := p.(secrets.Value); ok {
			p = cluster.Digest(v.Reveal())
		}
		if err := json.NewEncoder(sum).Encode(p); err != nil {
			panic(err)
		}
	}
	once, _ := results.LoadOrStore(string(sum.Sum(nil)), sync.OnceValues(f))
	return once.(func() (T, error))()
}

func cachedPair[A, B any](f func() (A, B, error), call ...any) (A, B, error) {
	type pair struct {
		a A
		b B
	}
	out, err := cached(func() (p pair, err error) {
		p.a, p.b, err = f()
		return p, err
	}, call...)
	return out.a, out.b, err
}

// NewBundle never repeats one in a world. Worlds share them, and so their configs. Certificates have their times in seconds.
func (c *configs) NewBundle(contract string) (secrets.Value, error) {
	return cached(func() (secrets.Value, error) { return c.Configs.NewBundle(contract) }, "bundle", contract, c.bundles.Add(1), time.Now().Unix())
}

// rendered returns what the configs of a role have of a record.
func rendered(rec cluster.Record, role cluster.Role) any {
	req, err := machineconfig.RequestOf(rec, secrets.Value{}, role)
	return struct {
		machineconfig.RenderRequest
		Bundle, Base, Failed bool // hide the secrets, which cannot be encoded
	}{RenderRequest: req, Failed: err != nil}
}

func (c *configs) Base(rec cluster.Record, bundle secrets.Value, role cluster.Role) (secrets.Value, error) {
	return cached(func() (secrets.Value, error) { return c.Configs.Base(rec, bundle, role) }, "base", rendered(rec, role), bundle)
}

func (c *configs) UserData(in activities.UserDataRequest) (secrets.Value, string, error) {
	var values map[string]string
	if in.Secrets != nil && len(in.Record.Spec.Talos.References) > 0 {
		values = map[string]string{}
	}
	for ref, v := range in.Secrets {
		values[ref] = string(v.Reveal())
	}
	return cachedPair(func() (secrets.Value, string, error) { return c.Configs.UserData(in) },
		"render", rendered(in.Record, in.Role), in.Bundle, in.Base, in.Group, in.Machine, in.Bodies, values, in.First, in.Gzip, in.Held, in.Components)
}

func (c *configs) Digest(config secrets.Value) (string, error) {
	return cached(func() (string, error) { return c.Configs.Digest(config) }, "digest", config)
}

func (c *configs) WithAddress(config secrets.Value, address string) (secrets.Value, error) {
	return cached(func() (secrets.Value, error) { return c.Configs.WithAddress(config, address) }, "address", config, address)
}

func (c *configs) WithNetwork(config, of secrets.Value) (secrets.Value, bool, error) {
	return cachedPair(func() (secrets.Value, bool, error) { return c.Configs.WithNetwork(config, of) }, "network", config, of)
}

func (c *configs) Images(config secrets.Value) (live.Images, error) {
	return cached(func() (live.Images, error) { return c.Configs.Images(config) }, "images", config)
}

func (c *configs) BootstrapImages(config secrets.Value, talos string) (live.BootstrapImages, error) {
	return cached(func() (live.BootstrapImages, error) { return c.Configs.BootstrapImages(config, talos) }, "bootstrap images", config, talos)
}

func (c *configs) NodeSettings(config secrets.Value) (plan.NodeSettings, error) {
	return cached(func() (plan.NodeSettings, error) { return c.Configs.NodeSettings(config) }, "settings", config)
}

func (c *configs) Fit(running, wanted secrets.Value, encrypted map[string]bool) (secrets.Value, []string, error) {
	return cachedPair(func() (secrets.Value, []string, error) { return c.Configs.Fit(running, wanted, encrypted) }, "fit", running, wanted, encrypted)
}

func (c *configs) KeepsAPI(from, to secrets.Value, talos string) (bool, error) {
	return cached(func() (bool, error) { return c.Configs.KeepsAPI(from, to, talos) }, "keeps API", from, to, talos)
}

func (c *configs) ExtensionSettingsDiffer(a, b secrets.Value) (bool, error) {
	return cached(func() (bool, error) { return c.Configs.ExtensionSettingsDiffer(a, b) }, "extensions", a, b)
}

func (c *configs) NeedsReboot(from, to secrets.Value, talos string) (bool, error) {
	return cached(func() (bool, error) { return c.Configs.NeedsReboot(from, to, talos) }, "reboot", from, to, talos)
}

func (k kineConfigs) Of(config secrets.Value) (activities.KineSettings, error) {
	return cached(func() (activities.KineSettings, error) { return k.Kine.Of(config) }, "kine", config)
}
