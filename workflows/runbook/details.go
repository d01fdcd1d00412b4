package runbook

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/workflows/api"
)

// ProgressPage is the page of a lifecycle workflow in the Temporal UI. groups are the causes that its node groups have reported.
func ProgressPage(p api.Progress, groups []api.Wait) Page {
	var b strings.Builder
	b.WriteString(fmt.Sprintf("## %s `%s`", p.Kind, p.Cluster.Name))
	if p.Phase != "" {
		b.WriteString(" — " + string(p.Phase))
	}
	b.WriteString("\n\n")
	if p.Failure != nil {
		b.WriteString(fmt.Sprintf("**Failed (%s):** %s\n\n", p.Failure.Kind, Cell(p.Failure.Message)))
	}
	if p.Endpoint != "" {
		b.WriteString(fmt.Sprintf("Endpoint: `%s`\n\n", p.Endpoint))
	}
	b.WriteString(StepsTable(p.Steps))
	if len(p.Nodes) > 0 {
		b.WriteString("\n" + membersTable(p.Nodes))
	}
	for _, r := range p.Remaining {
		b.WriteString(fmt.Sprintf("\n- remains: %s", Cell(r)))
	}
	for _, n := range p.Notes {
		b.WriteString(fmt.Sprintf("\n- %s", Cell(n)))
	}
	return Page{Holds: BlockedLines(p.Blocked), Causes: groups, Otherwise: stepLine(p), Body: b.String()}
}

// stepLine names the step that runs, and the machine that has waited longest.
func stepLine(p api.Progress) Line {
	i := slices.IndexFunc(p.Steps, func(s api.StepStatus) bool { return s.State == api.StepDoing })
	if i < 0 {
		return Line{}
	}
	l := Line{Text: p.Steps[i].Name, Since: p.Steps[i].Started}
	for _, more := range []string{p.Steps[i].Detail, machinesLine(p.Nodes).Text} {
		if more != "" {
			l.Text += "; " + more
		}
	}
	return l
}

// machinesLine names the machine that has been coming or going for the longest time; it is empty if none is.
func machinesLine(nodes []api.MemberStatus) (l Line) {
	others := -1
	for _, n := range nodes {
		if n.Phase == api.MemberReady || n.Phase == api.MemberFailed || n.Phase == api.MemberGone {
			continue
		}
		if others++; others == 0 || n.Since.Before(l.Since) {
			l = Line{Text: strings.TrimSuffix(fmt.Sprintf("%s is %s: %s", n.Name, n.Phase, n.Note), ": "), Since: n.Since}
		}
	}
	if others > 0 {
		l.Text += fmt.Sprintf(" (and %d more)", others)
	}
	return l
}

// StepsTable is a Markdown table of steps.
func StepsTable(steps []api.StepStatus) string {
	done := func(s api.StepStatus) bool { return s.State == api.StepDone }
	return Table([]string{"Step", "State", "Took", "Detail"}, steps, done, func(s api.StepStatus) []string {
		return []string{s.Name, cmp.Or(stepMarks[s.State], string(s.State)), took(s.Started, s.Ended), s.Detail}
	})
}

// groupHolds are the reasons why a group does not change its machines, or cannot know their state.
func groupHolds(s api.GroupState, blocked string) []Line {
	out := BlockedLines(blocked)
	if s.Paused != nil {
		out = append(out, PausedLine(s.Paused, "no machine is created or deleted"))
	}
	if s.Backoff != nil {
		l := Line{Text: "for the next try at " + s.Backoff.Until.UTC().Format(api.Minutes)}
		if s.Failure != nil {
			l.Text += ", after: " + s.Failure.Message
		}
		out = append(out, l)
	}
	switch db := s.Database; {
	case s.Store != "":
		out = append(out, Line{Text: "for the store, without which the state of the nodes is unknown: " + s.Store, Since: s.Silent})
	case db.StopsAPI(!s.Silent.IsZero()):
		out = append(out, Line{Text: "for the database, without which the Kubernetes API is down: " + db.Error, Since: s.Silent})
	case len(db.NotServing) > 0:
		out = append(out, Line{Text: "for the API server of " + strings.Join(db.NotServing, ", ") + ", which may not reach the database", Since: s.Silent})
	case !s.Silent.IsZero():
		out = append(out, Line{Text: "for the Kubernetes API, without which the state of the nodes is unknown", Since: s.Silent})
	case db.Replica.Error != "":
		out = append(out, Line{Text: "for the replica, without which backups fail: " + db.Replica.Error, Since: db.Replica.Since})
	case db.Fault != "":
		out = append(out, Line{Text: "for the database, without which backups fail: " + db.Error})
	}
	return out
}

