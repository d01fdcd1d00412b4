package show

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

func bounds(s api.GroupStatus) string {
	if s.Max == 0 {
		return "fixed"
	}
	return fmt.Sprintf("%d–%d", s.Min, s.Max)
}

func lastRequest(s api.GroupStatus, now time.Time) string {
	if len(s.Requests) == 0 {
		return ""
	}
	r := s.Requests[len(s.Requests)-1]
	verdict := ""
	if !r.Accepted {
		verdict = " refused"
	}
	return fmt.Sprintf("%s%s %s ago", r.Op, verdict, clock(now.Sub(r.At)))
}

// PrintGroups begins with the reason why groups do not answer, then lists the groups with problems
// first.
func PrintGroups(out io.Writer, views []groupview.GroupView, now time.Time) error {
	var silent []report.Problem
	var lost []string
	for _, v := range views {
		if v.Lost {
			lost = append(lost, v.Name)
		}
	}
	if len(lost) > 0 {
		silent = append(silent, clusterview.WithoutWorkflows(lost))
	}
	urgent := func(v groupview.GroupView) int { return min(len(v.Problems), 1) }
	views = slices.DeleteFunc(slices.Clone(views), func(v groupview.GroupView) bool { return v.Lost })
	slices.SortStableFunc(views, func(a, b groupview.GroupView) int { return cmp.Compare(urgent(b), urgent(a)) })
	for _, v := range views {
		if v.Stale != "" && !slices.ContainsFunc(silent, func(p report.Problem) bool { return p.What == v.Stale }) {
			silent = append(silent, report.Problem{What: v.Stale})
		}
	}
	PrintProblems(out, silent)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "GROUP\tMIN–MAX\tTARGET\tREADY\tCREATING\tFAILED\tDELETING\tLAST REQUEST\tSTATE")
	for _, name := range lost {
		fmt.Fprintf(w, "%s\t?\t?\t?\t?\t?\t?\t\tits workflow does not run\n", name)
	}
	for _, v := range views {
		state := groupview.Summary(v.GroupStatus, now)
		if v.Stale != "" {
			state = append([]string{"not current"}, state...)
		}
		if len(state) == 0 {
			state = []string{"ok"}
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%s\t%s\n", v.Name, bounds(v.GroupStatus), v.Target,
			v.Counts.Ready, v.Counts.Creating, v.Counts.Failed, v.Counts.Deleting, lastRequest(v.GroupStatus, now), phrase.Printable(strings.Join(state, "; ")))
	}
	return w.Flush()
}

// requestsShown is how many of the last requests `ichor group` prints.
const requestsShown = 10

// PrintGroup prints a node group with its machines.
func PrintGroup(out io.Writer, v groupview.GroupView, now time.Time) error {
	troubles := slices.Clone(v.Problems)
	for _, w := range v.Waits {
		troubles = append(troubles, report.Problem{What: fmt.Sprintf("waiting since %s: %s", w.Since.Local().Format(time.TimeOnly), w), Do: w.Remedy})
	}
	if v.Stale != "" {
		troubles = append([]report.Problem{{What: v.Stale}}, troubles...)
	}
	PrintProblems(out, troubles)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	row := func(key, format string, args ...any) {
		fmt.Fprintf(w, "%s\t%s\n", key, phrase.Printable(fmt.Sprintf(format, args...)))
	}
	row("Group", "%s, %s", v.Name, v.Role)
	if v.Flavor != "" {
		row("Machines", "%s in %s, %s", v.Flavor, v.Zone, v.Cloud.Provider)
	}
	row("Size", "%s%s; bounds %s", v.Counts.Describe(v.Target), clusterview.ReadAgo(v.GroupStatus, now), bounds(v.GroupStatus))
	if v.Stale != "" {
		row("Not current", "this is the last saved state of the group; later requests are not shown")
	}
	if err := w.Flush(); err != nil {
		return err
	}
	PrintNodes(out, api.Progress{Nodes: groupview.MemberRows(groupview.AsKnown(v.GroupStatus, now))}, now)
	PrintNotes(out, v.Notes)
	PrintRefused(out, "", v.Refused)
	if len(v.Requests) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	fmt.Fprintln(w, "REQUEST\tOPERATION\tAGO\tTARGET\tANSWER")
	for _, r := range v.Requests[max(0, len(v.Requests)-requestsShown):] {
		answer := r.Message
		if !r.Accepted {
			answer = fmt.Sprintf("refused (%s): %s", r.Kind, r.Message)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\n", r.RequestID, r.Op, clock(now.Sub(r.At)), r.Target, phrase.Printable(answer))
	}
	return w.Flush()
}
