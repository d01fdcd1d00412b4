package show

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
)

func TestPrintWork(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 1, 1, 3, minute, 0, 0, time.Local) }
	all := []clusterview.Work{
		{
			Node: "n1", What: "drain n1", Since: at(2), Until: at(12), Waits: "a pod\x1b", Seen: at(5), Retried: "no answer",
			Do: "free it",
		},
		{Group: "general", What: "WatchGroup"},
	}
	want := `
Now:
  node n1: drain n1, since 03:02:00 (4m0s), at most until 03:12:00
    03:05:00 a pod` + " " + `
    the last attempt failed: no answer
    → free it
  group general: WatchGroup
`
	for range workShown {
		all = append(all, clusterview.Work{What: "more"})
	}
	want += strings.Repeat("  more\n", workShown-2) + "  and 2 more, which -o json lists\n"
	var out bytes.Buffer
	PrintWork(&out, all, at(6))
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
