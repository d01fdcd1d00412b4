package groupview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// GroupDone reports whether a group has no operation in progress, with an error unless it has its
// size.
func GroupDone(g runs.GroupName, s api.GroupStatus, now time.Time) (bool, error) {
	c := CountMembers(s)
	stop := func(kind fault.Kind, format string, args ...any) (bool, error) {
		return true, report.FailRun(kind, "%s: %s: "+format, append([]any{g, c.Describe(s.Target)}, args...)...)
	}
	var doing, waiting int
	var failed, sick []string
	for _, m := range s.Members {
		switch m.Phase {
		case api.MemberWanted:
			waiting++
		case api.MemberCreating, api.MemberBooting, api.MemberJoined, api.MemberDraining, api.MemberDeleting:
			doing++
		case api.MemberFailed:
			failed = append(failed, failureText(m))
		case api.MemberReady:
			if m.Degraded() {
				sick = append(sick, m.Name+": "+m.Note)
			}
		case api.MemberGone:
		}
	}
	waiting += max(0, s.Target-c.Ready-c.NotReady-c.Creating-c.Failed) // not listed yet
	switch {
	case s.Ending:
		return stop("", "the group is being deleted")
	case doing > 0:
		return false, nil
	case s.Paused != nil && waiting > 0:
		return stop(fault.Conflict, "%s; resume it with: %s", strings.Join(Obstacles(api.GroupStatus{Paused: s.Paused}, now), ""),
			remedy.ResumeGroup(g.Cluster, g.Group))
	case s.Blocked != "":
		return false, nil // it continues after ichor resume
	case waiting > 0 && (s.Backoff == nil || !s.Backoff.Until.After(now)):
		return false, nil
	case len(failed) > 0 || len(sick) > 0 || waiting > 0:
		return stop("", "%s", strings.Join(append(append(failed, sick...), Obstacles(api.GroupStatus{Backoff: s.Backoff, Failure: s.Failure}, now)...),
			"; "))
	}
	return true, nil
}

func failureText(m api.GroupMember) string {
	name := m.Name
	if name == "" {
		name = m.ID
	}
	if m.Failure == nil {
		return name + ": " + m.Note
	}
	return name + ": " + m.Failure.Kind.After(m.Failure.Message)
}

// Counts has the number of members of a group by state.
type Counts struct {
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

// CountMembers counts the members of a group by state.
func CountMembers(s api.GroupStatus) Counts {
	var c Counts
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

func (c *Counts) add(p api.MemberPhase) {
	switch p {
	case api.MemberReady:
		c.Ready++
	case api.MemberWanted, api.MemberCreating, api.MemberBooting, api.MemberJoined:
		c.Creating++
	case api.MemberFailed:
		c.Failed++
	case api.MemberDraining, api.MemberDeleting:
		c.Deleting++
	case PhaseUnknown:
		c.Unknown++
	case api.MemberGone:
	}
}

// Describe is the counts in words, zeros left out.
func (c Counts) Describe(target int) string {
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

// Summary has all that is wrong with a concluded group, in a few words each.
func Summary(s api.GroupStatus, now time.Time) []string {
	out := Obstacles(s, now)
	if !s.Silent.IsZero() {
		out = append(out, NodesUnreadable(s).What)
	}
	for _, c := range s.Conditions {
		told := slices.ContainsFunc(s.Members, func(m api.GroupMember) bool {
			return c.Node != "" && m.Name == c.Node && (m.Phase == api.MemberFailed || m.Degraded() && c.Type == health.MachineRunning)
		})
		if c.Status == health.False && !hasOwnProblem(c) && !told {
			out = append(out, c.Message)
		}
	}
	return out
}

// Obstacles say what keeps a group from creating and deleting machines.
func Obstacles(s api.GroupStatus, now time.Time) []string {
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
	if why := staleReads(s, now); why != "" {
		out = append(out, why)
	}
	var failed []string
	for _, m := range s.Members {
		if m.Phase == api.MemberFailed {
			failed = append(failed, failureText(m))
		}
	}
	if f := s.Failure; f != nil && len(failed) == 0 { // otherwise it is that of one of them
		out = append(out, fmt.Sprintf("last failure (%s): %s", f.Kind, f.Message))
	}
	out = append(out, firstOf(failed)...)
	if b := s.Backoff; b != nil && b.Until.After(now) {
		out = append(out, fmt.Sprintf("backs off until %s after failing %s", b.Until.Local().Format(time.DateTime), times(b.Failures)))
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

// Phases of machines that have been ready, for display: not ready any more, turned off until a restored
// cluster is ready, or not read.
const (
	PhaseNotReady api.MemberPhase = "not ready"
	PhaseKept     api.MemberPhase = "kept"
	PhaseUnknown  api.MemberPhase = "unknown"
)

// DisplayPhase is the phase of a machine for display: "ready" is only a machine whose node is ready.
func DisplayPhase(m api.MemberStatus) api.MemberPhase {
	switch {
	case m.Kept:
		return PhaseKept
	case m.Degraded():
		return PhaseNotReady
	}
	return m.Phase
}

// MemberRows are the members of a group with their failures as notes.
func MemberRows(s api.GroupStatus) []api.MemberStatus {
	var out []api.MemberStatus
	for _, m := range s.Members {
		row := m.MemberStatus
		if row.Group == "" {
			row.Group = s.Group
		}
		if row.Role == "" {
			row.Role = s.Role
		}
		row.Phase = DisplayPhase(row)
		if m.CreatedWith != "" {
			row.Note = strings.TrimSpace(fmt.Sprintf("%s [created with previous settings: %s]", row.Note, m.CreatedWith))
		}
		if m.Failure != nil {
			row.Note = m.Failure.Kind.After(m.Failure.Message)
		}
		if m.Replaces > 0 {
			row.Note = strings.TrimSpace(fmt.Sprintf("%s [replaces %s]", row.Note, phrase.Count(m.Replaces, "failed machine")))
		}
		out = append(out, row)
	}
	return out
}