// GroupPage is the page of a group in the Temporal UI. It begins with the problems of the group.
func GroupPage(ref cluster.Ref, title string, s api.GroupState, blocked string, nodes []api.MemberStatus) Page {
	var b strings.Builder
	ready := 0
	var failed, degraded []api.MemberStatus
	for _, n := range nodes {
		switch {
		case n.Degraded():
			degraded = append(degraded, n)
		case n.Phase == api.MemberReady && !n.Kept:
			ready++
		case n.Phase == api.MemberFailed:
			failed = append(failed, n)
		}
	}
	b.WriteString(fmt.Sprintf("## %s — %d of %d ready\n\n", title, ready, s.Target))
	if s.Ending {
		b.WriteString("**Being deleted:** all machines are deleted\n\n")
	}
	if len(failed) > 0 {
		b.WriteString(fmt.Sprintf("**%d failed:** %s\n\n", len(failed), Cell(failed[0].Name+": "+failed[0].Note)))
	} else if s.Failure != nil {
		b.WriteString(fmt.Sprintf("**Failed (%s):** %s\n\n", s.Failure.Kind, Cell(s.Failure.Message)))
	}
	if len(degraded) > 0 && !s.Database.Outage(!s.Silent.IsZero()) {
		first := degraded[0]
		b.WriteString(fmt.Sprintf("**%d not ready:** %s — if it does not come back: `%s`\n\n", len(degraded), Cell(first.Name+": "+first.Note),
			remedy.Replace(ref.Name, first.Name)))
	}
	for _, c := range s.Conditions {
		if c.Status == health.False && c.Type != health.NodeReady && c.Type != health.MachinesAvailable { // the lines above have those
			b.WriteString(fmt.Sprintf("**%s:** %s\n\n", c.Reason, Cell(c.Message)))
		}
	}
	b.WriteString(membersTable(nodes))
	otherwise := machinesLine(nodes)
	switch {
	case otherwise.Text != "":
	case len(degraded) > 0:
		otherwise = Line{Text: "for " + degraded[0].Name + " to be ready again", Since: degraded[0].NotReady}
	default:
		otherwise = Line{Label: "Idle", Text: "waiting for a request to scale or change the group"}
	}
	return Page{Holds: groupHolds(s, blocked), Otherwise: otherwise, Body: b.String()}
}

// membersTable is a Markdown table of machines. The Temporal UI has room for four columns.
func membersTable(nodes []api.MemberStatus) string {
	return Table([]string{"Node", "Phase", "Since", "Note"}, nodes, api.MemberStatus.Ready, func(n api.MemberStatus) []string {
		return []string{n.Name, string(n.Phase), n.Since.UTC().Format(time.TimeOnly), cmp.Or(n.Note, n.Address)}
	})
}

// stepMarks have spaces at which no line breaks.
var stepMarks = map[api.StepState]string{
	api.StepDone:    "✔\u00a0done",
	api.StepDoing:   "▶\u00a0doing",
	api.StepFailed:  "✘\u00a0failed",
	api.StepSkipped: "–\u00a0skipped",
	api.StepPaused:  "⏸\u00a0paused",
	api.StepPending: "next",
}

// took is the duration of a step as text, empty until the step has ended.
func took(from, to time.Time) string {
	if from.IsZero() || to.IsZero() {
		return ""
	}
	return to.Sub(from).Round(100 * time.Millisecond).String()
}

// cells escapes characters that end a cell or begin a link, an image, code or HTML. It is a variable
// because the page of a large group has thousands of cells.
var cells = strings.NewReplacer(`\`, `\\`, "|", `\|`, "[", `\[`, "]", `\]`, "<", `\<`, "`", "\\`")

// address finds text that Markdown turns into a link by itself.
var address = regexp.MustCompile("(?i)(https?://|www\\.)[^\\s|`<>\\\\\\[\\]]+")

// Cell escapes text of clouds, nodes and operators for Markdown: the text cannot add a link or a table
// cell, or change the direction of text. Addresses are shown as code, which is not a link.
func Cell(s string) string {
	s = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, s)
	if !strings.Contains(s, "://") && !strings.Contains(strings.ToLower(s), "www.") {
		return cells.Replace(s)
	}
	var b strings.Builder
	from := 0
	for _, at := range address.FindAllStringIndex(s, -1) {
		b.WriteString(cells.Replace(s[from:at[0]]) + "`" + s[at[0]:at[1]] + "`")
		from = at[1]
	}
	return b.String() + cells.Replace(s[from:])
}
