package talosact

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// taint updates the taints of a worker's Node object for its next config, since a kubelet sets
// taints only when it registers. It is called before the config is applied, because the difference
// is not known afterwards. Taints that the running config has are not set again: a controller may
// have removed them, as network plugins do when they are ready. A node without an object will
// register with the new taints.
func (a *Talos) taint(ctx context.Context, in ApplyConfigInput, rec cluster.Record, running, next []cluster.Taint) error {
	if in.Target.Role != cluster.RoleWorker {
		return nil // Talos sets those of control planes
	}
	on := activities.WithoutTaints(taintsOf(rec.Spec, in.Target.Group), running)
	off := activities.WithoutTaints(running, next)
	if len(on)+len(off) == 0 {
		return nil
	}
	if addFormerTaints(&rec, in.Target.Group, off) {
		_, err := activities.SwapRecord(ctx, a.Store, time.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
			return addFormerTaints(rec, in.Target.Group, off), nil
		})
		if err != nil {
			return err
		}
	}
	k, _, err := a.Kube.API(ctx, in.Ref)
	if err != nil {
		return err
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	if err := k.SetTaints(ctx, in.Target.Node.Name, off, on); !fault.Is(err, fault.NotFound) {
		return err
	}
	return nil
}

// addFormerTaints notes taints that are taken off a node of a group, and reports whether the record lacked some.
func addFormerTaints(rec *cluster.Record, group string, off []cluster.Taint) bool {
	added := activities.WithoutTaints(off, rec.Former.Taints[group])
	if len(added) > 0 {
		all := map[string][]cluster.Taint{}
		maps.Copy(all, rec.Former.Taints)
		all[group], rec.Former.Taints = slices.Concat(all[group], added), all
	}
	return len(added) > 0
}

// taintsOf returns the taints that a spec has for a group. Taints in patches of the machine config
// are left out, since they may be meant for new nodes only.
func taintsOf(spec cluster.Spec, group string) []cluster.Taint {
	i := slices.IndexFunc(spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == group })
	if i < 0 {
		return nil
	}
	return spec.NodeGroups[i].Taints
}

// evicting returns the taints that end pods which do not tolerate them, without regard to disruption budgets. Such pods
// have to be evicted before the node gets the taint.
func evicting(taints []cluster.Taint) []cluster.Taint {
	var out []cluster.Taint
	for _, t := range taints {
		if t.Effect == "NoExecute" {
			out = append(out, t)
		}
	}
	return out
}
