package validate

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// MaxAlternatives limits the attempts to create a machine with another zone or flavor before the group
// backs off.
const MaxAlternatives = 8

// MinNodeProvisionTime is the time that maxNodeProvisionTime must exceed. A machine boots for about a
// minute, and the autoscaler deletes machines that take longer than maxNodeProvisionTime.
const MinNodeProvisionTime = time.Minute

func checkAlternatives(g cluster.NodeGroup, field string, p *input.Problems) {
	if len(g.Alternatives) > MaxAlternatives {
		p.Add(field, "has %d entries; the limit is %d", len(g.Alternatives), MaxAlternatives)
	}
	seen := map[cluster.Alternative]int{}
	for i, a := range g.Alternatives {
		at := input.Indexed(field, i)
		first, twice := seen[a]
		switch {
		case a == cluster.Alternative{}:
			p.Add(at, "needs a zone, a flavor or both")
		case strings.TrimSpace(a.Zone) != a.Zone || strings.TrimSpace(a.Flavor) != a.Flavor:
			p.Add(at, "has white space around a name")
		case (a.Flavor == "" || a.Flavor == g.Flavor) && a.Zone != "" && a.Zone == g.Zone,
			a.Zone == "" && a.Flavor == g.Flavor:
			p.Add(at, "is the zone and flavor that the group has already; remove it")
		case twice:
			p.Add(at, "is listed twice, first as %s", input.Indexed(field, first))
		default:
			seen[a] = i
		}
	}
}

// checkAutoscaling requires all fields: when a group sets one option of the autoscaler, the autoscaler takes
// missing ones as zero.
func checkAutoscaling(a cluster.Autoscaling, field string, p *input.Problems) {
	for _, f := range []struct {
		name  string
		value float64
	}{
		{"scaleDownUtilizationThreshold", a.ScaleDownUtilizationThreshold},
		{"scaleDownGPUUtilizationThreshold", a.ScaleDownGPUUtilizationThreshold},
	} {
		if f.value <= 0 || f.value > 1 {
			p.Add(field+"."+f.name,
				"must be more than 0 and at most 1, for example 0.5; all options are needed, because the autoscaler treats a missing option as zero")
		}
	}
	for _, f := range []struct {
		name, example string
		value         cluster.Duration
	}{
		{"scaleDownUnneededTime", "10m", a.ScaleDownUnneededTime},
		{"scaleDownUnreadyTime", "20m", a.ScaleDownUnreadyTime},
		{"maxNodeProvisionTime", "15m", a.MaxNodeProvisionTime},
	} {
		if f.value <= 0 {
			p.Add(field+"."+f.name, "must be a time span, for example %s; all options are needed, because the autoscaler treats a missing option as zero",
				f.example)
		}
	}
	if t := time.Duration(a.MaxNodeProvisionTime); t > 0 && t <= MinNodeProvisionTime {
		p.Add(field+".maxNodeProvisionTime", "must be longer than %s: no machine becomes a node faster than that", MinNodeProvisionTime)
	}
}

// ExternalGroup checks a group whose machine configs Ichor does not render, by the rules of a spec's
// groups; field is the path of the group. Its labels and taints only describe nodes to the autoscaler,
// so labels that Kubernetes or a cloud controller sets are allowed.
func ExternalGroup(g cluster.NodeGroup, field string) input.Problems {
	var p input.Problems
	if why := BadLabel(g.Name, MaxGroupName); why != "" {
		p.Add(field+".name", "%s", why)
	} else if g.Name == cluster.ControlPlaneGroup {
		p.Add(field+".name", "%s is the name of control planes; only workers scale", cluster.ControlPlaneGroup)
	}
	checkScaling(g, field, &p)
	for _, key := range slices.Sorted(maps.Keys(g.Labels)) {
		at := input.JoinField(field+".labels", key)
		if why := badQualifiedName(key); why != "" {
			p.Add(at, "%s", why)
		}
		if why := badLabelValue(g.Labels[key]); why != "" {
			p.Add(at, "%s", why)
		}
	}
	checkTaints(field+".taints", g.Taints, &p)
	return p
}

// BadClusterName says why s cannot name a cluster, "" when it can.
func BadClusterName(s string) string { return BadLabel(s, MaxClusterName) }
