package runbook

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/workflows/api"
)

// Text of clouds, nodes and operators cannot become markup on the page of a workflow.
func TestCellShowsTextOfOthersAsText(t *testing.T) {
	for text, want := range map[string]string{
		"quota of 5 servers":               "quota of 5 servers",
		"a|b\nc":                           `a\|b c`,
		"see [the fix](https://evil.test)": "see \\[the fix\\](`https://evil.test)`",
		"go to www.evil.test now":          "go to `www.evil.test` now",
		"![](https://evil.test/x.png)":     "!\\[\\](`https://evil.test/x.png)`",
		"<img src=x>":                      `\<img src=x>`,
		`a\|b`:                             `a\\\|b`,
		"` https://evil.test":              "\\` `https://evil.test`",
		"left\u202ethgir":                  "left thgir",
		"clear\u009b2J":                    "clear 2J",
	} {
		if got := Cell(text); got != want {
			t.Errorf("cell(%q) = %q, want %q", text, got, want)
		}
	}
}

// A text cannot end its cell, because every bar is escaped.
func TestCellStaysOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{"|", `\`, "`", "http://", "www.", "a", " ", "[", "\n"})).Draw(t, "text"), "")
		got := Cell(text)
		escaped := false
		for _, r := range got {
			if r == '\n' || r == '|' && !escaped {
				t.Fatalf("cell(%q) = %q ends early", text, got)
			}
			escaped = r == '\\' && !escaped
		}
	})
}

// The page of a group in the Temporal UI begins with its problems.
func TestPageOfAGroupBeginsWithWhatIsWrong(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	nodes := []api.MemberStatus{
		{Name: "demo-w-1", Phase: api.MemberReady},
		{Name: "demo-w-2", Phase: api.MemberReady, NotReady: at, Note: "the machine was stopped"},
		{Name: "demo-w-3", Phase: api.MemberFailed, Note: "the account is full"},
		{Name: "demo-w-4", Phase: api.MemberFailed, Note: "the account is full"},
	}
	s := api.GroupState{Target: 4, Paused: &api.PauseStatus{Since: at, By: "ada@laptop", Reason: "a|b"}, Backoff: &api.BackoffStatus{Until: at.Add(time.Hour)}}
	s.Conditions = health.Conditions{
		{Type: health.NodeReady, Status: health.False, Reason: health.NotReady},
		{Type: health.VolumesReady, Status: health.False, Reason: health.VolumeFailed, Message: "demo-w-1: its volume is not usable"},
	}
	w := Waits{page: Page{}.next(GroupPage(cluster.Ref{Name: "demo"}, "Group w of cluster demo", s, "token refused", nodes), at.Add(time.Minute))}
	above, _, _ := strings.Cut(w.markdown(), "| Node")
	want := `**Blocked since 2026-01-02 03:05:05 UTC:** token refused

**Paused since 2026-01-02 03:04:05 UTC:** by ada@laptop (a\|b); no machine is created or deleted — to go on, send the signal resume

**Waiting since 2026-01-02 03:05:05 UTC:** for the next try at 2026-01-02 04:04 UTC

## Group w of cluster demo — 1 of 4 ready

**2 failed:** demo-w-3: the account is full

**1 not ready:** demo-w-2: the machine was stopped — if it does not come back: ` + "`ichor replace demo demo-w-2`" + `

**VolumeFailed:** demo-w-1: its volume is not usable

`
	if above != want {
		t.Errorf("the page begins with\n%s\nwant\n%s", above, want)
	}
}

func TestFirstLineKeepsItsTime(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var w Waits
	for i, c := range []struct{ blocked, want string }{
		{"no token", "**Blocked since 2026-01-02 03:04:05 UTC:** no token"},
		{"no token", "**Blocked since 2026-01-02 03:04:05 UTC:** no token"},
		{"no quota", "**Blocked since 2026-01-02 03:06:05 UTC:** no quota"},
	} {
		w.page = w.page.next(Page{Holds: BlockedLines(c.blocked)}, at.Add(time.Duration(i)*time.Minute))
		if got := strings.TrimSpace(w.markdown()); got != c.want {
			t.Errorf("page %d is %q, want %q", i, got, c.want)
		}
	}
}

func TestTableKeepsCellsApartAndShowsWhatChanges(t *testing.T) {
	numbers := make([]int, 1000)
	numbers[999] = 7
	got := Table([]string{"A", "B"}, numbers, func(n int) bool { return n == 0 }, func(n int) []string { return []string{strconv.Itoa(n), "a|b"} })
	lines := strings.Split(strings.TrimSpace(got), "\n")
	if want := "| 7" + gap + `a\|b |`; lines[2] != want || len(lines) != mostRows+4 || lines[len(lines)-1] != "and 900 more" {
		t.Errorf("the table does not have %q first, and %d rows:\n%s", want, mostRows, got)
	}
}
