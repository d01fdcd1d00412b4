package health

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// OfAddon returns the condition of an addon from the problems of its objects, or from the error of reading them.
func OfAddon(name string, problems []cluster.ObjectProblem, err error) Condition {
	out := Condition{Type: AddonHealthy, Status: True, Reason: AsExpected, Key: name}
	switch {
	case err != nil:
		out.Status, out.Reason, out.Message = Unknown, NotRead, "its health cannot be read: "+err.Error()
	case len(problems) > 0:
		first := problems[0]
		out.Remedy, first.Command = first.Command, ""
		out.Status, out.Reason, out.Message = False, ObjectUnhealthy, first.String()
	}
	return out
}

// Addon returns the condition of one addon, from Observations.Found or from a result of OfGroup, which may have one for all addons.
func (all Conditions) Addon(name string) Condition {
	if i := slices.IndexFunc(all, func(c Condition) bool { return c.Type == AddonHealthy && (c.Key == name || c.Key == "") }); i >= 0 {
		return all[i]
	}
	return OfAddon(name, nil, nil)
}

// AddonProblem says what is wrong with the addon of a condition, and which command shows more.
func (c Condition) AddonProblem() string {
	return cluster.ObjectProblem{Problem: c.Message, Command: c.Remedy}.String()
}

// AddonBaselines returns those of a change that begins now, and after which the cluster has the wanted addons. An addon that an earlier
// change has left unhealthy still has to recover: otherwise a second attempt, or a fix that fixes nothing, would succeed. One that cannot
// be read counts as it was after the last change.
func AddonBaselines(earlier map[string]cluster.AddonBaseline, now Conditions, wanted []string) map[string]cluster.AddonBaseline {
	out := map[string]cluster.AddonBaseline{}
	for _, name := range wanted {
		out[name] = cluster.AddonUnverified
	}
	for _, c := range now {
		switch was := earlier[c.Key]; {
		case c.Status == True, was == cluster.AddonUnverified, c.Status == Unknown && was == cluster.AddonVerified:
			out[c.Key] = cluster.AddonUnverified
		default:
			out[c.Key] = cluster.AddonExcused
		}
	}
	return out
}

// WorseAddons returns the conditions of the addons that are worse than before the last change. Those that are named as degraded were healthy
// before an earlier one, and so have no excuse.
func WorseAddons(baselines map[string]cluster.AddonBaseline, degraded []string, now Conditions) Conditions {
	before := slices.DeleteFunc(slices.Clone(now), func(c Condition) bool {
		return baselines[c.Key] == cluster.AddonUnverified || baselines[c.Key] == cluster.AddonVerified || slices.Contains(degraded, c.Key)
	})
	return Worse(before, now)
}
