// Package sweep removes what tests have created in an account, through the provider alone.
package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// Limit is the time to give Run.
const Limit = 30 * time.Minute

// Provider is what all clouds with an API implement.
type Provider interface {
	cloud.Provider
	cloud.Infrastructure
	cloud.Images
}

// Leftover is a resource of an owner. remove is called until it returns true.
type Leftover struct {
	Title  string
	remove func() (bool, error)
}

// List returns the resources of owners in the order of deletion. One owner's machines may use another's network or image.
// After an error it still returns those of the other lists.
func List(ctx context.Context, p Provider, owners []cloud.Owner) (machines, others []Leftover, err error) {
	for _, o := range owners {
		ms, noMachines := p.ListMachines(ctx, o)
		for _, m := range ms {
			machines = append(machines, Leftover{"machine " + m.Name + " " + m.Ref.Cloud, func() (bool, error) { return p.DeleteMachine(ctx, m.Ref) }})
		}
		resources, noResources := p.ListResources(ctx, o)
		for _, r := range resources {
			others = append(others, Leftover{r.Kind + " " + r.Name + " " + r.ID, func() (bool, error) { return p.DeleteResource(ctx, r) }})
		}
		images, noImages := p.ListImages(ctx, o) // with the snapshots that have no image yet
		for _, i := range images {
			others = append(others, Leftover{"image " + i.Name + " " + i.ID, func() (bool, error) {
				return p.ReleaseImage(ctx, cloud.ImageSpec{Name: i.Name}, o)
			}})
		}
		err = cmp.Or(err, noMachines, noResources, noImages)
	}
	return machines, others, err
}

// ProofTime is how long after a create without an answer an empty list proves that it took no effect.
func ProofTime(c cloud.Capabilities) time.Duration { return c.Settle + c.AbsenceWindow }

// Run deletes the resources of owners until the API lists none, and calls seen with each that it lists. A create without an
// answer may take effect later, so only a list that begins after wait counts. The error names what is left.
func Run(ctx context.Context, p Provider, owners []cloud.Owner, wait time.Duration, seen func(title string)) error {
	settled := time.Now().Add(wait)
	var left []Leftover
	var last error
	for {
		began := time.Now()
		machines, others, err := List(ctx, p, owners)
		found := slices.Concat(machines, others)
		if err == nil && len(found) == 0 && began.After(settled) {
			return nil
		}
		if err == nil || len(found) > 0 {
			left = found
		}
		for _, l := range found {
			seen(l.Title)
		}
		due := machines
		if len(machines) == 0 {
			due = others
		}
		// One that cannot be listed or deleted does not keep the others. The cloud refuses those that are still in use.
		for _, l := range due {
			_, refused := l.remove()
			err = cmp.Or(err, refused)
		}
		if ctx.Err() == nil {
			last = err
		}
		if !fault.Is(err, fault.Unauthorized) {
			select {
			case <-time.After(max(p.Capabilities().Poll, fault.RetryAfter(err))):
				continue
			case <-ctx.Done():
			}
		}
		err = errors.Join(context.Cause(ctx), last)
		for _, l := range left {
			err = errors.Join(err, fmt.Errorf("left in the account: %s", l.Title))
		}
		return err
	}
}
