package starter

import (
	"context"
	"fmt"
	"strings"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// upgradeOf queries the status of an upgrade. Without a run id it is the latest run under the cluster's lock.
func upgradeOf(ctx context.Context, c client.Client, name, runID string) (api.UpgradeStatus, error) {
	var s api.UpgradeStatus
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	v, err := c.QueryWorkflow(ctx, cluster.LifecycleID(name), runID, api.QueryUpgrade)
	if connect.Code(err) == codes.FailedPrecondition { // no worker has polled lately
		return s, fault.New(fault.Unavailable, "ask the upgrade", "%v", connect.Message(err))
	}
	if err != nil {
		return s, connect.CLI.Fault("ask the upgrade", err)
	}
	err = v.Get(&s)
	return s, err
}

// upgradeProgress is an upgrade in the form in which runs are shown. A run of ApplyCluster may also create the cluster.
func upgradeProgress(ctx context.Context, c client.Client, name string) (api.Progress, error) {
	p, err := progressOf(ctx, c, name, "")
	if err != nil {
		return p, err
	}
	if p.Kind != api.TypeRollingUpgrade {
		p.Nodes = displayPhases(p.Nodes)
		return p, nil
	}
	s, err := upgradeOf(ctx, c, name, "")
	if err != nil {
		return p, err
	}
	return rolloutProgress(p, s, name), nil
}

// phaseOf converts the state of a node in a rollout to the phase of a machine.
func phaseOf(s plan.RolloutState) api.MemberPhase { return api.MemberPhase(s) }

// phaseBlocked is a node in progress that waits for an operator. JSON has this word, text "blocked".
const phaseBlocked api.MemberPhase = "parked"

// rolloutProgress replaces the machines in the progress by the nodes of the rollout, and adds their
// number to the running step. Everything that waits for an operator is shown as blocked, with the
// command to type.
func rolloutProgress(p api.Progress, s api.UpgradeStatus, name string) api.Progress {
	p.Nodes = rolloutRows(s.Nodes)
	count := ""
	if s.Stage > 0 {
		count = rolloutCount(s.Nodes)
	}
	for i := range p.Steps {
		if step := &p.Steps[i]; step.State == api.StepDoing || step.State == api.StepPaused {
			step.Detail = strings.Join(append(nonEmpty(step.Detail, count), waitReasons(s)...), "; ")
		}
	}
	if s.Blocked != "" {
		p.Blocked = s.Blocked
	}
	if p.Blocked == "" {
		var wants []string
		for _, t := range awaitsOperator(s, name) {
			wants = append(wants, t.String())
		}
		p.Blocked = strings.Join(wants, "; ")
	}
	return p
}

func nonEmpty(texts ...string) []string {
	var out []string
	for _, t := range texts {
		if t != "" {
			out = append(out, t)
		}
	}
	return out
}

// awaitsOperator are the questions and the pause of an upgrade, with the command to type.
func awaitsOperator(s api.UpgradeStatus, name string) []problem {
	var out []problem
	if s.Asks != "" {
		out = append(out, problem{"waits for approval of " + s.Asks, "approve it with: " + remedy.Approve(name)})
	}
	if s.Paused {
		do := "resume it with: " + remedy.EndPause(name)
		if p := s.State.Pause; p != nil {
			do = withHaltAdvice(p.By, do)
		}
		out = append(out, problem{fmt.Sprintf("paused%s: nodes in progress are finished, no other is started", s.State.Pause), do})
	}
	return out
}

// waitReasons are the reasons why no node is started now.
func waitReasons(s api.UpgradeStatus) []string {
	switch {
	case s.Waits == "" && s.Until.IsZero():
		return nil
	case s.Until.IsZero():
		return []string{s.Waits}
	}
	return []string{strings.TrimSpace(s.Waits + " until " + s.Until.UTC().Format("2006-01-02 15:04 UTC"))}
}

// rolloutRows are the nodes of a rollout in the form of machines.
func rolloutRows(nodes []api.NodeRoll) []api.MemberStatus {
	var out []api.MemberStatus
	for _, n := range nodes {
		row := api.MemberStatus{ID: n.Machine, Name: n.Name, Group: n.Group, Role: n.Role, Phase: phaseOf(n.State), Note: n.Note}
		switch {
		case n.State == plan.RolloutRunning:
			row.Since = n.Began
			if n.Blocked {
				row.Phase = phaseBlocked
			}
		case n.State != plan.RolloutPending:
			row.Since = n.Ended
		}
		out = append(out, row)
	}
	return out
}

// rolloutCount counts the nodes of a rollout by state, without zeros.
func rolloutCount(nodes []api.NodeRoll) string {
	if len(nodes) == 0 {
		return ""
	}
	n := map[api.MemberPhase]int{}
	for _, row := range rolloutRows(nodes) {
		n[row.Phase]++
	}
	text := fmt.Sprintf("%d of %d done", n[phaseOf(plan.RolloutDone)], len(nodes))
	for _, more := range []struct {
		phase api.MemberPhase
		what  string
	}{
		{phaseOf(plan.RolloutRunning), "in progress"},
		{phaseBlocked, "blocked"},
		{phaseOf(plan.RolloutFailed), "failed"},
		{phaseOf(plan.RolloutSkipped), "skipped"},
	} {
		if c := n[more.phase]; c > 0 {
			text += fmt.Sprintf(", %d %s", c, more.what)
		}
	}
	return text
}

// lastUpgrade returns the report of the last upgrade that has ended. It needs no worker. Runs that only planned
// or had nothing to do are left out.
func lastUpgrade(ctx context.Context, c client.Client, name, latest string) string {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	runs := []string{latest}
	query := fmt.Sprintf("WorkflowId = '%s' AND WorkflowType IN ('%s', '%s') AND ExecutionStatus IN ('Completed', 'Failed', 'Canceled', 'Terminated')",
		cluster.LifecycleID(name), api.TypeRollingUpgrade, api.TypeApplyCluster)
	// If runs cannot be listed, only the latest is checked.
	if r, err := c.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query, PageSize: 20}); err == nil {
		for _, e := range r.GetExecutions() {
			if l := lifecycleOf(e); l.RunID != latest && l.runsAs() == api.TypeRollingUpgrade {
				runs = append(runs, l.RunID)
			}
		}
	}
	for _, run := range runs {
		var r api.UpgradeResult
		err := runFailure(c.GetWorkflow(ctx, cluster.LifecycleID(name), run).Get(ctx, &r))
		switch {
		case ctx.Err() != nil, connect.Code(err) != codes.OK:
			return ""
		case err != nil:
			return err.Error()
		case r.Upgraded+len(r.Reconnected) > 0:
			return r.Message
		}
	}
	return ""
}

