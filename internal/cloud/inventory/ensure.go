package inventory

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Inventory implements the methods of cloud.Infrastructure that are the same for all kinds. It is
// safe for concurrent use.
type Inventory[D any] struct {
	// Cloud is the name of the cloud in messages, and In the place where ids are searched, for
	// example " in the region eu-central-1".
	Cloud, In string
	// Kinds are in the order of deletion: each before those that it needs.
	Kinds []Kind[D]
	// Tags returns the tags of a new resource, its key and kind included.
	Tags func(kind string, req cloud.EnsureResourceRequest) map[string]string
	// SendBy returns the time until which a create that starts now may be sent.
	SendBy func() time.Time
	// PlausibleID checks an id before it is sent.
	PlausibleID func(id string) bool
	// Fits reports whether the range of an existing network matches that of the spec.
	Fits func(want, has string) bool
	// Existence is needed if a kind is EventuallyConsistent.
	Existence *ExistenceTracker
	// Pause is the time between two attempts to configure a new resource.
	Pause time.Duration
	Log   *slog.Logger

	accepted Accepted
}

// Kind returns the kind with a name. The error is Internal if there is none.
func (v *Inventory[D]) Kind(name string) (Kind[D], error) {
	i := slices.IndexFunc(v.Kinds, func(k Kind[D]) bool { return k.Name == name })
	if i < 0 {
		return Kind[D]{}, fault.New(fault.Internal, "find resource kind", "%s has no kind %q", v.Cloud, name)
	}
	return v.Kinds[i], nil
}

// EnsureResource implements cloud.Infrastructure. If a resource was created and its settings
// failed, the error is Ambiguous: the next call finds the resource and corrects its settings.
func (v *Inventory[D]) EnsureResource(ctx context.Context, req cloud.EnsureResourceRequest) (cloud.ResourceResult, error) {
	sendBy := v.SendBy()
	k, err := v.Kind(req.Step.Kind)
	if err != nil {
		return cloud.ResourceResult{}, err
	}
	if req.Step.Param(ParamExisting) != "" {
		return v.existing(ctx, k, req)
	}
	result, err := v.find(ctx, k, req)
	if err != nil || result.Resource != nil || !req.Create {
		return result, err
	}
	op := "create " + req.Step.Title
	if k.Create == nil {
		return result, fault.New(fault.Internal, op, "a %s is never created", k.Name)
	}
	tags := v.Tags(k.Name, req)
	made, err := k.Create(ctx, req, tags, sendBy)
	if err != nil {
		return result, err
	}
	if !v.PlausibleID(made.ID) {
		return result, fault.New(fault.Ambiguous, op, "the cloud answered without an id")
	}
	v.accepted.Forget(made.ID)
	if k.EventuallyConsistent {
		v.Existence.Creating(made.ID)
		v.Existence.Seen(made.ID, made.CreatedAt)
	}
	if cloud.MissingTags(tags, made.Tags) != "" {
		// The answer may leave out the tags.
		if made, err = reread(ctx, k, made.ID); err != nil {
			return result, &fault.Error{Kind: fault.Ambiguous, Op: op, Message: "it was created, but its tags cannot be read yet: " + err.Error()}
		}
	}
	made.Fresh = true
	if problem := cmp.Or(cloud.MissingTags(tags, made.Tags), mismatch(req.Step, &made)); problem != "" {
		// It must not be adopted. If this fails, the next call deletes it.
		if err := k.Remove(ctx, &made); err != nil {
			v.Log.WarnContext(ctx, "a misplaced resource could not be deleted yet", "kind", k.Name, "id", made.ID, "error", err)
		}
		return result, fault.New(fault.Internal, op, "the cloud did not create what was requested: %s", problem)
	}
	if err := v.reconcileNew(ctx, k, req, &made); err != nil {
		// It exists, so the next call has to find it before it creates another one.
		return result, &fault.Error{Kind: fault.Ambiguous, Op: op, Message: made.ID + " was created, but: " + err.Error()}
	}
	return cloud.ResourceResult{Resource: k.resource(&made), Created: true}, nil
}

// reread reads a resource with its tags.
func reread[D any](ctx context.Context, k Kind[D], id string) (Item[D], error) {
	it, err := k.Get(ctx, id)
	if err == nil && k.Tags != nil {
		it.Tags, err = k.Tags(ctx, id)
	}
	return it, err
}

// maxReconcileTries is the number of attempts to configure a new resource. Usually it is visible to
// all parts of the cloud after fewer.
const maxReconcileTries = 4

// reconcileNew configures a new resource, which may not be visible yet.
func (v *Inventory[D]) reconcileNew(ctx context.Context, k Kind[D], req cloud.EnsureResourceRequest, made *Item[D]) error {
	if k.Reconcile == nil {
		return nil
	}
	for try := 1; ; try++ {
		err := k.Reconcile(ctx, req, made)
		if try == maxReconcileTries || !fault.Is(err, fault.NotYet) {
			return err
		}
		t := time.NewTimer(min(v.Pause, 2*time.Second))
		select {
		case <-ctx.Done():
			t.Stop()
			return err
		case <-t.C:
		}
	}
}

