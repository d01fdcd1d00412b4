package preflight

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// authorityLife is how long the cluster's certificate authorities must still be valid, so that nodes
// get new certificates during and after the upgrade.
const authorityLife = 30 * 24 * time.Hour

// authorities checks when the certificate authorities expire. Ichor's own client certificates are
// signed by them for each call.
func (c *findings) authorities(context.Context) {
	const field = "certificates"
	list, err := c.Inspect.Authorities(c.bundle)
	if err != nil {
		c.problem(field, "the cluster's CAs cannot be read: %v; check that the worker's store has this cluster's secrets", err)
	}
	now := c.Now()
	for _, a := range list {
		switch {
		case a.NotAfter.Before(now):
			c.problem(field, "the %s expired on %s; no certificate of this cluster is trusted any more", a.Name, day(a.NotAfter))
		case !a.NotAfter.Before(now.Add(authorityLife)):
		case a.Secret == "":
			c.problem(field, "the %s expires on %s and cannot be rotated; before then, move to a new cluster", a.Name, day(a.NotAfter))
		default:
			c.problem(field, "the %s expires on %s; before then, replace it with: %s", a.Name, day(a.NotAfter),
				remedy.RotateAuthority(c.in.Ref.Name, string(a.Secret)))
		}
	}
}

// nodeCheck is the data that the pre-flight reads from a node.
type nodeCheck struct {
	facts live.NodeFacts
	err   error
	// inspection is read if facts were; unread is its error.
	inspection live.Inspection
	unread     error
}

func (c *findings) readNode(ctx context.Context, t wire.UpgradeTarget) nodeCheck {
	var out nodeCheck
	if out.facts, out.err = activities.ReadFacts(ctx, c.Machines, c.bundle, t); out.err != nil || out.facts.Stage == activities.StageMaintenance {
		return out
	}
	bounded, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	out.inspection, out.unread = c.Inspect.Node(bounded, c.bundle, t.Node.Address)
	return out
}

// inspected checks the certificates and the disk space of a node.
func (c *findings) inspected(t wire.UpgradeTarget, read nodeCheck) {
	if read.unread != nil {
		c.unhealthy(t.Node.Name, "its certificates and its disk cannot be read: %v; try again", read.unread)
		return
	}
	c.room(t, read.inspection.FreeBytes, read.inspection.DiskBytes)
	now := c.Now()
	for _, cert := range read.inspection.Certificates {
		const do = "check the node's clock, and that it can reach the control planes; a reboot requests a new certificate"
		switch {
		case cert.NotAfter.Before(now):
			c.problem(t.Node.Name, "its %s expired at %s; %s", cert.Name, minute(cert.NotAfter), do)
		case !cert.RenewedBy.IsZero() && cert.RenewedBy.Before(now):
			c.problem(t.Node.Name, "its %s expires at %s and should have been renewed by %s; %s", cert.Name, minute(cert.NotAfter), minute(cert.RenewedBy), do)
		}
	}
}

func day(t time.Time) string { return t.UTC().Format(time.DateOnly) }

func minute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
