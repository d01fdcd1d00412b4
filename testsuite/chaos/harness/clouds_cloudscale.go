package harness

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	serverGroups = "server groups"
	pools        = "load balancer pools"
	members      = "load balancer members"
	listeners    = "load balancer listeners"
	monitors     = "load balancer health monitors"
)

// perServerGroup is how many servers the cloud puts in one anti-affinity group.
const perServerGroup = 4

var cloudscale = cloudFacts{
	flavors: [2]string{"flex-8-4", "flex-16-4"},
	admitted: func(ctx context.Context, h *Harness) (string, error) {
		var out json.RawMessage
		err := h.Cloud(ctx, http.MethodGet, "v1/load-balancers/listeners", nil, &out)
		return string(out), err
	},
	wanted: func(h *Harness) map[string]int {
		return map[string]int{
			stack.Machines: h.machines(), volumes: h.machines(), serverGroups: h.shards(perServerGroup),
			stack.Networks: 1, stack.Subnets: 1, stack.Images: 1,
			stack.LoadBalancers: 1, pools: 1, listeners: 1, monitors: 1, members: h.Spec.Spec.ControlPlane.Replicas,
		}
	},
	untagged: []string{stack.Images, members, volumes}, // the last two belong to something
	creates: map[string]string{
		"server_create": stack.Machines, "server_group_create": serverGroups, "network_create": stack.Networks,
		"subnet_create": stack.Subnets, "load_balancer_create": stack.LoadBalancers, "load_balancer_pool_create": pools,
		"load_balancer_listener_create": listeners, "load_balancer_health_monitor_create": monitors, "custom_image_create": stack.Images,
	},
	machineCreate: "server_create",
	forwards: func(ctx context.Context, h *Harness, s State) (have, want []string, err error) {
		var listed []struct{ Address string }
		if err := h.Cloud(ctx, http.MethodGet, "v1/load-balancers/pools/"+s.Kind(pools)[0].ID+"/members", nil, &listed); err != nil {
			return nil, nil, err
		}
		var servers []struct {
			Tags       map[string]string
			Interfaces []struct {
				Type      string
				Addresses []struct{ Address string }
			}
		}
		if err := h.Cloud(ctx, http.MethodGet, "v1/servers", nil, &servers); err != nil {
			return nil, nil, err
		}
		for _, m := range listed {
			have = append(have, m.Address)
		}
		for _, v := range servers {
			for _, i := range v.Interfaces {
				if v.Tags["ichor_group"] == cluster.ControlPlaneGroup && i.Type == "private" {
					want = append(want, i.Addresses[0].Address)
				}
			}
		}
		return have, want, nil
	},
	limitMachines: func(ctx context.Context, h *Harness) error {
		var l project.Limits
		if err := h.Cloud(ctx, http.MethodGet, "_devcloud/limits", nil, &l); err != nil {
			return err
		}
		l.Servers = h.machines() - 1
		return h.Cloud(ctx, http.MethodPut, "_devcloud/limits", l, nil)
	},
}
