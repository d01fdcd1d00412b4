package check

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// volumeDocument is what the warning needs of a document of a patch.
type volumeDocument struct {
	Kind       string `yaml:"kind"`
	Name       string `yaml:"name"`
	Encryption struct {
		Keys []volumeKey `yaml:"keys"`
	} `yaml:"encryption"`
}

type volumeKey struct {
	LockToState bool `yaml:"lockToState"`
}

// reviewLockedVolumes warns of the volumes on a pool that do not outlast the reset of their machine.
func reviewLockedVolumes(c cluster.Cluster, opt Options) (out validate.Review) {
	if !catalog.Of(c.Spec.Cloud).Resets {
		return out
	}
	for field, docs := range patchesOf(opt.sources(c), opt.Bodies) {
		for _, doc := range docs {
			var v volumeDocument
			if doc.Decode(&v) != nil || v.Kind != "UserVolumeConfig" && v.Kind != "RawVolumeConfig" {
				continue
			}
			if keys := v.Encryption.Keys; len(keys) > 0 && !slices.Contains(keys, volumeKey{}) {
				out.Warnings.Add(field, "all keys of the volume %s (line %d) have lockToState, so its data is lost when its machine is reset. "+
					"Replacements, restores and scale-downs then need your consent for each machine; to keep the data, add a key without lockToState",
					v.Name, doc.Line)
			}
		}
	}
	return out
}
