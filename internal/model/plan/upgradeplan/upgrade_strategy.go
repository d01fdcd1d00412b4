package upgradeplan

import (
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// These types belong to the spec, which may have a strategy.
type (
	// UpgradeStrategy says how an upgrade goes over the nodes.
	UpgradeStrategy = cluster.UpgradeStrategy
	// GroupStrategy has the settings of one node group.
	GroupStrategy = cluster.GroupStrategy
	// Window is a maintenance window.
	Window = cluster.Window
	// Gate is a health check of the user's own.
	Gate = cluster.Gate
)

// Values of UpgradeStrategy.Approve, as they are stored.
const (
	ApproveStage = "leg"
	ApproveNode  = "node"
)

// AcceptStage replaces "stage" in a strategy's approve by ApproveStage.
func AcceptStage(s *UpgradeStrategy) {
	if s.Approve == "stage" {
		s.Approve = ApproveStage
	}
}

// CheckStrategy returns all errors of a strategy for a cluster with these node groups, in the order of
// the fields. Paths begin with "strategy". CEL expressions are compiled elsewhere (gate.Checker).
func CheckStrategy(s UpgradeStrategy, groups []string) []plan.Refusal {
	var c strategyCheck
	c.share("maxUnavailable", s.MaxUnavailable, "node")
	c.groups(s.Groups, groups)
	c.duration("soak", s.Soak)
	if s.Soak > 0 && !s.Canary {
		c.add("soak", "has no effect without canary: true; add that, or remove soak")
	}
	if s.FailureBudget < 0 {
		c.add("failureBudget", "must not be negative")
	}
	for i, w := range s.Windows {
		c.window(fmt.Sprintf("windows[%d]", i), w)
	}
	if s.Approve != "" && s.Approve != ApproveStage && s.Approve != ApproveNode {
		c.add("approve", "must be stage or node, or left out")
	}
	c.duration("drainTimeout", s.DrainTimeout)
	c.duration("stable", s.Stable)
	for _, p := range validate.Gates("gates", s.Gates) {
		c.add(p.Field, "%s", p.Reason)
	}
	return c.found
}

type strategyCheck struct{ found []plan.Refusal }

func (c *strategyCheck) add(field, format string, args ...any) {
	c.found = append(c.found, plan.Refusal{Field: "strategy." + field, Kind: plan.RefusedInvalid, Reason: fmt.Sprintf(format, args...)})
}

func (c *strategyCheck) duration(field string, d cluster.Duration) {
	if d < 0 {
		c.add(field, "must not be negative")
	}
}

// share checks how many nodes or clusters are changed at once.
func (c *strategyCheck) share(field, value, what string) {
	if value == "" {
		return
	}
	n, percent, ok := ParseAmount(value)
	switch {
	case !ok:
		c.add(field, "must be a number or a percentage, for example 3 or 10%%")
	case n < 1:
		c.add(field, "must be at least 1, or no %s could be upgraded", what)
	case percent && n > 100:
		c.add(field, "must be at most 100%%")
	}
}

func (c *strategyCheck) groups(overrides []GroupStrategy, known []string) {
	for i, g := range overrides {
		at := fmt.Sprintf("groups[%d]", i)
		switch {
		case g.Group == "":
			c.add(at+".group", "is required")
		case g.Group == cluster.ControlPlaneGroup:
			if g.MaxUnavailable != "" && g.MaxUnavailable != "1" {
				c.add(at+".maxUnavailable", "must be 1 or left out: control planes are upgraded one at a time")
			}
		case !slices.Contains(known, g.Group):
			c.add(at+".group", "the cluster has no group %q", g.Group)
		}
		if g.Group != "" && slices.ContainsFunc(overrides[:i], func(o GroupStrategy) bool { return o.Group == g.Group }) {
			c.add(at+".group", "%q is listed twice", g.Group)
		}
		switch {
		case g.Surge < 0:
			c.add(at+".surge", "must not be negative")
		case g.Surge > 0 && g.Group == cluster.ControlPlaneGroup:
			c.add(at+".surge", "is not possible for control planes; remove it")
		case g.Surge > 0 && g.MaxUnavailable != "":
			c.add(at+".maxUnavailable", "cannot be combined with surge, which adds a node before it removes one; set only one of the two")
		}
		if g.Group != cluster.ControlPlaneGroup {
			c.share(at+".maxUnavailable", g.MaxUnavailable, "node")
		}
		c.duration(at+".grace", g.Grace)
	}
}

func (c *strategyCheck) window(at string, w Window) {
	for i, d := range w.Days {
		if !slices.Contains(weekdays[:], d) {
			c.add(fmt.Sprintf("%s.days[%d]", at, i), "must be one of mon, tue, wed, thu, fri, sat, sun")
		} else if slices.Contains(w.Days[:i], d) {
			c.add(fmt.Sprintf("%s.days[%d]", at, i), "%s is listed twice", d)
		}
	}
	if _, ok := parseClock(w.Start); !ok {
		c.add(at+".start", "must be a time of day, for example 22:00")
	}
	if _, ok := zoneOf(w.TimeZone); !ok {
		c.add(at+".timeZone", "must be a name of the IANA time zone database, for example Europe/Zurich; without it, the window is in UTC")
	}
	if length := time.Duration(w.Length); length <= 0 || length > MaxWindow {
		c.add(at+".length", "must be more than 0 and at most 168h, for example 6h")
	}
}

// CheckAmount returns the problems of a number or a percentage of some things.
func CheckAmount(amount, thing string) []plan.Refusal {
	var c strategyCheck
	c.share("", amount, thing)
	return c.found
}
