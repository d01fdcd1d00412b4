package starter

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// groupCommands are the commands for node groups.
type groupCommands struct{ *app }

// groupView is the answer of a group or, while no worker runs, the content of its memo.
type groupView struct {
	Name string `json:"name"` // CLUSTER/GROUP
	api.GroupStatus
	Counts counts `json:"counts"`
	// Stale is why the group did not answer. Its latest requests are missing then.
	Stale string `json:"stale,omitempty"`
	// Lost says that the cluster has this group, but its workflow does not run. Only the name is known then.
	Lost bool `json:"lost,omitempty"`
}

func newGroups(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "groups [CLUSTER]",
		Short: "List node groups with their sizes and problems",
		Long: `groups lists the node groups of one or all clusters. If no Ichor worker is running, it shows
their last saved state, marked "not current". A group whose workflow has ended is listed first.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, only := cmd.Context(), ""
			if len(args) == 1 {
				if only = args[0]; !dnsLabel.MatchString(only) {
					return usageError{fmt.Errorf("%q is not the name of a cluster", only)}
				}
			}
			t, err := a.temporal.dial(ctx)
			if err != nil {
				return err
			}
			defer t.Close()
			names, err := runningGroups(ctx, t, only)
			if err != nil {
				return err
			}
			names = groupCommands{a}.withMisplaced(ctx, t, only, names)
			views := groupCommands{a}.queryGroups(ctx, t, names)
			views = append(groupCommands{a}.unlisted(ctx, t, only, views), views...)
			if a.isJSON() {
				return a.printJSON(views)
			}
			if len(views) == 0 {
				fmt.Fprintln(a.out, "No node groups.")
				return nil
			}
			return printGroups(a.out, views, time.Now())
		},
	}
}

func newGroup(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "group CLUSTER/GROUP",
		Short: "Show a node group with its machines and recent requests",
		Long: `group shows a node group with its problems, its machines and its last ten requests.

JSON: the result of the query "group", plus name, counts, and stale if no worker is running.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			g, err := parseGroup(args[0])
			if err != nil {
				return err
			}
			t, err := a.temporal.dial(cmd.Context())
			if err != nil {
				return err
			}
			defer t.Close()
			v, err := groupCommands{a}.queryGroup(cmd.Context(), t, g)
			if err != nil {
				return err
			}
			if a.isJSON() {
				return a.printJSON(v)
			}
			return v.print(a.out, time.Now())
		},
	}
}

// runningGroups lists the groups that run or have just ended, of one cluster or of all, by name.
func runningGroups(ctx context.Context, t client.Client, only string) ([]groupName, error) {
	query := "IchorKind = 'group' AND " + api.ListedGroups(time.Now())
	if only != "" {
		query += " AND IchorCluster = '" + only + "'"
	}
	out := []groupName{}
	for page := []byte(nil); ; {
		r, err := t.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: query, NextPageToken: page})
		if err != nil {
			return nil, connect.CLI.Fault("list node groups", err)
		}
		for _, e := range r.GetExecutions() {
			parts := strings.Split(e.GetExecution().GetWorkflowId(), "/")
			if len(parts) == 4 && !slices.Contains(out, groupName{parts[1], parts[3]}) {
				out = append(out, groupName{parts[1], parts[3]})
			}
		}
		if page = r.GetNextPageToken(); len(page) == 0 {
			break
		}
	}
	slices.SortFunc(out, func(a, b groupName) int { return strings.Compare(a.String(), b.String()) })
	return out, nil
}

// withMisplaced adds the groups that wait on another task queue. One that has not begun lacks the attributes by which groups are listed.
func (a groupCommands) withMisplaced(ctx context.Context, t client.Client, only string, names []groupName) []groupName {
	prefix := "cluster/"
	if only != "" {
		prefix = cluster.GroupID(only, "")
	}
	for _, s := range a.queue.misplacedRuns(ctx, t, []string{prefix}) {
		if g := (groupName{clusterOfID(s.id), path.Base(s.id)}); g.workflowID() == s.id && !slices.Contains(names, g) {
			names = append(names, g)
		}
	}
	return names
}

// unlisted returns the groups that the records of ready clusters have and views lack. While an operation runs, it may be starting or
// removing them. If the store cannot be read there are none, since this command also serves installations without one.
func (a groupCommands) unlisted(ctx context.Context, t client.Client, only string, views []groupView) []groupView {
	var out []groupView
	for _, rec := range a.store.readyRecords(ctx, only) {
		for _, g := range groupsOf(rec.Ref.Name, rec) {
			if slices.ContainsFunc(views, func(v groupView) bool { return v.Name == g.String() }) {
				continue
			}
			v, err := a.queryGroup(ctx, t, g)
			if err == nil { // Temporal has not indexed it yet
				out = append(out, v)
			} else if l, lerr := describe(ctx, t, g.cluster); fault.Is(err, fault.NotFound) && lerr == nil && (l == nil || !l.Running) {
				out = append(out, groupView{Name: g.String(), Lost: true})
			}
		}
	}
	return out
}

