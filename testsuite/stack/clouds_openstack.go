package stack

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

const novaServers = "compute/v2.1/servers"

// OpenStack is the real one of testsuite/openstack. It is not among Clouds, and has only what its own suite and the demo need.
var OpenStack = Cloud{
	Name: "openstack", Demo: "openstack/demo.yaml", Zones: []string{openstack.Zone}, Region: openstack.Region,
	Routes: Routes{
		Machine: "POST /" + novaServers, DeleteMachine: "DELETE /" + novaServers + "/*", Import: "POST /image/v2/images",
		LoadBalancer: "POST /load-balancer/*/lbaas/loadbalancers",
	},
	// It does not follow the speed, and shares the processor with all else. The heartbeat also limits how long a group waits for a list.
	settings: map[string]string{
		"ICHOR_POLL": "2s", "ICHOR_CLOUD_POLL": "2s", "ICHOR_HEARTBEAT": "30s", "ICHOR_REQUEST_RATE": "10",
		"ICHOR_SETTLE": "10s", "ICHOR_ABSENCE_WINDOW": "10s",
	},

	providerID: func(m Resource) string { return "openstack:///" + m.ID },
	machine:    "_devcloud/openstack/servers/",
	act: func(ctx context.Context, s *Stack, id string, what Action) error {
		token, err := s.OpenStack.Client().Token(ctx)
		if err != nil {
			return err
		}
		header, url := http.Header{"X-Auth-Token": {token}}, s.CloudURL+novaServers+"/"+id
		if what == Delete {
			return send(ctx, header, http.MethodDelete, url, nil, nil)
		}
		action := map[Action]string{PowerOff: "os-stop", PowerOn: "os-start"}[what]
		return send(ctx, header, http.MethodPost, url+"/action", map[string]any{action: nil}, nil)
	},
}

// newProject creates the stack's project, and returns the arguments with which devcloud serves it.
func (s *Stack) newProject(ctx context.Context) (args []string, err error) {
	if s.opts.OpenStack == nil {
		return nil, nil
	}
	c, err := openstack.Attach("")
	if err == nil {
		s.OpenStack, err = c.NewProject(ctx, *s.opts.OpenStack)
	}
	if err != nil {
		return nil, err
	}
	return []string{"--openstack-project", s.OpenStack.ID}, nil
}

func (s *Stack) cloudsFile() string { return filepath.Join(s.opts.Dir, "clouds.yaml") }

func (s *Stack) writeCloudsFile() error {
	if s.OpenStack == nil {
		return nil
	}
	return os.WriteFile(s.cloudsFile(), s.OpenStack.CloudsYAML(s.CloudURL), 0o600)
}

// projectAccount reads the project from OpenStack itself, past devcloud's faults.
func (s *Stack) projectAccount(ctx context.Context) (a Account, err error) {
	all, err := s.OpenStack.Resources(ctx)
	if err != nil {
		return a, err
	}
	for _, r := range all {
		if r.Kind != "server" {
			a.Resources = append(a.Resources, Resource{Cloud: OpenStack.Name, Kind: strings.ReplaceAll(r.Kind, "-", " ") + "s", ID: r.ID, Name: r.Name})
		}
	}
	servers, err := openstack.List[struct {
		ID, Name, Status string
		Zone             string `json:"OS-EXT-AZ:availability_zone"`
		Metadata         map[string]string
		Flavor           struct {
			Name string `json:"original_name"`
		}
	}](ctx, s.OpenStack.Client(), "/"+novaServers+"/detail", "servers")
	if err != nil {
		return a, fmt.Errorf("list servers: %w", err)
	}
	for _, m := range servers {
		a.Resources = append(a.Resources, Resource{
			Cloud: OpenStack.Name, Kind: Machines, ID: m.ID, Name: m.Name, State: m.Status, Zone: m.Zone, Detail: m.Flavor.Name,
			Tags: respelt(m.Metadata, "ichor_", cluster.TagPrefix),
		})
	}
	a.Count = len(a.Resources)
	a.sort()
	return a, nil
}
