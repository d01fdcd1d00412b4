//go:build systems

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/workflows/api"
)

// check returns everything that is wrong after an upgrade. It checks the events of etcd at once, and
// waits until nodes, groups and account are as they should be.
func (s *upgrading) check(ctx context.Context, st *faultSchedule) error {
	r, err := quorum.Fetch(ctx, s.CloudURL)
	if err != nil {
		return err
	}
	if err := checkQuorum(r, st.want.leaders); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	var last error
	for {
		err := errors.Join(s.checkNodes(ctx, st), s.checkGroups(ctx), s.checkSpec(ctx), s.checkNoUpgradeRuns(ctx), s.checkAccount(ctx))
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("at the end: %w", last)
		case <-time.After(300 * time.Millisecond):
		}
	}
}

// checkAccount is CheckComplete with no promise but NoDuplicate: a slow machine may need more than settleTimeout to delete
// what is too much.
func (s *upgrading) checkAccount(ctx context.Context) error {
	err := s.CheckComplete(ctx)
	if err == nil || promise.Of(err) == promise.NoDuplicate {
		return err
	}
	return errors.New(err.Error())
}

// settleTimeout limits the wait for the replacement of a deleted machine.
const settleTimeout = 100 * time.Second

// checkQuorum returns an error if an upgrade has violated a rule for etcd.
//
// A control plane is out from the call that reboots it, or from the loss of its
// power, until it is ready again. The quorum may never be lost. The upgrade may take
// one out only while it has no other one out, and, if a fault has one out, only while
// all voters are healthy.
//
// A change of the leader is forced when a fault took the old one out. The caller says how many
// the upgrade needs at most: one if it reboots all control planes, for the node that leads, and one
// for each that leaves. Each forced change may cause another one, because a node can become the
// leader before its upgrade. One further change is allowed.
func checkQuorum(r quorum.Report, needed int) error {
	var wrong []error
	say := func(p promise.Promise, format string, args ...any) { wrong = append(wrong, p.Broken(format, args...)) }
	alive := 0
	for _, c := range r.Clusters {
		if c.Now.Members > 0 {
			alive++
		}
		for _, l := range c.Losses {
			say(promise.Quorum, "the quorum was lost at %s: %s", l.Since.Format(time.StampMilli), l.Cause)
		}
		if c.LeastMargin < 0 && len(c.Losses) == 0 {
			say(promise.Quorum, "the quorum was lost by %d", -c.LeastMargin)
		}
		for i, a := range c.Absences {
			for j, b := range c.Absences {
				if i == j || !a.Sent || b.Since.After(a.Since) || b.Since.Equal(a.Since) && j > i || !b.Until.IsZero() && !b.Until.After(a.Since) {
					continue
				}
				if b.Sent {
					say(promise.Quorum, "%s was taken out while %s was out", a.Member, b.Member)
				} else if e := eventAt(c, a.Since); e.Healthy < e.Voters {
					say(promise.Quorum,
						"%s was taken out while %s was out (%s) and %d of %d voters were healthy", a.Member, b.Member, b.Cause, e.Healthy, e.Voters)
				}
			}
		}
		forced := forcedLeaders(c)
		if most := needed + 2*forced + 1; c.LeaderChanges > most {
			say(promise.None, "%d leaders followed each other, %d of them forced: at most %d were expected", c.LeaderChanges, forced, most)
		}
	}
	if alive != 1 {
		say(promise.Quorum, "there are %d etcd clusters", alive)
	}
	if len(wrong) > 0 {
		wrong = append(wrong, fmt.Errorf("events of etcd:%s", eventText(r)))
	}
	return errors.Join(wrong...)
}

// forcedLeaders counts the changes of the leader that a fault caused: the leader before was
// out without a call of the upgrade, or had left etcd.
func forcedLeaders(c quorum.Cluster) int {
	forced, leader := 0, ""
	for _, e := range c.Events {
		if e.Leader == "" {
			continue
		}
		if leader != "" && leader != e.Leader {
			removed := strings.HasPrefix(e.What, leader+" removed")
			if removed || slices.ContainsFunc(c.Absences, func(a quorum.Absence) bool {
				return a.Member == leader && !a.Sent && !a.Since.After(e.At) && (a.Until.IsZero() || a.Until.After(e.At))
			}) {
				forced++
			}
		}
		leader = e.Leader
	}
	return forced
}

func eventAt(c quorum.Cluster, at time.Time) quorum.Event {
	i := slices.IndexFunc(c.Events, func(e quorum.Event) bool { return !e.At.Before(at) })
	if i < 0 {
		return quorum.Event{}
	}
	return c.Events[i]
}

func eventText(r quorum.Report) string {
	var b strings.Builder
	for _, c := range r.Clusters {
		for _, e := range c.Events {
			b.WriteString(fmt.Sprintf("\n  %s %s: %d of %d voters healthy, led by %q, out: %v", e.At.Format(time.StampMilli), e.What, e.Healthy, e.Voters,
				e.Leader, e.Away))
		}
	}
	return b.String()
}

// present is the etcd cluster that has members.
func present(r quorum.Report) quorum.Cluster {
	for _, c := range r.Clusters {
		if c.Now.Members > 0 {
			return c
		}
	}
	return quorum.Cluster{}
}