// existing checks a resource that existed before the cluster.
func (v *Inventory[D]) existing(ctx context.Context, k Kind[D], req cloud.EnsureResourceRequest) (cloud.ResourceResult, error) {
	op := "find " + req.Step.Title
	it, err := k.Get(ctx, req.Step.Param(ParamExisting))
	if fault.Is(err, fault.NotFound) {
		return cloud.ResourceResult{}, fault.New(fault.Invalid, op, "the account has no %s with this id%s", k.Name, v.In)
	}
	if err != nil {
		return cloud.ResourceResult{}, err
	}
	if zone := req.Step.Param(ParamZone); zone != "" && it.Zone != zone {
		return cloud.ResourceResult{}, fault.New(fault.Invalid, op, "it is in the zone %s, but the cluster is in %s", it.Zone, zone)
	}
	if want, has := req.Step.Param(ParamCIDR), it.Attribute(AttrCIDR); want != "" && !v.Fits(want, has) {
		return cloud.ResourceResult{}, fault.New(fault.Invalid, op, "its range is %s, but spec.network.existing.cidr is %s", has, want)
	}
	if within := cloud.IDOf(req.Have, k.Within); within != "" && it.Parent != within {
		return cloud.ResourceResult{}, fault.New(fault.Invalid, op, "it is in the %s %s, but the spec has %s", k.Within, it.Parent, within)
	}
	r := k.resource(&it)
	r.Key, r.Cluster, r.Foreign = req.Step.Key, req.Owner.Cluster.UID, true
	return cloud.ResourceResult{Resource: r}, nil
}

// find returns the resource of a step, corrects its settings and deletes duplicates.
func (v *Inventory[D]) find(ctx context.Context, k Kind[D], req cloud.EnsureResourceRequest) (cloud.ResourceResult, error) {
	var result cloud.ResourceResult
	found, err := v.items(ctx, k, req.Owner)
	if err != nil {
		return result, err
	}
	// A resource in another parent does not count: it is deleted together with that parent.
	parent := cloud.IDOf(req.Have, k.Within)
	found = slices.DeleteFunc(found, func(i Item[D]) bool {
		return i.Tags[cluster.TagKey] != req.Step.Key || parent != "" && i.Parent != "" && i.Parent != parent
	})
	slices.SortFunc(found, older[D])
	keep := slices.IndexFunc(found, func(i Item[D]) bool { return mismatch(req.Step, &i) == "" })
	for n := range found {
		if n == keep {
			continue
		}
		v.Log.WarnContext(ctx, "removing a duplicate or misplaced resource", "kind", k.Name, "id", found[n].ID, "cluster", req.Owner.Cluster.Name)
		if err := k.Remove(ctx, &found[n]); err != nil {
			return result, err
		}
		result.Removed++
	}
	switch {
	case keep >= 0:
		if k.Reconcile != nil && !req.Deleting {
			if err := k.Reconcile(ctx, req, &found[keep]); err != nil {
				return result, err
			}
		}
		result.Resource = k.resource(&found[keep])
	case len(found) > 0:
		return result, fault.New(fault.Conflict, "find "+req.Step.Title, "%s; it is being deleted", mismatch(req.Step, &found[0]))
	}
	return result, nil
}

// older orders duplicates: the first one is kept.
func older[D any](a, b Item[D]) int {
	return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), strings.Compare(a.ID, b.ID))
}

// mismatch describes how a resource differs from its step, "" if it does not. The step is pinned,
// so a difference is a mistake of the cloud.
func mismatch[D any](s cloud.Step, i *Item[D]) string {
	if want := s.Param(ParamZone); want != "" && i.Zone != "" && i.Zone != want {
		return fmt.Sprintf("%s %s is in zone %q instead of %q", s.Kind, i.ID, i.Zone, want)
	}
	if want, has := s.Param(ParamCIDR), i.Attribute(AttrCIDR); want != "" && has != "" && has != want {
		return fmt.Sprintf("%s %s has the range %s instead of %s", s.Kind, i.ID, has, want)
	}
	return ""
}

func (k *Kind[D]) resource(i *Item[D]) *cloud.Resource {
	r := &cloud.Resource{
		Kind: k.Name, Key: i.Tags[cluster.TagKey], Cluster: i.Tags[cluster.TagCluster], Name: i.Name, ID: i.ID, Parent: i.Parent,
		Ready: i.Ready, State: i.State, Attributes: i.Attributes, Machine: i.Machine,
	}
	if k.Zonal {
		r.Zone = i.Zone
	}
	return r
}
