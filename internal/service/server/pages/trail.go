package pages

import (
	"github.com/ichor-project/ichor/internal/people/audit"
)

// Trail is a page of the audit trail.
type Trail struct {
	Frame
	Page audit.Page
	// Cluster, Person, Since and Until are the filters as they were typed. After is the position of this page.
	Cluster, Person, Since, Until, After string
	// Wrong is why the filters cannot be used.
	Wrong string
}

type trailView struct {
	Trail
	Rows         []entryRow
	Newest, Next string
}

type entryRow struct {
	audit.Entry
	Badge  badge
	RunURL string
}

var outcomeTones = map[audit.Outcome]tone{audit.Done: toneDone, audit.Failed: toneBad, audit.Refused: toneWarn}

func (v *view) entries(all []audit.Entry) (out []entryRow) {
	for _, e := range all {
		out = append(out, entryRow{e, v.badge(outcomeTones[e.Outcome], string(e.Outcome)), v.RunURL(e.Run.WorkflowID, e.Run.RunID)})
	}
	return out
}

func (p Trail) view() *view {
	v := &view{Frame: p.Frame, template: "trail", Title: "Audit trail", Section: "audit"}
	b := trailView{Trail: p, Rows: v.entries(p.Page.Entries)}
	after := func(position string) string {
		return link("/audit", "cluster", p.Cluster, "user", p.Person, "since", p.Since, "until", p.Until, "after", position)
	}
	if p.After != "" {
		b.Newest = after("")
	}
	if p.Page.Next != "" {
		b.Next = after(p.Page.Next)
	}
	v.Body = b
	return v
}
