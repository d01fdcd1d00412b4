package lifecycle

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// watchSlack is what a run may need beyond the deadlines of the bootstrap and of the API, to end its other steps.
const watchSlack = 5 * time.Minute

// mayHaveServed returns why the cluster may have data, or "" if its Kubernetes API has never served. Only a run that has created the record
// and has watched the control planes since can know that: a record may be an old copy, and a cluster that is silent now may have served before.
func (p *provision) mayHaveServed(ctx workflow.Context) string {
	const served = "its Kubernetes API has served"
	c := p.control
	switch {
	case p.resumed:
		return "an earlier run began it, and its Kubernetes API may have served since"
	case p.After(stepAPI)(), p.After(stepManifests)(), slices.ContainsFunc(p.CurrentProgress().Nodes, hasJoined):
		return served
	case !c.bootstrapAt.IsZero() && workflow.Now(ctx).Sub(c.bootstrapAt) > 2*p.Timing().Bootstrap+watchSlack:
		return "this run was held up, and its Kubernetes API may have served meanwhile"
	case !c.started:
		return ""
	}
	asker := runbook.Caller{CloudContext: p.CloudContext} // does not block
	switch serves, err := runbook.Call(ctx, &asker, p.Short("ask the Kubernetes API"), runbook.AKube.ProbeCluster, kubeact.ProbeClusterInput{Ref: p.Ref()}); {
	case err != nil:
		return "its Kubernetes API could not be asked (" + runbook.MessageOf(err) + ")"
	case serves:
		return served
	}
	return ""
}

func hasJoined(m api.MemberStatus) bool {
	return m.Phase == api.MemberJoined || m.Phase == api.MemberReady
}
