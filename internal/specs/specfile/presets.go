package specfile

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/preset"
)

// expandPresets replaces the presets of a spec, whose pool and patches are read, by their settings. The positions follow the file's values,
// which come after a preset's.
func expandPresets(ctx context.Context, r Reader, l *Loaded, pos input.Positions) (problems input.Problems) {
	c := &l.Cluster
	if !slices.ContainsFunc(c.Spec.Addons, func(a cluster.Addon) bool { return a.Preset != "" }) {
		return nil
	}
	body := func(field string, s cluster.Source) []byte {
		if text, read := l.Documents[field]; read {
			return text
		}
		text, _ := r.storedOrNil(ctx, c.Metadata.Name, s) // the worker reports one that is missing
		return text
	}
	has, _ := r.existing(ctx, c.Metadata.Name) // rendering reports a store that cannot be read
	k, _ := catalog.Named(c.Spec.Cloud.Provider)
	pool, _ := decode.StoredPool(body(cluster.PoolField, c.Spec.Cloud.Pool)) // none, or checked elsewhere
	known := preset.Context{Contract: cmp.Or(c.Spec.Talos.Contract, has.Spec.Talos.Contract, cluster.MinorOf(c.Spec.Talos.Version)), HasNVIDIA: k.NVIDIA}
	for _, m := range pool.Spec.Machines {
		known.Machines = append(known.Machines, m.Name)
	}
	own := c.Normalise().Spec
	known.HasVolume = func(group, name string) bool {
		for _, kind := range own.NodeKinds(pool) {
			inGroup := func(p cluster.NamedSource) bool { return definesVolume(body(p.Field, *p.Source), name) }
			ofMachine := func(p cluster.Patch) bool { return definesVolume(p.Body, name) }
			if kind.Group == group && (slices.ContainsFunc(own.PatchesOf(kind.Role, group), inGroup) ||
				slices.ContainsFunc(kind.Machine.OwnPatches(), ofMachine)) {
				return true
			}
		}
		return false
	}
	written := slices.Clone(c.Spec.Addons)
	problems = preset.Expand(c, known)
	for i, a := range written {
		field := fmt.Sprintf("spec.addons[%d]", i)
		problems = append(problems, validate.Addresses(field+".addresses", a.Addresses, c.Spec, pool)...)
		if added := len(c.Spec.Addons[i].Values) - len(a.Values); added > 0 && len(a.Values) > 0 {
			pos.Shift(field+".values", added)
		}
	}
	return problems
}

// definesVolume reports whether a patch has the document of a user volume.
func definesVolume(patch []byte, name string) bool {
	for d := yaml.NewDecoder(bytes.NewReader(patch)); ; {
		var doc struct{ Kind, Name string }
		if d.Decode(&doc) != nil { // the check of the patch reports other errors than its end
			return false
		}
		if doc.Name == name && slices.Contains([]string{"UserVolumeConfig", "ExistingVolumeConfig", "ExternalVolumeConfig"}, doc.Kind) {
			return true
		}
	}
}
