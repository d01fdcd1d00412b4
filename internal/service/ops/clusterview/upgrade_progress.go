package clusterview

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/workflows/api"
)

// upgradeProgress is an upgrade in the form in which runs are shown. A run of ApplyCluster may also create the cluster.
func upgradeProgress(ctx context.Context, c client.Client, name string) (api.Progress, error) {
	p, err := runs.ProgressOf(ctx, c, name, "")
	if err != nil {
		return p, err
	}
	if p.Kind != api.TypeRollingUpgrade {
		p.Nodes = displayPhases(p.Nodes)
		return p, nil
	}
	s, err := runs.UpgradeOf(ctx, c, name, "")
	if err != nil {
		return p, err
	}
	return RolloutProgress(p, s, name), nil
}

// PhaseOf converts the state of a node in a rollout to the phase of a machine.
func PhaseOf(s upgradeplan.RolloutState) api.MemberPhase { return api.MemberPhase(s) }

// PhaseBlocked is a node in progress that waits for an operator. JSON has this word, text "blocked".
const PhaseBlocked api.MemberPhase = "parked"

// RolloutProgress replaces the machines in the progress by the nodes of the rollout, and adds their
// number to the running step. Everything that waits for an operator is shown as blocked, with the
// command to type.
func RolloutProgress(p api.Progress, s api.UpgradeStatus, name string) api.Progress {
	p.Nodes = RolloutRows(s.Nodes)
	count := ""
	if s.Stage > 0 {
		count = RolloutCount(s.Nodes)
	}
	for i := range p.Steps {
		if step := &p.Steps[i]; step.State == api.StepDoing || step.State == api.StepPaused {
			step.Detail = strings.Join(append(phrase.NonEmpty(step.Detail, count), WaitReasons(s)...), "; ")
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

// awaitsOperator are the questions and the pause of an upgrade, with the command to type.
func awaitsOperator(s api.UpgradeStatus, name string) []report.Problem {
	var out []report.Problem
	if s.PendingApproval != "" {
		out = append(out, report.Problem{
			What: "waits for approval of " + s.PendingApproval, Do: "approve it with: " + remedy.Approve(name),
			Actions: []report.Action{{Kind: report.ActionApprove, Seen: report.Seen{PendingApproval: s.PendingApproval}, Effect: stageEffect(s)}},
		})
	}
	if s.Paused {
		do := "resume it with: " + remedy.EndPause(name)
		if p := s.State.Pause; p != nil {
			do = sourceview.WithHaltAdvice(p.By, do)
		}
		out = append(out, report.Problem{
			What: fmt.Sprintf("paused%s: nodes in progress are finished, no other is started", s.State.Pause), Do: do,
			Actions: report.Actions(report.ActionResume),
		})
	}
	return out
}

// stageEffect is empty for a step after the stages. Before the first change, the upgrade has no current stage yet.
func stageEffect(s api.UpgradeStatus) string {
	if max(s.Stage, 1) > len(s.Plan.Stages) || len(s.Nodes) > 0 && !slices.ContainsFunc(s.Nodes, func(n api.NodeRoll) bool {
		return n.State == upgradeplan.RolloutPending
	}) {
		return ""
	}
	stage, which := s.Plan.Stages[max(s.Stage, 1)-1], "current"
	if s.Stage == 0 {
		which = "first"
	}
	return "The " + which + " stage, " + stage.Text() + ", " + stage.Effect() + "."
}

// StagesLeft describes the stages that an upgrade has not finished, and what follows them.
func StagesLeft(u api.UpgradeStatus) (out []string) {
	for i := max(u.Stage-1, 0); i < len(u.Plan.Stages); i++ {
		stage, nodes := u.Plan.Stages[i], phrase.Count(len(u.Plan.Stages[i].Nodes), "node")
		if i == u.Stage-1 {
			nodes = cmp.Or(RolloutCount(u.Nodes), nodes)
		}
		out = append(out, stage.Text()+" ("+nodes+"): "+stage.Effect())
	}
	return append(out, "the upgrade checks the cluster, and applies settings, addons and manifests")
}

// WaitReasons are the reasons why no node is started now.
func WaitReasons(s api.UpgradeStatus) []string {
	switch {
	case s.Waits == "" && s.Until.IsZero():
		return nil
	case s.Until.IsZero():
		return []string{s.Waits}
	}
	return []string{strings.TrimSpace(s.Waits + " until " + s.Until.UTC().Format("2006-01-02 15:04 UTC"))}
}

// RolloutRows are the nodes of a rollout in the form of machines.
func RolloutRows(nodes []api.NodeRoll) []api.MemberStatus {
	var out []api.MemberStatus
	for _, n := range nodes {
		row := api.MemberStatus{ID: n.Machine, Name: n.Name, Group: n.Group, Role: n.Role, Phase: PhaseOf(n.State), Note: n.Note}
		switch {
		case n.State == upgradeplan.RolloutRunning:
			row.Since = n.Began
			if n.Blocked {
				row.Phase = PhaseBlocked
			}
		case n.State != upgradeplan.RolloutPending:
			row.Since = n.Ended
		}
		out = append(out, row)
	}
	return out
}

// RolloutCount counts the nodes of a rollout by state, without zeros.
func RolloutCount(nodes []api.NodeRoll) string {
	if len(nodes) == 0 {
		return ""
	}
	n := map[api.MemberPhase]int{}
	for _, row := range RolloutRows(nodes) {
		n[row.Phase]++
	}
	text := fmt.Sprintf("%d of %d done", n[PhaseOf(upgradeplan.RolloutDone)], len(nodes))
	for _, more := range []struct {
		phase api.MemberPhase
		what  string
	}{
		{PhaseOf(upgradeplan.RolloutRunning), "in progress"},
		{PhaseBlocked, "blocked"},
		{PhaseOf(upgradeplan.RolloutFailed), "failed"},
		{PhaseOf(upgradeplan.RolloutSkipped), "skipped"},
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
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	ids := []string{latest}
	query := fmt.Sprintf("WorkflowId = '%s' AND WorkflowType IN ('%s', '%s') AND ExecutionStatus IN ('Completed', 'Failed', 'Canceled', 'Terminated')",
		cluster.LifecycleID(name), api.TypeRollingUpgrade, api.TypeApplyCluster)
	// If runs cannot be listed, only the latest is checked.
	if r, err := c.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query, PageSize: 20}); err == nil {
		for _, e := range r.GetExecutions() {
			if l := runs.LifecycleOf(e); l.RunID != latest && l.RunsAs() == api.TypeRollingUpgrade {
				ids = append(ids, l.RunID)
			}
		}
	}
	for _, run := range ids {
		var r api.UpgradeResult
		err := report.RunFailure(c.GetWorkflow(ctx, cluster.LifecycleID(name), run).Get(ctx, &r))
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
