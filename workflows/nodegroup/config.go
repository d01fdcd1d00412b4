package nodegroup

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// configuration changes what the group makes its machines of, and its bounds.
type configuration struct {
	*group
	template *nodeTemplate
	limits   *growthLimits
}

// configure changes the group's configuration. It applies to new machines; existing ones
// stay as they are.
func (c *configuration) configure(ctx workflow.Context, req api.ConfigureRequest) api.ScaleResult {
	return c.applyOnce(workflow.Now(ctx), api.SignalConfigure, req.RequestID, func() (string, error) {
		if err := c.validateConfig(req.Input); err != nil {
			return "", err
		}
		c.nameImage(req.Input)
		if req.Input.Max == 0 && runbook.Since(ctx, runbook.Release3) {
			c.limits.enforceMax() // for requests of the same workflow task: max 0 marks no member
		}
		if p := c.state.Paused; p != nil && p.Removal {
			c.state.Paused = nil
			c.state.Generation++
		}
		was, had := runbook.MachineSettings(c.in), c.in.Cloud
		changed := c.applyConfig(req.Input)
		if changed {
			c.limits.reconsiderMax(ctx)
		}
		if had.Credentials != c.in.Cloud.Credentials || had.Pool != c.in.Cloud.Pool {
			c.Resumed++ // calls that wait for valid credentials, or a valid pool, are repeated with these
		}
		if was != runbook.MachineSettings(c.in) {
			c.rememberSettings(was)
		}
		c.template.invalidateTemplate()
		c.state.FailedStarts = nil // their cause may have been the machine config
		if !changed {
			return "the configuration is the same already", nil
		}
		c.state.Generation++
		return "configured; it applies to new machines", nil
	})
}

// nameImage completes the input of a group that an older worker has started, which has only the id of its image.
func (c *configuration) nameImage(next api.GroupInput) {
	if next.Image == c.in.ImageID {
		c.in.Image = next.Image
	}
}

func (c *configuration) validateConfig(in api.GroupInput) error {
	have := c.in
	switch {
	case in.Cluster.Name != have.Cluster.Name || in.Cluster.UID != "" && in.Cluster.UID != have.Cluster.UID:
		return runbook.Fail(fault.Conflict, "input.cluster: this group belongs to %s with uid %s", have.Cluster.Name, have.Cluster.UID)
	case in.Group != have.Group || in.Role != have.Role:
		return runbook.Fail(fault.Invalid, "input.group: this is group %s of role %s", have.Group, have.Role)
	case in.Cloud.Provider != have.Cloud.Provider:
		return runbook.Fail(fault.Invalid, "input.cloud: a group cannot change its cloud from %s to %s", have.Cloud.Provider, in.Cloud.Provider)
	case in.Flavor == "" || in.Zone == "":
		return runbook.Fail(fault.Invalid, "input: flavor and zone are required")
	case in.Max < in.Min || in.Min < 0:
		return runbook.Fail(fault.Invalid, "input: min %d is negative or more than max %d", in.Min, in.Max)
	case (in.Standalone == nil) != (have.Standalone == nil):
		return runbook.Fail(fault.Invalid, "input.standalone: a group cannot become stand-alone, or stop being so")
	case c.state.Ending:
		return c.halted()
	}
	return nil
}

// applyConfig replaces the configuration and reports whether it changed. The identity of
// the group and its cloud account stay.
func (c *configuration) applyConfig(in api.GroupInput) bool {
	in.Cluster, in.CloudContext, in.Target, in.State = c.in.Cluster, c.in.CloudContext, c.in.Target, nil
	in.Resumed, in.BeforeAPI = c.in.Resumed, c.in.BeforeAPI
	if len(in.Subnets) == 0 {
		in.Subnets = c.in.Subnets
	}
	if len(in.ZoneSubnets) == 0 {
		in.ZoneSubnets = c.in.ZoneSubnets
	}
	if len(in.Params) == 0 {
		in.Params = c.in.Params
	}
	if sameConfig(c.in, in) {
		return false
	}
	c.in = in
	c.state.Template = nil // fetchTemplate fetches it again
	for _, m := range c.state.Members {
		m.Alternative, m.SoldOut = min(m.Alternative, c.lastAlternative()), nil
	}
	return true
}

// sameConfig compares the configuration: all fields that configure may change.
func sameConfig(a, b api.GroupInput) bool {
	b.Cluster, b.Group, b.Role, b.Target, b.CloudContext, b.State = a.Cluster, a.Group, a.Role, a.Target, a.CloudContext, a.State
	b.Resumed, b.BeforeAPI = a.Resumed, a.BeforeAPI
	return api.Equal(a, b)
}
