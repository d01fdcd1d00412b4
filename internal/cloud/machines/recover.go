package machines

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// onlyCopied is the note of a claim with MachineUse.Copied.
const onlyCopied = "a backup says that it was given back, but it may have been taken again since; drain its node, and reset it into maintenance mode yourself"

// Claims implements cloud.Pool.
func (p *Provider) Claims(ctx context.Context, owner cloud.Owner) ([]cluster.Claim, error) {
	return p.owned(ctx, owner)
}

// Recover implements cloud.Pool. A member that does not answer stays one. A machine that was being given back may have been taken again
// since the copy, so it becomes dirty, and only the deletion of its cluster resets it.
func (p *Provider) Recover(ctx context.Context, owner cloud.Owner, copied []cluster.Claim) error {
	stored, err := p.claims(ctx)
	if err != nil {
		return err
	}
	pool, err := p.pool(ctx)
	if err != nil {
		return err
	}
	lost := slices.DeleteFunc(slices.Clone(copied), func(c cluster.Claim) bool {
		return slices.ContainsFunc(stored, func(o cluster.Claim) bool { return o.MAC == c.MAC })
	})
	claims := claimsOf(slices.Concat(stored, lost), owner)
	errs := make([]error, len(claims))
	concurrently(len(claims), func(i int) {
		c := claims[i]
		// Nothing continues an installation that only the copy knows of.
		abandoned := c.Revision == 0 && c.State == cluster.ClaimTaken && time.Since(c.Use.Sent) >= settle
		if _, wiped := p.locate(ctx, secrets.Value{}, pool, c); wiped && (c.State == cluster.ClaimMember || abandoned) { // only maintenance mode needs no keys
			c = c.Freed(time.Now())
		}
		if c.Revision == 0 && (c.State == cluster.ClaimReleasing || c.State == cluster.ClaimDirty) {
			c.State, c.Note, c.Use.Copied = cluster.ClaimDirty, onlyCopied, true
		}
		if c.Free() || c.Revision == 0 {
			c.Use.Consent = cluster.ResetConsent{} // it may have served since the copy
			_, errs[i] = p.store.PutClaim(ctx, c)
		}
	})
	if err = cmp.Or(errs...); fault.Is(err, fault.Conflict) {
		return fault.New(fault.NotYet, "recover the claims of the machines", "one was changed at the same time")
	}
	return err
}