// stageText describes the change of a stage.
func stageText(l plan.Stage) string {
	switch l.Kind {
	case plan.StageTalos:
		switch {
		case l.From.Talos == l.To.Talos:
			return fmt.Sprintf("Talos %s with schematic %s", l.To.Talos, short(l.To.Schematic))
		case l.From.Schematic != l.To.Schematic && l.To.Schematic != "":
			return fmt.Sprintf("Talos %s to %s with schematic %s", l.From.Talos, l.To.Talos, short(l.To.Schematic))
		}
		return fmt.Sprintf("Talos %s to %s", l.From.Talos, l.To.Talos)
	case plan.StageKubernetes:
		return fmt.Sprintf("Kubernetes %s to %s", l.From.Kubernetes, l.To.Kubernetes)
	case plan.StageConfig:
		return "machine configs"
	case plan.StageMachines:
		return "machines with other settings"
	}
	return string(l.Kind)
}

func versionsText(v plan.Versions) string {
	var out []string
	if v.Talos != "" {
		out = append(out, "Talos "+v.Talos)
	}
	if v.Schematic != "" {
		out = append(out, "schematic "+short(v.Schematic))
	}
	if v.Kubernetes != "" {
		out = append(out, "Kubernetes "+v.Kubernetes)
	}
	return strings.Join(out, ", ")
}

// short returns the first digits of a digest.
func short(digest string) string { return digest[:min(len(digest), 12)] }
