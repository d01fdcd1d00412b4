package cloudact

import (
	"context"
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// DeleteMadeResult says what became of the resources that a cluster's controllers made.
type DeleteMadeResult struct {
	// Deleted counts those that this attempt has deleted.
	Deleted int                          `json:"deleted,omitempty"`
	Kept    []cluster.ControllerResource `json:"kept,omitempty"`
}

// DeleteMade deletes the load balancers that a cluster's controllers made, and with Volumes its volumes, as far as the cloud confirms
// them. It does so when the machines are gone, since a controller would make them again, and returns when a complete list has none
// of them. Of a cluster that is deleted it takes only volumes. The record forgets those that are gone.
// Errors: Unsafe unless the cluster is being deleted, or is deleted
// and has no machines; Unauthorized, naming the right.
func (c *Cloud) DeleteMade(ctx context.Context, in kubeact.MadeInput) (DeleteMadeResult, error) {
	var out DeleteMadeResult
	deleted, kept := map[string]bool{}, activities.KeptVolumeFinder{Store: c.Store, Clouds: c.Clouds}
	err := attempt.Poll(ctx, "delete load balancers and volumes", c.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		rec, p, err := openOwnerCluster(ctx, kept, in)
		if err != nil {
			return false, "", err
		}
		cleaner, ok := p.(cloud.Cleaner)
		if !ok {
			out.Kept = unconfirmable(rec)
			return true, "", nil
		}
		if len(rec.ControllerObjects.Confirmed)+len(rec.ControllerObjects.Balancers)+len(rec.ControllerObjects.Volumes) > 0 {
			machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: in.Ref})
			if len(machines) > 0 && rec.Phase == cluster.PhaseDeleted {
				return false, "", fault.New(fault.Unsafe, "delete volumes",
					"the account has %d machines of cluster %q; another installation may have recovered it; nothing was deleted", len(machines), in.Ref.Name)
			}
			if err != nil || len(machines) > 0 {
				return false, fmt.Sprintf("%d machines are being deleted", len(machines)), err
			}
		}
		found, err := findControllerResources(ctx, c.Store, p, &rec, in.Volumes)
		if err != nil {
			return false, "", err
		}
		next := kubeact.ToDelete(found)
		if len(next) == 0 {
			out.Kept = found
			listed := cluster.KeptVolumes{Cloud: rec.Spec.Cloud, Accounts: rec.Accounts, Volumes: rec.ControllerObjects.Volumes}
			err := kept.ForgetGone(ctx, in.Ref.Name, listed, found, len(deleted) > 0)
			return err == nil, "", err
		}
		for _, r := range next {
			deleted[r.ID] = true
		}
		saw, err := deleteEach(ctx, cleaner, in.Ref, next)
		return false, saw, err
	})
	for _, r := range out.Kept {
		delete(deleted, r.ID)
	}
	out.Deleted = len(deleted)
	return out, err
}

func openOwnerCluster(ctx context.Context, kept activities.KeptVolumeFinder, in kubeact.MadeInput) (cluster.Record, cloud.Provider, error) {
	if in.Kept {
		return kept.Open(ctx, in.Ref)
	}
	return activities.OpenDeleted(ctx, kept.Store, kept.Clouds, in.Ref)
}

// deleteEach makes one attempt for each resource, and names the first of them with what the cloud has answered.
func deleteEach(ctx context.Context, cleaner cloud.Cleaner, ref cluster.Ref, all []cluster.ControllerResource) (string, error) {
	saw := make([]string, len(all))
	err := attempt.Each(all, func(i int, r cluster.ControllerResource) error {
		saw[i] = r.String() + " is being deleted"
		err := cleaner.DeleteMade(ctx, cloud.Owner{Cluster: ref}, r)
		if fault.Is(err, fault.Conflict) { // something still uses it
			saw[i], err = err.Error(), nil
		}
		return err
	})
	return strings.Join(saw[:min(len(saw), 5)], "; "), err
}

// findControllerResources returns what the cloud has of a cluster's load balancers and volumes. p is a cloud.Cleaner.
func findControllerResources(
	ctx context.Context, s activities.Store, p cloud.Provider, rec *cluster.Record, deleteVolumes bool,
) ([]cluster.ControllerResource, error) {
	found, err := kubeact.ConfirmBalancers(ctx, s, p, rec)
	cleaner, ok := p.(cloud.Cleaner)
	if err != nil || !ok || len(rec.ControllerObjects.Volumes) == 0 {
		return found, err
	}
	volumes, err := cleaner.FindVolumes(ctx, rec.ControllerObjects.Volumes)
	for _, v := range volumes {
		if v.Stays == "" && !deleteVolumes {
			v.Stays = "to delete it, run: " + string(remedy.DeleteVolumes(rec.Ref.Name))
		}
		found = append(found, v)
	}
	return found, err
}

// unconfirmable names the listed load balancers of a cluster whose cloud is no cloud.Cleaner.
func unconfirmable(rec cluster.Record) []cluster.ControllerResource {
	var out []cluster.ControllerResource
	for _, b := range rec.ControllerObjects.Balancers {
		out = append(out, cluster.ControllerResource{
			Kind: "load-balancer", ID: strings.Join(b.Hosts, ","), Name: b.Object, Stays: "the provider of this cloud cannot find it",
		})
	}
	return out
}
