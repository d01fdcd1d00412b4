package activities

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Accounts distinguishes a cluster's cloud account from others: in a wrong account all
// resources of the cluster seem to be gone. An account is identified by the name that the
// cloud gives it or, where there is none, by its credential. Another credential is accepted
// once it can see a resource with the cluster's uid, so a record may list several accounts.
type Accounts struct {
	Store Store
	// Known, when not empty, is the first account of an owner that has no record.
	Known string
}

// Seen records that the account has resources of the cluster.
func (a Accounts) Seen(ctx context.Context, ref cluster.Ref, account string) error {
	if cloud.IsUnproven(account) {
		return nil
	}
	rec, err := a.record(ctx, ref)
	if err != nil || rec == nil || slices.Contains(rec.Accounts, account) {
		return err
	}
	_, err = SwapRecord(ctx, a.Store, time.Now, ref, func(rec *cluster.Record) (bool, error) {
		rec.Accounts = append(plan.Except(rec.Accounts, []string{account}), account)
		return true, nil
	})
	return err
}

// Prove returns nil when the account is known to be the cluster's, so that a resource that
// was not found there is absent. For a cluster without a known account any is accepted.
// Errors: Unauthorized when it may be another account, Unavailable when the cloud did not
// say which account it is.
func (a Accounts) Prove(ctx context.Context, ref cluster.Ref, p cloud.Provider, account string) error {
	rec, err := a.record(ctx, ref)
	if err != nil {
		return err
	}
	var known []string
	if rec != nil {
		known = slices.Clone(rec.Accounts)
	}
	if a.Known != "" {
		known = append(known, a.Known)
	}
	unnamed := cloud.IsUnproven(account)
	if !unnamed && (len(known) == 0 || slices.Contains(known, account)) {
		return nil
	}
	have, err := Owned(ctx, p, cloud.Owner{Cluster: ref})
	if err != nil {
		return err
	}
	const op = "verify the cloud account"
	if have.Empty() && unnamed {
		return fault.Prove(op, fault.Proof{
			Statement: fmt.Sprintf("this is the account of cluster %q", ref.Name), Source: "the cloud's identity service",
			Detail: "Until then no resource counts as deleted",
		})
	}
	if have.Empty() {
		return fault.New(fault.Unauthorized, op,
			"this is not the credential with which cluster %q was created, and no resource in its account has the tags of the cluster. It may be another "+
				"account, so no resource counts as deleted. "+
				"Use a credential of the cluster's account. If this is the right account and the cluster's resources are gone, add the tag %s=%s to any "+
				"resource there, for example to an empty network",
			ref.Name, cloud.TagKey(p, cluster.TagCluster), ref.UID)
	}
	return a.Seen(ctx, ref, account)
}

// record returns nil for an owner without a record.
func (a Accounts) record(ctx context.Context, ref cluster.Ref) (*cluster.Record, error) {
	rec, _, err := a.Store.Record(ctx, ref.Name)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil, nil
	case err != nil:
		return nil, err
	case rec.Ref.UID != ref.UID:
		return nil, nil
	}
	return &rec, nil
}

// Owned lists all resources of a cluster in an account.
func Owned(ctx context.Context, p cloud.Provider, owner cloud.Owner) (ListOwnedResult, error) {
	var out ListOwnedResult
	lists := []func() error{
		func() (err error) { out.Machines, err = p.ListMachines(ctx, owner); return err },
		func() (err error) {
			if infra, ok := p.(cloud.Infrastructure); ok {
				out.Resources, err = infra.ListResources(ctx, owner)
			}
			return err
		},
		func() (err error) {
			if images, ok := p.(cloud.Images); ok {
				out.Images, err = images.ListImages(ctx, owner)
			}
			return err
		},
	}
	return out, cloud.EachRead(ctx, len(lists), func(i int) error { return lists[i]() })
}

// OpenAs opens an account of a cloud that must implement T. Errors: Invalid when it does not.
func OpenAs[T any](ctx context.Context, clouds Clouds, c cluster.Cloud, lacks string) (out T, caps cloud.Capabilities, err error) {
	p, _, err := clouds.Open(ctx, c)
	if err != nil {
		return out, caps, err
	}
	out, ok := p.(T)
	if !ok {
		return out, caps, fault.New(fault.Invalid, "open cloud", "cloud %q %s", c.Provider, lacks)
	}
	return out, p.Capabilities(), nil
}

// ListOwnedResult lists everything with the cluster's tags.
type ListOwnedResult struct {
	Machines  []cloud.Machine  `json:"machines,omitempty"`
	Resources []cloud.Resource `json:"resources,omitempty"` // in the order of deletion
	Images    []cloud.Image    `json:"images,omitempty"`    // tagged with it as a user
	// NotReset are the names of deleted machines of a pool that are not reset yet. Only WaitDeleted sets it, and nothing else then.
	NotReset []string `json:"unreturned,omitempty"`
}

// Empty reports whether nothing remains.
func (r ListOwnedResult) Empty() bool { return len(r.Machines)+len(r.Resources)+len(r.Images) == 0 }
