package openstack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// removeLimit only ends a hang.
const removeLimit = 5 * time.Minute

// Resource is something that a project holds.
type Resource struct{ Kind, ID, Name string }

// kind is a collection of an API. filter lets an admin list a project's part of it, and ends where the id follows.
type kind struct{ name, path, key, filter string }

// kinds are in an order in which they can be deleted.
var kinds = []kind{
	{"server", "/compute/v2.1/servers", "servers", "all_tenants=1&project_id="},
	{"load-balancer", "/load-balancer/v2/lbaas/loadbalancers", "loadbalancers", "project_id="},
	{"floating-ip", "/network/v2.0/floatingips", "floatingips", "project_id="},
	{"port", "/network/v2.0/ports", "ports", "project_id="},
	{"router", "/network/v2.0/routers", "routers", "project_id="},
	{"subnet", "/network/v2.0/subnets", "subnets", "project_id="},
	{"network", "/network/v2.0/networks", "networks", "project_id="},
	{"security-group", "/network/v2.0/security-groups", "security_groups", "project_id="},
	// Nova ignores this filter.
	{"server-group", "/compute/v2.1/os-server-groups", "server_groups", "all_projects=1&project_id="},
	{"volume", "/volume/v3/volumes", "volumes", "all_tenants=1&project_id="},
	{"image", "/image/v2/images", "images", "visibility=all&owner="},
}

type item struct {
	ID, Name    string
	Project     string `json:"project_id"`
	DeviceID    string `json:"device_id"`
	DeviceOwner string `json:"device_owner"`
}

func (p *Project) items(ctx context.Context, k kind) ([]item, error) {
	var own []item
	// Server groups come in pages without links.
	for offset, page := 0, ""; ; page = fmt.Sprintf("&offset=%d", offset) {
		listed, err := List[item](ctx, p.cloud.admin, k.path+"?"+k.filter+p.ID+page, k.key)
		for _, i := range listed {
			// Neutron gives each project this group.
			if cmp.Or(i.Project, p.ID) == p.ID && (k.name != "security-group" || i.Name != "default") {
				own = append(own, i)
			}
		}
		if offset += len(listed); len(listed) == 0 || k.name != "server-group" {
			return own, err
		}
	}
}

// Resources lists all that the project holds, as an admin sees it.
func (p *Project) Resources(ctx context.Context) ([]Resource, error) {
	var all []Resource
	for _, k := range kinds {
		items, err := p.items(ctx, k)
		if err != nil {
			return nil, err
		}
		for _, i := range items {
			all = append(all, Resource{k.name, i.ID, i.Name})
		}
	}
	return all, nil
}

// Remove deletes all that the project holds, its user and itself.
func (p *Project) Remove(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, removeLimit)
	defer cancel()
	for _, k := range kinds {
		if err := p.empty(ctx, k); err != nil {
			return fmt.Errorf("delete each %s of the project %s: %w", k.name, p.Name, err)
		}
	}
	policies, err := List[named](ctx, p.cloud.admin, "/network/v2.0/rbac-policies?target_tenant="+p.ID, "rbac_policies")
	for _, policy := range policies {
		err = errors.Join(err, p.delete(ctx, "/network/v2.0/rbac-policies/"+policy.ID))
	}
	if p.UserID != "" {
		err = errors.Join(err, p.delete(ctx, "/identity/v3/users/"+p.UserID))
	}
	return errors.Join(err, p.delete(ctx, "/identity/v3/projects/"+p.ID))
}

// empty repeats its deletions until the list is empty, since they take time and are refused while a resource changes.
func (p *Project) empty(ctx context.Context, k kind) error {
	for {
		items, err := p.items(ctx, k)
		if len(items) == 0 && !hasStatus(err, http.StatusNotFound) {
			return err
		}
		for _, i := range items {
			switch {
			case i.DeviceOwner == "network:router_interface":
				path := "/network/v2.0/routers/" + i.DeviceID + "/remove_router_interface"
				err = errors.Join(err, p.cloud.admin.Do(ctx, http.MethodPut, path, object{"port_id": i.ID}, nil))
			case k.name == "load-balancer":
				err = errors.Join(err, p.delete(ctx, k.path+"/"+i.ID+"?cascade=true"))
			default:
				err = errors.Join(err, p.delete(ctx, k.path+"/"+i.ID))
			}
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(time.Second):
		}
	}
}

func (p *Project) delete(ctx context.Context, path string) error {
	if err := p.cloud.admin.Do(ctx, http.MethodDelete, path, nil, nil); !hasStatus(err, http.StatusNotFound) {
		return err
	}
	return nil
}
