package starter

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ichor-project/ichor/workflows/api"
)

// counts has the number of members of a group by state.
type counts struct {
	Ready int `json:"ready"`
	// Creating are all that are not ready yet.
	Creating int `json:"creating"`
	Failed   int `json:"failed"`
	// NotReady were ready; their machine was stopped, or their node is not Ready.
	NotReady int `json:"unwell,omitempty"`
	// Deleting are being drained or deleted.
	Deleting int `json:"deleting"`
	// Unknown were ready when they were last read.
	Unknown int `json:"unknown,omitempty"`
}

func countMembers(s api.GroupStatus) counts {
	var c counts
	for _, m := range s.Members {
		if m.Kept {
			continue // turned off and replaced
		}
		if m.Degraded() {
			c.NotReady++
			continue
		}
		c.add(m.Phase)
	}
	return c
}

func (c *counts) add(p api.MemberPhase) {
	switch p {
	case api.MemberReady:
		c.Ready++
	case api.MemberWanted, api.MemberCreating, api.MemberBooting, api.MemberJoined:
		c.Creating++
	case api.MemberFailed:
		c.Failed++
	case api.MemberDraining, api.MemberDeleting:
		c.Deleting++
	case phaseUnknown:
		c.Unknown++
	case api.MemberGone:
	}
}

// describe is the counts in words, zeros left out.
func (c counts) describe(target int) string {
	text := fmt.Sprintf("%d of %d ready", c.Ready, target)
	for _, more := range []struct {
		n    int
		what string
	}{{c.Unknown, "unknown"}, {c.NotReady, "not ready"}, {c.Creating, "creating"}, {c.Failed, "failed"}, {c.Deleting, "deleting"}} {
		if more.n > 0 {
			text += fmt.Sprintf(", %d %s", more.n, more.what)
		}
	}
	return text
}

// groupConditions describe the problems of a group.
func groupConditions(s api.GroupStatus, now time.Time) []string {
	var out []string
	if s.Ending {
		out = append(out, "being deleted")
	}
	if s.Adopting {
		out = append(out, "restarted, rediscovering its machines")
	}
	if p := s.Paused; p != nil {
		out = append(out, "paused"+p.String())
	}
	if s.Blocked != "" {
		out = append(out, "blocked: "+s.Blocked)
	}
	switch {
	case s.PausedWatch != "":
		out = append(out, "the activity that watches its nodes is paused in Temporal, so their state is unknown and none is repaired")
	case !s.Silent.IsZero():
		out = append(out, nodesUnreadable(s).What)
	case readTooOld(s, now):
		out = append(out, "its nodes have not been read since "+s.Read.Local().Format(time.DateTime)+", so their state is unknown")
	}
	for _, n := range api.DatabaseNotices(s, nil) {
		out = append(out, n.What)
	}
	var failed, sick []string
	for _, m := range s.Members {
		switch {
		case m.Phase == api.MemberFailed:
			failed = append(failed, failureText(m))
		case m.Degraded():
			sick = append(sick, m.Name+": "+m.Note)
		}
	}
	if f := s.Failure; f != nil && len(failed) == 0 { // otherwise it is that of one of them
		out = append(out, fmt.Sprintf("last failure (%s): %s", f.Kind, f.Message))
	}
	out = append(append(out, firstOf(failed)...), firstOf(sick)...)
	if b := s.Backoff; b != nil && b.Until.After(now) {
		out = append(out, fmt.Sprintf("backs off until %s after failing %s", b.Until.Local().Format(time.TimeOnly), times(b.Failures)))
	}
	if n := len(s.Unknown); n > 0 {
		out = append(out, fmt.Sprintf("%s with the group's tags that it did not create", count(n, "machine")))
	}
	return out
}

// firstOf is the first of some texts and the number of the others.
func firstOf(texts []string) []string {
	if len(texts) > 1 {
		return []string{fmt.Sprintf("%s, and %d more", texts[0], len(texts)-1)}
	}
	return texts
}

// times is how often something happened in a row.
func times(n int) string {
	switch n {
	case 1:
		return "once"
	case 2:
		return "twice"
	}
	return fmt.Sprintf("%d times", n)
}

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