// checkResult compares the result of a finished upgrade with the nodes.
func (s *upgrading) checkResult(ctx context.Context, st *faultSchedule, out api.UpgradeResult) error {
	if len(out.Skipped) > 0 {
		return fmt.Errorf("nodes were skipped without a request: %v", out.Skipped)
	}
	if out.To.Kubernetes != st.want.kubernetes || st.want.schematic != "" && out.To.Schematic != st.want.schematic {
		return fmt.Errorf("the result says %+v, want %s and schematic %s", out.To, st.want.kubernetes, st.want.schematic)
	}
	for _, n := range out.Nodes {
		_, there, err := s.server(ctx, n.Name)
		if err != nil {
			return err
		}
		if got, err := s.booted(ctx, n.Name); err != nil || there && n.Problem == "" && n.Schematic != "" && got != n.Schematic {
			return fmt.Errorf("the result says that %s runs schematic %s, it runs %s (%w)", n.Name, n.Schematic, got, err)
		}
	}
	return nil
}

// done checks the nodes that a blocked upgrade reports as done.
func (s *upgrading) done(ctx context.Context, st *faultSchedule, status api.UpgradeStatus) error {
	if st.want.schematic == "" {
		return nil
	}
	for _, n := range status.Nodes {
		if n.State != upgradeplan.RolloutDone {
			continue
		}
		_, there, err := s.server(ctx, n.Name)
		if err != nil {
			return err
		}
		if got, err := s.booted(ctx, n.Name); there && (err != nil || got != st.want.schematic) {
			return fmt.Errorf("%s is reported as done, and runs schematic %s instead of %s (%w)", n.Name, got, st.want.schematic, err)
		}
	}
	return nil
}

// booted is the schematic that a machine has booted last, by its console.
func (s *upgrading) booted(ctx context.Context, node string) (string, error) {
	lines, err := s.console(ctx, node)
	for _, line := range slices.Backward(lines) {
		if _, after, ok := strings.Cut(line, "booting Talos "); ok {
			_, after, _ = strings.Cut(after, "(schematic ")
			id, _, _ := strings.Cut(after, ")")
			return id, err
		}
	}
	return "", err
}

// checkNodes returns an error unless every node runs the wanted versions and is in service.
func (s *upgrading) checkNodes(ctx context.Context, st *faultSchedule) error {
	list, err := s.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	var wrong []error
	for _, n := range list.Items {
		if st.want.schematic != "" {
			if got, err := s.booted(ctx, n.Name); err != nil || got != st.want.schematic {
				wrong = append(wrong, fmt.Errorf("%s runs schematic %s, want %s (%w)", n.Name, got, st.want.schematic, err))
			}
		}
		if got := n.Status.NodeInfo.KubeletVersion; got != st.want.kubernetes {
			wrong = append(wrong, fmt.Errorf("%s runs kubelet %s, want %s", n.Name, got, st.want.kubernetes))
		}
		if n.Spec.Unschedulable {
			wrong = append(wrong, fmt.Errorf("%s is cordoned", n.Name))
		}
		for key := range n.Annotations {
			if strings.Contains(key, "scale-down-disabled") || strings.Contains(key, "ichor.dev/held") {
				wrong = append(wrong, fmt.Errorf("%s still has %s", n.Name, key))
			}
		}
	}
	return errors.Join(wrong...)
}

// checkGroups returns an error unless every group has its target of ready members, without
// leases.
func (s *upgrading) checkGroups(ctx context.Context) error {
	var wrong []error
	names := []string{cluster.ControlPlaneGroup}
	for _, g := range s.Spec.Spec.NodeGroups {
		names = append(names, g.Name)
	}
	for _, name := range names {
		g, err := s.GroupStatus(ctx, name)
		if err != nil {
			wrong = append(wrong, err)
			continue
		}
		if len(g.Members) != g.Target {
			wrong = append(wrong, fmt.Errorf("group %s has %d members, target %d", name, len(g.Members), g.Target))
		}
		for _, m := range g.Members {
			if m.Phase != api.MemberReady {
				wrong = append(wrong, fmt.Errorf("%s is %s: %s", m.Name, m.Phase, m.Note))
			}
			if m.Lease != nil {
				wrong = append(wrong, fmt.Errorf("%s is still leased to %s (%s)", m.Name, m.Lease.Holder, m.Lease.Reason))
			}
		}
	}
	return errors.Join(wrong...)
}

// checkNoUpgradeRuns returns an error if a workflow still upgrades nodes.
func (s *upgrading) checkNoUpgradeRuns(ctx context.Context) error {
	open, err := s.Temporal.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{
		Namespace: "default",
		Query: fmt.Sprintf("ExecutionStatus = 'Running' AND WorkflowType IN ('%s', '%s', '%s')", api.TypeApplyCluster, api.TypeRollingUpgrade,
			api.TypeUpgradeNode),
	})
	if err != nil {
		return err
	}
	for _, e := range open.GetExecutions() {
		return fmt.Errorf("%s still runs", e.GetExecution().GetWorkflowId())
	}
	return nil
}

// schematic asks the Image Factory itself for the id of a list of extensions.
func (s *upgrading) schematic(ctx context.Context, names []string) (string, error) {
	body := "customization:\n    systemExtensions:\n        officialExtensions:\n"
	for _, n := range names {
		body += "            - " + n + "\n"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.FactoryURL+"/schematics", strings.NewReader(body))
	if err != nil {
		return "", err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	var out struct{ ID string }
	err = errors.Join(json.NewDecoder(res.Body).Decode(&out), res.Body.Close())
	if err == nil && out.ID == "" {
		err = fmt.Errorf("the factory answered %s", res.Status)
	}
	return out.ID, err
}
