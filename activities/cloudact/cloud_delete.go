package cloudact

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// denseChecks is how often a deletion is checked in short intervals. Most end within that time, and one
// that takes longer will probably take much longer.
const denseChecks = 40

// afterDelete returns the pauses of a poll for the end of deletions. Several deletions share the reads
// of a check, so that checks can be frequent.
func afterDelete(caps cloud.Capabilities) func(int) time.Duration {
	return func(n int) time.Duration {
		if n > denseChecks {
			return caps.Poll
		}
		return caps.Poll / 4
	}
}

// DeleteMachinesInput names machines of one cluster.
type DeleteMachinesInput struct {
	Cloud    cluster.Cloud      `json:"cloud"`
	Machines []cloud.MachineRef `json:"machines"`
	// Account is the first account of an owner without a record, if known.
	Account string `json:"account,omitempty"`
	// Request says that the activity returns as soon as the cloud has accepted the deletion of all
	// machines. The caller confirms their end.
	Request bool `json:"request,omitempty"`
}

// DeleteMachines deletes machines at the same time and returns when all are gone. Absent ones are
// success. When the deletion of one fails for good, the others are deleted nevertheless. Errors:
// Unauthorized when all are absent and the account may be another one than the cluster's.
func (c *Cloud) DeleteMachines(ctx context.Context, in DeleteMachinesInput) error {
	p, account, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil || len(in.Machines) == 0 {
		return err
	}
	if err := activities.StillManaged(ctx, c.Store, in.Machines[0].Owner.Cluster); err != nil {
		return err
	}
	rest, seen := slices.Clone(in.Machines), false
	var failed error
	return attempt.PollAt(ctx, fmt.Sprintf("delete %d machines", len(in.Machines)), afterDelete(p.Capabilities()),
		func(ctx context.Context) (bool, string, error) {
			gone, errs := make([]bool, len(rest)), make([]error, len(rest))
			batch := cloud.InBatch(ctx)
			_ = attempt.Each(rest, func(i int, ref cloud.MachineRef) error {
				gone[i], errs[i] = p.DeleteMachine(batch, ref)
				return nil
			})
			var left []cloud.MachineRef
			var retry error
			for i, ref := range rest {
				seen = seen || errs[i] == nil && !gone[i]
				switch {
				case errs[i] != nil && !fault.Retryable(errs[i]):
					failed = firstError(failed, errs[i])
				case errs[i] != nil:
					retry = firstError(retry, errs[i])
					left = append(left, ref)
				case !gone[i] && !in.Request:
					left = append(left, ref)
				}
			}
			if rest = left; len(rest) > 0 {
				return false, fmt.Sprintf("%d of %d machines are being deleted", len(rest), len(in.Machines)), retry
			}
			if failed == nil && !seen {
				return true, "", activities.Accounts{Store: c.Store, Known: in.Account}.Prove(ctx, in.Machines[0].Owner.Cluster, p, account)
			}
			return true, "", failed
		})
}

func firstError(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

// DeleteResourcesInput names a cluster.
type DeleteResourcesInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	Owner cloud.Owner   `json:"owner"`
	// Machines says that the deletion of the machines may not have begun. Resources that have to wait
	// until these are gone are left for another call.
	Machines bool `json:"machines,omitempty"`
}

// DeleteResourcesResult says how many resources were deleted.
type DeleteResourcesResult struct {
	Deleted int `json:"deleted"`
	// Waiting is the number of those that were left because of the machines.
	Waiting int `json:"waiting,omitempty"`
}

// DeleteResources deletes all infrastructure of a cluster and returns when it is gone. Each resource is
// deleted as soon as the cloud permits. Errors: Unsafe while the cluster is ready.
func (c *Cloud) DeleteResources(ctx context.Context, in DeleteResourcesInput) (DeleteResourcesResult, error) {
	rec, _, err := c.Store.Record(ctx, in.Owner.Cluster.Name)
	if err == nil {
		err = activities.NotReady(rec, in.Owner.Cluster)
	}
	if err != nil {
		return DeleteResourcesResult{}, err
	}
	p, _, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return DeleteResourcesResult{}, err
	}
	infra, ok := p.(cloud.Infrastructure)
	if !ok {
		return DeleteResourcesResult{}, nil
	}
	d := &deletion{provider: p, infra: infra, owner: in.Owner, leaves: in.Machines}
	err = attempt.PollAt(ctx, "delete the infrastructure", afterDelete(p.Capabilities()), d.check)
	return DeleteResourcesResult{Deleted: d.deleted, Waiting: len(d.rest)}, err
}

// deletion is a running DeleteResources.
type deletion struct {
	provider cloud.Provider
	infra    cloud.Infrastructure
	owner    cloud.Owner
	// rest are the resources that exist, in the order of deletion; nil before they are listed.
	rest []*pendingResource
	// withoutMachines says that the cluster has no machine any more, leaves that resources which have to
	// wait for that are left.
	withoutMachines, leaves bool
	deleted                 int
}

// pendingResource is a resource to be deleted.
type pendingResource struct {
	cloud.Resource
	// accepted says that the cloud has accepted its deletion, and why says why not.
	accepted bool
	why      error
}

// isKept reports whether the deletion of a machine has not begun. Some clouds have one state for
// machines that are created and those that are deleted.
func isKept(m cloud.Machine) bool {
	return m.State != cloud.MachineDeleting && m.State != cloud.MachineCreating
}