// printGroups begins with the reason why groups do not answer, then lists the groups with problems
// first.
func printGroups(out io.Writer, views []groupView, now time.Time) error {
	var silent []problem
	var lost []string
	for _, v := range views {
		if v.Lost {
			lost = append(lost, v.Name)
		}
	}
	if len(lost) > 0 {
		silent = append(silent, withoutWorkflows(lost))
	}
	urgent := func(v groupView) int { return min(len(groupProblems(v.GroupStatus, now)), 1) }
	views = slices.DeleteFunc(slices.Clone(views), func(v groupView) bool { return v.Lost })
	slices.SortStableFunc(views, func(a, b groupView) int { return cmp.Compare(urgent(b), urgent(a)) })
	for _, v := range views {
		if t := (problem{What: v.Stale}); v.Stale != "" && !slices.Contains(silent, t) {
			silent = append(silent, t)
		}
	}
	printProblems(out, silent)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "GROUP\tMIN–MAX\tTARGET\tREADY\tCREATING\tFAILED\tDELETING\tLAST REQUEST\tSTATE")
	for _, name := range lost {
		fmt.Fprintf(w, "%s\t?\t?\t?\t?\t?\t?\t\tits workflow does not run\n", name)
	}
	for _, v := range views {
		state := groupConditions(v.GroupStatus, now)
		if v.Stale != "" {
			state = append([]string{"not current"}, state...)
		}
		if len(state) == 0 {
			state = []string{"ok"}
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%s\t%s\n", v.Name, bounds(v.GroupStatus), v.Target,
			v.Counts.Ready, v.Counts.Creating, v.Counts.Failed, v.Counts.Deleting, lastRequest(v.GroupStatus, now), printable(strings.Join(state, "; ")))
	}
	return w.Flush()
}

// requestsShown is how many of the last requests `ichor group` prints.
const requestsShown = 10

func (v groupView) print(out io.Writer, now time.Time) error {
	troubles := groupProblems(v.GroupStatus, now)
	for _, w := range v.Waits {
		troubles = append(troubles, problem{What: fmt.Sprintf("waiting since %s: %s", w.Since.Local().Format(time.TimeOnly), w), Do: w.Remedy})
	}
	if v.Stale != "" {
		troubles = append([]problem{{What: v.Stale}}, troubles...)
	}
	printProblems(out, troubles)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	row := func(key, format string, args ...any) {
		fmt.Fprintf(w, "%s\t%s\n", key, printable(fmt.Sprintf(format, args...)))
	}
	row("Group", "%s, %s", v.Name, v.Role)
	if v.Flavor != "" {
		row("Machines", "%s in %s, %s", v.Flavor, v.Zone, v.Cloud.Provider)
	}
	row("Size", "%s%s; bounds %s", v.Counts.describe(v.Target), readAgo(v.GroupStatus, now), bounds(v.GroupStatus))
	if v.Stale != "" {
		row("Not current", "this is the last saved state of the group; later requests are not shown")
	}
	for _, u := range v.Unknown {
		row("Unknown machine", "%s has the group's tags, but the group did not create it; Ichor does not change it", u)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	printNodes(out, api.Progress{Nodes: memberRows(asKnown(v.GroupStatus, now))}, now)
	printRefused(out, "", v.Refused)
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
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\n", r.RequestID, r.Op, clock(now.Sub(r.At)), r.Target, printable(answer))
	}
	return w.Flush()
}

// Phases of machines that have been ready, for display: not ready any more, turned off until a restored
// cluster is ready, or not read.
const (
	phaseNotReady api.MemberPhase = "not ready"
	phaseKept     api.MemberPhase = "kept"
	phaseUnknown  api.MemberPhase = "unknown"
)

// displayPhase is the phase of a machine for display: "ready" is only a machine whose node is ready.
func displayPhase(m api.MemberStatus) api.MemberPhase {
	switch {
	case m.Kept:
		return phaseKept
	case m.Degraded():
		return phaseNotReady
	}
	return m.Phase
}

func displayPhases(nodes []api.MemberStatus) []api.MemberStatus {
	out := slices.Clone(nodes)
	for i := range out {
		out[i].Phase = displayPhase(out[i])
	}
	return out
}

// memberRows are the members of a group with their failures as notes.
func memberRows(s api.GroupStatus) []api.MemberStatus {
	var out []api.MemberStatus
	for _, m := range s.Members {
		row := m.MemberStatus
		if row.Group == "" {
			row.Group = s.Group
		}
		if row.Role == "" {
			row.Role = s.Role
		}
		row.Phase = displayPhase(row)
		if m.MadeOf != "" {
			row.Note = strings.TrimSpace(fmt.Sprintf("%s [created with previous settings: %s]", row.Note, m.MadeOf))
		}
		if m.Failure != nil {
			row.Note = fmt.Sprintf("%s (%s)", m.Failure.Message, m.Failure.Kind)
		}
		if m.Replaces > 0 {
			row.Note = strings.TrimSpace(fmt.Sprintf("%s [replaces %s]", row.Note, count(m.Replaces, "failed machine")))
		}
		out = append(out, row)
	}
	return out
}
