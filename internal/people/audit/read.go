package audit

import (
	"cmp"
	"context"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Sizes of a page.
const (
	DefaultLimit = 50
	MaxLimit     = 500
)

// effort is how many entries and days one call may look at for each entry that it is asked for.
const effort = 20

var (
	// entryKey has the position, the id and the tag.
	entryKey = regexp.MustCompile(`^audit/(\d{4}-\d\d-\d\d/\d{6}\.\d{9}-([0-9a-f]{32}))-([0-9a-f]{12})$`)
	position = regexp.MustCompile(`^\d{4}-\d\d-\d\d/(\d{6}\.\d{9}-[0-9a-f]{32})?$`)
)

// Query selects entries. Empty fields select all.
type Query struct {
	Cluster string
	// User is Actor.User in any case, or Actor.ID.
	User string
	// Since is included, and Until is not.
	Since, Until time.Time
	// Visible leaves out the entries for which it is false; see VisibleTo. It gets them without their outcomes.
	Visible func(Entry) bool
	// Limit is the size of the page; default DefaultLimit.
	Limit int
	// After is Page.Next of the page before.
	After string
}

// Page has entries, the newest first.
type Page struct {
	Entries []Entry `json:"entries"`
	// Next is empty at the end. If few entries match, a page may be short or empty and still have a next.
	Next string `json:"next,omitempty"`
	// Damaged counts the entries that could not be read, whether they match or not.
	Damaged int `json:"damaged,omitempty"`
}

// Read returns a page. It lists only days that have entries, and opens a number of them that grows with the limit, not with the trail.
// Errors: Invalid for a wrong query, and those of the store.
func (t *Trail) Read(ctx context.Context, q Query) (Page, error) {
	const op = "read the audit trail"
	switch q.Limit = cmp.Or(q.Limit, DefaultLimit); {
	case q.Limit < 0 || q.Limit > MaxLimit:
		return Page{}, fault.New(fault.Invalid, op, "the size of a page must be from 1 to %d", MaxLimit)
	case q.After != "" && !position.MatchString(q.After):
		return Page{}, fault.New(fault.Invalid, op, "the position is not from an earlier page; begin with the first page")
	}
	s := scan{trail: t, q: q, tag: allTag, before: cmp.Or(q.After, "~"), budget: q.Limit * effort, page: Page{Entries: []Entry{}}}
	if q.Cluster != "" {
		s.tag = tagOf(q.Cluster)
	}
	if !q.Until.IsZero() {
		s.before = min(s.before, q.Until.UTC().Format(timeLayout))
	}
	s.since = max(q.Since.UTC().Format(timeLayout), t.now().Add(-Retention).UTC().Format(timeLayout))
	days, err := t.objects.List(ctx, daysFolder+s.tag)
	if err != nil {
		return Page{}, err
	}
	for _, marker := range slices.Backward(days) {
		if day := path.Base(marker) + "/"; day < s.before && day+"~" > s.since && s.goesOn() {
			if err := s.day(ctx, day); err != nil {
				return Page{}, err
			}
		}
	}
	return s.page, nil
}

// scan goes back in time. Its positions are DATE/TIME-ID or a beginning of that, which sort as times do.
type scan struct {
	trail         *Trail
	q             Query
	tag           string
	since, before string
	budget        int
	page          Page
}

// goesOn pays for one more step, or ends the page.
func (s *scan) goesOn() bool {
	if s.budget--; s.budget >= 0 && len(s.page.Entries) < s.q.Limit {
		return true
	}
	s.page.Next = s.before
	return false
}

func (s *scan) day(ctx context.Context, day string) error {
	keys, err := s.trail.objects.List(ctx, entriesFolder+day)
	if err != nil {
		return err
	}
	listed := func(key string) bool { _, ok := slices.BinarySearch(keys, key); return ok }
	for _, key := range slices.Backward(keys) {
		m := entryKey.FindStringSubmatch(key)
		if m == nil || m[1] >= s.before || m[1] < s.since || s.tag != allTag && m[3] != s.tag {
			continue
		}
		if !s.goesOn() {
			return nil
		}
		s.before = m[1]
		var e Entry
		err := s.trail.objects.read(ctx, key, &e)
		if err == nil && s.q.matches(e) {
			e, err = s.trail.withResult(ctx, e, listed)
			s.page.Entries = append(s.page.Entries, e)
		}
		if fault.Is(err, fault.Invalid) {
			s.page.Damaged++
		} else if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	s.before = day
	return nil
}

func (q Query) matches(e Entry) bool {
	return (q.Cluster == "" || e.Cluster == q.Cluster) &&
		(q.User == "" || strings.EqualFold(e.Actor.User, q.User) || e.Actor.ID == q.User) &&
		(q.Visible == nil || q.Visible(e))
}

// withResult adds the outcome to an entry. mayExist saves reads.
func (t *Trail) withResult(ctx context.Context, e Entry, mayExist func(key string) bool) (Entry, error) {
	for _, outcome := range []Outcome{Done, Failed} {
		if key := e.key() + "." + string(outcome); mayExist(key) {
			var r Result
			err := t.objects.read(ctx, key, &r)
			if err == nil {
				e.Result = r
			}
			if !fault.Is(err, fault.NotFound) {
				return e, err
			}
		}
	}
	return e, nil
}
