package nodegroup

import (
	"cmp"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// nodeTemplate keeps the description of the group's next node, which the autoscaler needs.
type nodeTemplate struct {
	*group
	tasks *tasks

	fetchingTemplate bool
	// templateVersion counts the changes of what the template is made of.
	templateVersion int
	// templateFailures counts failures in a row to fetch it.
	templateFailures int
}

// invalidateTemplate discards the template after a change of the configuration or of the
// machine config, which the group does not see.
func (n *nodeTemplate) invalidateTemplate() {
	n.state.Template = nil
	n.templateVersion++
}

// fetchTemplate fetches the resources, labels and taints of the group's next node, unless
// they are known. It fetches them again after maxRunAge: clouds change their flavors, and an
// earlier run may have missed a change.
func (n *nodeTemplate) fetchTemplate(now time.Time) {
	if n.fetchingTemplate || !n.needsTemplate(now) || n.in.Role != cluster.RoleWorker {
		return
	}
	n.fetchingTemplate = true
	version := n.templateVersion
	workflow.GoNamed(n.tasks.untilNewRun, "template", func(ctx workflow.Context) {
		defer func() { n.fetchingTemplate, n.dirty = false, true }()
		out, err := runbook.Call(ctx, &n.Caller, n.Short("read the resources of "+n.in.Flavor), runbook.A.Cloud.GetNodeTemplate, n.templateInput())
		if err != nil {
			n.templateFailures++
			// the loop fetches it again even after an error
			_ = runbook.Sleep(ctx, n.retryDelay(n.templateFailures), "read the resources again after a failure")
			return
		}
		if version != n.templateVersion {
			return // fetched before the latest change
		}
		n.state.TemplateFetched = workflow.Now(ctx)
		n.adoptTemplate(out)
	})
}

func (n *nodeTemplate) needsTemplate(now time.Time) bool {
	t, age := n.state.Template, now.Sub(n.state.TemplateFetched)
	return t == nil || age > maxRunAge || t.Incomplete && age > maxRetryDelay
}

func (n *nodeTemplate) templateInput() cloudact.GetNodeTemplateInput {
	_, zone := n.flavorAndZone(&api.Member{})
	in := cloudact.GetNodeTemplateInput{
		Ref: n.in.Cluster, Cloud: n.in.Cloud, Group: n.in.Group, Role: n.in.Role, Zone: zone, Flavor: n.in.Flavor, DiskGiB: n.in.DiskGiB,
		Mixed: len(n.in.Zones) > 1 || len(n.in.Alternatives) > 0,
	}
	if s := n.in.Standalone; s != nil {
		in.Standalone, in.Labels, in.Taints, in.Resources, in.System = true, s.Labels, s.Taints, s.Resources, n.in.ImageID
		if s.UserData != nil {
			in.System += " " + s.UserData.SHA256
		}
	}
	return in
}

// adoptTemplate sets a template that was just fetched. What real nodes have shown holds as long as its basis is the same, and
// their capacity as long as its hardware is.
func (n *nodeTemplate) adoptTemplate(t cluster.NodeTemplate) {
	model := &n.state.Model
	switch {
	case model.SizeDigest == "":
		model.SizeDigest, model.Hardware = t.SizeDigest, t.Hardware
	case model.Hardware != t.Hardware:
		*model = api.NodeModel{SizeDigest: t.SizeDigest, Hardware: t.Hardware, Since: n.state.TemplateFetched}
	case model.SizeDigest != t.SizeDigest:
		*model = api.NodeModel{SizeDigest: t.SizeDigest, Hardware: t.Hardware, Since: n.state.TemplateFetched, Former: cmp.Or(model.Real, model.Former)}
	}
	if real := cmp.Or(model.Real, model.Former.Under(t)); real != nil {
		t = lowerTemplate(t, real.Capacity, real.Allocatable)
		t.Real = real
	}
	n.setTemplate(t)
}

// models says which nodes are like the next one: not those of an alternative, adopted ones, or those from before a change.
func (n *nodeTemplate) models() watch.Models {
	out := watch.Models{SizeDigest: n.state.Model.SizeDigest, Flavor: n.in.Flavor}
	for _, m := range n.state.Members {
		if flavor, _ := n.flavorAndZone(m); flavor != n.in.Flavor || m.CreatedWith != "" || m.Discovered || m.Begun.Before(n.state.Model.Since) {
			out.Except = append(out.Except, m.ID)
		}
	}
	return out
}

// correctTemplate lowers the template to the resources that its models have, so that it
// never promises more than the smallest of them.
func (n *nodeTemplate) correctTemplate(real *watch.Observed) {
	if t := n.state.Template; real != nil && t != nil && real.SizeDigest == t.SizeDigest {
		n.state.Model.Real = n.state.Model.Real.Least(&cluster.NodeSize{Capacity: real.Capacity, Allocatable: real.Allocatable})
		n.adoptTemplate(*t)
	}
}

func (n *nodeTemplate) setTemplate(t cluster.NodeTemplate) {
	if !api.Equal(n.state.Template, &t) {
		n.state.Template = &t
		n.state.Generation++
	}
}

// lowerTemplate lowers a template to the resources that were observed.
func lowerTemplate(t cluster.NodeTemplate, capacity, allocatable cluster.NodeResources) cluster.NodeTemplate {
	t.Capacity, t.Allocatable, t.Observed = t.Capacity.AtMost(capacity), t.Allocatable.AtMost(allocatable), true
	return t
}
