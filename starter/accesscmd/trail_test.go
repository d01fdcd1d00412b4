package accesscmd

import (
	"context"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/people/audit"
)

func TestShortPagesDoNotEndTheTrail(t *testing.T) {
	pages := map[string]audit.Page{"": {Next: "a"}, "a": {Entries: make([]audit.Entry, 2), Next: "b", Damaged: 1}, "b": {Entries: make([]audit.Entry, 1)}}
	read := func(_ context.Context, q audit.Query) (audit.Page, error) { return pages[q.After], nil }
	for limit, more := range map[int]bool{2: true, 3: false} {
		got, err := readTrail(t.Context(), read, audit.Query{Limit: limit})
		if err != nil || len(got.Entries) != limit || got.More != more || got.Damaged != 1 {
			t.Errorf("limit %d: %+v, %v", limit, got, err)
		}
	}
}

func TestTimesOfTheTrail(t *testing.T) {
	now := time.Date(2026, 3, 10, 12, 0, 0, 0, time.FixedZone("", 3600))
	for text, want := range map[string]string{
		"90m": "03-10 09:30", "7d": "03-03 11:00", "2026-03-01": "02-28 23:00", "2026-03-01 14:00": "03-01 13:00", "2026-03-01T14:00:00Z": "03-01 14:00",
	} {
		if got, err := parseTime("--since", text, now); err != nil || got.UTC().Format("01-02 15:04") != want {
			t.Errorf("%s is %s, %v", text, got, err)
		}
	}
}