// queriesAtOnce limits concurrent queries. Each takes about 2 ms of a worker.
const queriesAtOnce = 16

// queryGroups queries groups concurrently. Those that have ended since they were listed are left out.
func (a groupCommands) queryGroups(ctx context.Context, t client.Client, names []groupName) []groupView {
	answers := make([]*groupView, len(names))
	free := make(chan struct{}, queriesAtOnce)
	var wg sync.WaitGroup
	for i, g := range names {
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			v, err := a.queryGroup(ctx, t, g)
			switch {
			case err == nil:
				answers[i] = &v
			case !fault.Is(err, fault.NotFound):
				answers[i] = &groupView{Name: g.String(), Stale: err.Error()}
			}
		})
	}
	wg.Wait()
	out := []groupView{}
	for _, v := range answers {
		if v != nil {
			out = append(out, *v)
		}
	}
	return out
}

// queryGroup queries a group, and reads its memo if it does not answer.
func (a groupCommands) queryGroup(ctx context.Context, t client.Client, g groupName) (groupView, error) {
	v := groupView{Name: g.String()}
	if s := a.queue.strandedRun(ctx, t, g.workflowID()); s.misplaced() {
		saved, err := a.groupFromMemo(ctx, t, g)
		if err != nil {
			return v, s.err(fault.Unavailable, "ask group "+g.String())
		}
		saved.Stale = s.problem().String()
		return saved, nil
	}
	s, err := groupOf(ctx, t, g.workflowID())
	if err == nil {
		a.temporal.monitors.addLastRead(ctx, t, a.temporal.payloads, a.cfg.temporalCLI(), g.workflowID(), &s)
		v.GroupStatus, v.Counts = s, countMembers(asKnown(s, time.Now()))
		return v, nil
	}
	if ended(err) {
		return v, g.notRunning()
	}
	if errors.Is(err, context.Canceled) {
		return v, err
	}
	v, merr := a.groupFromMemo(ctx, t, g)
	if merr != nil {
		return v, connect.CLI.Fault("ask group "+g.String(), err)
	}
	v.Stale = "the group does not answer: " + a.queue.noAnswerReason(ctx, t, g.workflowID(), err)
	return v, nil
}

// groupFromMemo returns a group according to its memo.
func (a groupCommands) groupFromMemo(ctx context.Context, t client.Client, g groupName) (groupView, error) {
	v := groupView{Name: g.String()}
	facts, memo, err := a.memo(ctx, t, g)
	if err != nil {
		return v, err
	}
	v.GroupFacts, v.Target, v.Generation, v.Ending, v.Counts = facts, memo.Target, memo.Generation, memo.Ending, countMemo(memo)
	if memo.Paused {
		v.Paused = &api.PauseStatus{}
	}
	for _, o := range memo.Others {
		m := api.GroupMember{MemberStatus: api.MemberStatus{ID: o.ID, Name: o.ID, Phase: o.Phase, ProviderID: o.ProviderID}, Instance: o.Instance}
		if o.Kind != "" {
			m.Failure = &api.Failure{Kind: o.Kind, Message: o.Message}
		}
		v.Members = append(v.Members, m)
	}
	return v, nil
}

// memo reads the state that a group saves for readers without a worker.
func (a groupCommands) memo(ctx context.Context, t client.Client, g groupName) (api.GroupFacts, api.GroupMemo, error) {
	var facts api.GroupFacts
	var state api.GroupMemo
	d, err := t.DescribeWorkflow(ctx, g.workflowID(), "")
	if err != nil {
		return facts, state, err
	}
	for name, to := range map[string]any{api.MemoFacts: &facts, api.MemoState: &state} {
		p := d.Memo.GetFields()[name]
		if p == nil {
			return facts, state, fault.New(fault.NotFound, "read the memo of group "+g.String(), "it has no field %s", name)
		}
		if err := a.temporal.payloads.FromPayload(p, to); err != nil {
			return facts, state, err
		}
	}
	return facts, state, nil
}

// countMemo counts the members in a memo.
func countMemo(m api.GroupMemo) counts {
	c := counts{Ready: m.Ready}
	for _, r := range m.Wanted {
		c.Creating += r.To - r.From + 1
	}
	for _, o := range m.Others {
		c.add(o.Phase)
	}
	return c
}

// groupsOf are the names of a cluster's groups, from the ids of their workflows.
func groupsOf(name string, rec cluster.Record) []groupName {
	var out []groupName
	for _, id := range rec.GroupWorkflows {
		if _, g, ok := strings.Cut(id, "/group/"); ok {
			out = append(out, groupName{name, g})
		}
	}
	return out
}
