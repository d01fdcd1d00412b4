package openstack

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
)

var (
	volumes     = collection[volume]{of: cinder, what: "volume", path: "volumes", one: "volume", many: "volumes", detail: "/detail"}
	snapshots   = collection[snapshot]{of: cinder, what: "snapshot", path: "snapshots", many: "snapshots", detail: "/detail"}
	volumeTypes = collection[record]{of: cinder, what: "volume type", path: "types", many: "volume_types"}
)

type volume struct {
	record
	GiB         int `json:"size"`
	Attachments []struct {
		Server string `json:"server_id"`
	} `json:"attachments"`
}

type snapshot struct {
	record
	Volume string `json:"volume_id"`
}

func (c *client) volumeType(ctx context.Context, nameOrID string) (record, error) {
	return choose(ctx, c, volumeTypes, "spec.cloud.volumeType", nameOrID)
}

// SetDiskSizes implements cloud.DiskSizer. The boot volume is what goes with its server beside the data disks; those of the CSI driver stay.
func (c *client) SetDiskSizes(ctx context.Context, machines []cloud.Machine) error {
	if !slices.ContainsFunc(machines, func(m cloud.Machine) bool { return m.Details.DiskGiB == 0 }) {
		return nil
	}
	all, err := c.allServers(ctx)
	if err != nil {
		return err
	}
	have, err := volumes.list(ctx, c, nil)
	if err != nil && !withheld(err) {
		return err
	}
	sizes, ofServer := map[string]int{}, map[string]int{}
	for _, v := range have {
		sizes[v.ID] = v.GiB
	}
	for _, s := range all {
		for _, v := range s.Volumes {
			if v.Goes {
				ofServer[s.ID] += sizes[v.ID]
			}
		}
	}
	for i, m := range machines {
		if m.Details.DiskGiB == 0 {
			machines[i].Details.DiskGiB = max(0, ofServer[m.Ref.Cloud]-m.Details.DataGiB)
		}
	}
	return nil
}