// check deletes what can be deleted now, until there is nothing left to do at once.
func (d *deletion) check(ctx context.Context) (bool, string, error) {
	if d.rest == nil {
		if err := d.list(ctx); err != nil {
			return false, "", err
		}
	}
	for {
		before := d.progress()
		if err := d.deleteNext(ctx); err != nil {
			return false, d.String(), err
		}
		if !slices.ContainsFunc(d.rest, func(r *pendingResource) bool { return !d.leaves || d.isFree(r) }) {
			return true, "", nil
		}
		if d.progress() == before {
			return false, d.String(), nil
		}
	}
}

// list reads the resources one kind after the other: the deletion of machines takes longest, and must not
// wait because of the account's rate limit.
func (d *deletion) list(ctx context.Context) error {
	found, err := d.infra.ListResources(cloud.WithoutParts(ctx), d.owner)
	if err != nil {
		return err
	}
	d.rest = []*pendingResource{}
	for _, r := range found {
		if r.Deletion != nil && r.Deletion.WithParent && slices.ContainsFunc(found, func(o cloud.Resource) bool { return o.ID == r.Parent }) {
			d.deleted++
			continue
		}
		d.rest = append(d.rest, &pendingResource{Resource: r})
	}
	return nil
}

// progress changes with every resource that is gone or whose deletion was accepted.
func (d *deletion) progress() (n int) {
	for _, r := range d.rest {
		if !r.accepted {
			n++
		}
	}
	return n + len(d.rest)
}

// deleteNext makes one attempt for every resource that nothing else needs. If the cloud refuses the
// first one of a kind, the others wait for it.
func (d *deletion) deleteNext(ctx context.Context) error {
	if !d.withoutMachines && !d.leaves && slices.ContainsFunc(d.rest, func(r *pendingResource) bool { return r.Deletion == nil || r.Deletion.Machines }) {
		machines, err := d.provider.ListMachines(ctx, cloud.Owner{Cluster: d.owner.Cluster})
		if err != nil {
			return err
		}
		d.withoutMachines = len(machines) == 0
	}
	var next []*pendingResource
	for i, r := range d.rest {
		refused := slices.ContainsFunc(d.rest[:i], func(o *pendingResource) bool { return o.Kind == r.Kind && o.why != nil })
		if !refused && d.isFree(r) {
			next = append(next, r)
		}
	}
	gone := make([]bool, len(next))
	err := attempt.Each(next, func(i int, r *pendingResource) error {
		var err error
		gone[i], err = d.infra.DeleteResource(ctx, r.Resource)
		r.accepted, r.why = r.accepted || err == nil, err
		if fault.Is(err, fault.Conflict) {
			return nil // something still uses it
		}
		return err
	})
	d.rest = slices.DeleteFunc(d.rest, func(r *pendingResource) bool {
		i := slices.Index(next, r)
		return i >= 0 && gone[i]
	})
	d.deleted += len(slices.DeleteFunc(gone, func(g bool) bool { return !g }))
	return err
}

// isFree reports whether the cloud will probably accept the deletion of a resource.
func (d *deletion) isFree(r *pendingResource) bool {
	if r.Deletion == nil {
		return d.withoutMachines && r == d.rest[0]
	}
	return (d.withoutMachines || !r.Deletion.Machines) &&
		!slices.ContainsFunc(d.rest, func(o *pendingResource) bool { return !o.accepted && slices.Contains(r.Deletion.After, o.Kind) })
}

// String names what is left, and why.
func (d *deletion) String() string {
	var out []string
	for _, r := range d.rest {
		switch {
		case r.why != nil:
			out = append(out, fmt.Sprintf("%s %s: %v", r.Kind, r.Name, r.why))
		case r.accepted:
			out = append(out, r.Kind+" "+r.Name+" is being deleted")
		default:
			out = append(out, r.Kind+" "+r.Name+" waits")
		}
	}
	return strings.Join(out, "; ")
}

// WaitDeleted returns when the account has nothing with the cluster's tags, or what is not being deleted.
// It is the proof of a deletion if no create can take effect any more. The lists are complete. Errors as
// those of ListOwned.
func (c *Cloud) WaitDeleted(ctx context.Context, in ListOwnedInput) (activities.ListOwnedResult, error) {
	p, account, err := c.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return activities.ListOwnedResult{}, err
	}
	var left activities.ListOwnedResult
	if pool, ok := p.(cloud.Pool); ok {
		if left.NotReset, err = awaitReturned(ctx, pool, in.Owner, 2*c.Timing.Poll); err != nil || len(left.NotReset) > 0 || in.OnlyReturns {
			return left, err
		}
	}
	known := activities.Accounts{Store: c.Store}
	first := true
	until := time.Now().Add(p.Capabilities().Settle)
	err = attempt.PollAt(ctx, "confirm that nothing remains", afterDelete(p.Capabilities()), func(ctx context.Context) (bool, string, error) {
		if first {
			all, err := activities.Owned(cloud.WithReadsAtOnce(ctx), p, in.Owner)
			if err != nil {
				return false, "", err
			}
			left, first = all, false
		}
		if len(left.Machines) > 0 { // listed first, so some may have gone since
			if left.Machines, err = p.ListMachines(ctx, in.Owner); err != nil {
				return false, "", err
			}
		}
		if left.Empty() {
			return true, "", known.Prove(ctx, in.Owner.Cluster, p, account)
		}
		ending := len(left.Resources)+len(left.Images) == 0 && !slices.ContainsFunc(left.Machines, isKept)
		return !ending || time.Now().After(until), fmt.Sprintf("%d machines are being deleted", len(left.Machines)), nil
	})
	if err == nil && !left.Empty() {
		err = known.Seen(ctx, in.Owner.Cluster, account)
	}
	return left, err
}
