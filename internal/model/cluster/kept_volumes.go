package cluster

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// KeptVolumes are volumes that the deletion of a cluster has left in the cloud.
type KeptVolumes struct {
	// UID, Cloud and Accounts are those of the deleted cluster.
	UID      string         `json:"uid"`
	Cloud    Cloud          `json:"cloud"`
	Accounts []string       `json:"accounts,omitempty"`
	Volumes  []VolumeObject `json:"volumes"`
}

// MaxKeptVolumes limits those that a new cluster inherits, for the reason of MaxControllerObjects.
const MaxKeptVolumes = 2 * MaxControllerObjects

// KeptVolumes returns the volumes of all deleted clusters with the record's name, each once. Those that its living cluster lists are left out,
// and so are its own after a recovery.
func (r Record) KeptVolumes() []KeptVolumes {
	if r.Phase != PhaseDeleted {
		return slices.DeleteFunc(withoutVolumes(r.Former.Volumes, r.ControllerObjects.Volumes), func(k KeptVolumes) bool { return k.UID == r.Ref.UID })
	}
	own := KeptVolumes{UID: r.Ref.UID, Cloud: r.Spec.Cloud, Accounts: r.Accounts, Volumes: r.ControllerObjects.Volumes}
	return append(withoutVolumes([]KeptVolumes{own}, nil), withoutVolumes(r.Former.Volumes, own.Volumes)...)
}

// KeptResources describes some kept volumes of the clusters with a name, each with the command that deletes it, or why none does.
func KeptResources(name string, all []KeptVolumes) (out []ControllerResource) {
	for _, k := range all {
		for _, v := range k.Volumes {
			stays := cmp.Or(v.Stays(), "to delete it, run: "+string(remedy.DeleteVolumesOf(name, k.UID)))
			out = append(out, ControllerResource{Kind: ResourceKindVolume, ID: v.Handle, Name: v.String() + " of the deleted cluster " + k.UID, Stays: stays})
		}
	}
	return out
}

// Inherit gives a record the kept volumes of the one that it replaces, which may be empty.
func (r *Record) Inherit(last Record) {
	kept := last.KeptVolumes()
	for _, k := range kept {
		r.Former.Volumes = withoutVolumes(r.Former.Volumes, k.Volumes)
	}
	r.Former.Volumes = append(kept, r.Former.Volumes...)
}

// ForgetVolumes forgets volumes that are gone. Those of a living cluster are left to its next list.
func (r *Record) ForgetVolumes(gone []VolumeObject) {
	r.Former.Volumes = withoutVolumes(r.Former.Volumes, gone)
	if r.Phase == PhaseDeleting || r.Phase == PhaseDeleted {
		r.ControllerObjects.Volumes = except(r.ControllerObjects.Volumes, gone)
	}
}

// withoutVolumes returns a copy without some volumes, and without the clusters that have no other.
func withoutVolumes(all []KeptVolumes, some []VolumeObject) (out []KeptVolumes) {
	for _, k := range all {
		if k.Volumes = except(k.Volumes, some); len(k.Volumes) > 0 {
			out = append(out, k)
		}
	}
	return out
}

func except(all, some []VolumeObject) []VolumeObject {
	return slices.DeleteFunc(slices.Clone(all), func(v VolumeObject) bool {
		return slices.ContainsFunc(some, func(o VolumeObject) bool { return o.Handle == v.Handle })
	})
}
