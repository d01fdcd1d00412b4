package plan

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

var (
	noticesBegin = time.Date(2026, 11, 1, 3, 0, 0, 0, time.UTC)
	chat         = cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}
	pager        = cluster.Receiver{Kind: cluster.ReceiverPagerDuty, Key: "env:PAGER"}
	alerts       = cluster.Receiver{Kind: cluster.ReceiverAlertmanager, URL: "env:ALERTS"}
)

// minute is a time, in minutes after the begin.
func minute(n int) time.Time { return noticesBegin.Add(time.Duration(n) * time.Minute) }

// all sends everything that is due, as text: +ID began, -ID is over.
func (n *Notices) all(now time.Time, to ...cluster.Receiver) string {
	var out []string
	for _, r := range to {
		for {
			s, ok := n.Next(r, now, 5*time.Minute)
			if !ok {
				break
			}
			n.Sending(r, s)
			mark := "+"
			if !s.Ended.IsZero() {
				mark = "-"
			}
			out = append(out, mark+s.ID)
		}
	}
	n.Prune(to, now)
	return strings.Join(out, " ")
}

func operationNotices(at int, notices ...cluster.Notice) NoticesUpdate {
	return NoticesUpdate{Cluster: "demo", Subject: "operation", Notices: notices, At: minute(at)}
}

func TestNotices(t *testing.T) {
	blocked, change := cluster.Notice{ID: "blocked"}, cluster.Notice{ID: "change", Info: true}
	down := cluster.Notice{ID: "nodes", Passing: true}
	for _, tc := range []struct {
		name string
		to   cluster.Receiver
		// steps are updates with the minute of each, and want what is sent after each.
		steps []NoticesUpdate
		want  []string
	}{
		{
			"one message for the begin and one for the end", chat,
			[]NoticesUpdate{operationNotices(0, blocked), operationNotices(1, blocked), operationNotices(2)},
			[]string{"+blocked", "", "-blocked"},
		},
		{
			"what comes again is news", chat,
			[]NoticesUpdate{operationNotices(0, blocked), operationNotices(1), operationNotices(2, blocked)},
			[]string{"+blocked", "-blocked", "+blocked"},
		},
		{
			"what passes soon is no news", chat,
			[]NoticesUpdate{operationNotices(0, down), operationNotices(4), operationNotices(5, down), operationNotices(10, down), operationNotices(11)},
			[]string{"", "", "", "+nodes", "-nodes"},
		},
		{
			"a late update is ignored", chat,
			[]NoticesUpdate{operationNotices(3), operationNotices(2, blocked)},
			[]string{"", ""},
		},
		{
			"a pager does not wake people for what is good to know", pager,
			[]NoticesUpdate{operationNotices(0, change), operationNotices(1, change, blocked), operationNotices(2)},
			[]string{"", "+blocked", "-blocked"},
		},
		{
			"a chat hears no end without news", chat,
			[]NoticesUpdate{operationNotices(0, change), operationNotices(1)},
			[]string{"+change", ""},
		},
		{
			"an alert ends in any case", alerts,
			[]NoticesUpdate{operationNotices(0, change), operationNotices(1)},
			[]string{"+change", "-change"},
		},
		{
			"other subjects stay", chat,
			[]NoticesUpdate{operationNotices(0, blocked), {Subject: "group a", Notices: []cluster.Notice{{ID: "growth"}}, At: minute(1)}, operationNotices(2)},
			[]string{"+blocked", "+growth", "-blocked"},
		},
		{
			"everything ends with the cluster", chat,
			[]NoticesUpdate{operationNotices(0, blocked), {Subject: "group a", At: minute(1), Deleted: true}},
			[]string{"+blocked", "-blocked"},
		},
		{
			"a failure stands while the next attempt runs", chat,
			[]NoticesUpdate{
				operationNotices(0, cluster.Notice{ID: "failed"}),
				{Subject: "operation", Notices: []cluster.Notice{blocked}, Keeps: "failed", At: minute(1)},
				operationNotices(2),
			},
			[]string{"+failed", "+blocked", "-failed -blocked"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var n Notices
			for i, u := range tc.steps {
				n.Apply(u)
				if got := n.all(u.At, tc.to); got != tc.want[i] {
					t.Errorf("after step %d: sent %q, want %q", i+1, got, tc.want[i])
				}
			}
		})
	}
}

func TestNoticesAreDue(t *testing.T) {
	var n Notices
	n.Apply(operationNotices(0, cluster.Notice{ID: "nodes", Passing: true}))
	if got := n.NextDue([]cluster.Receiver{chat}, minute(1), 5*time.Minute); !got.Equal(minute(5)) {
		t.Errorf("due at %s, want %s", got, minute(5))
	}
	if got := n.NextDue(nil, minute(1), 5*time.Minute); !got.IsZero() {
		t.Errorf("due at %s without a receiver", got)
	}
	if n.all(minute(5), chat); !n.NextDue([]cluster.Receiver{chat}, minute(6), 5*time.Minute).IsZero() {
		t.Error("due again")
	}
}

// A receiver that does not answer gets what is still true when it does.
func TestUnsentNotices(t *testing.T) {
	var n Notices
	n.Apply(operationNotices(0, cluster.Notice{ID: "blocked"}))
	s, ok := n.Next(chat, minute(0), 0)
	if !ok {
		t.Fatal("nothing is sent")
	}
	n.Sending(chat, s)
	n.Apply(operationNotices(1))
	n.Unsent(chat, s)
	if got := n.all(minute(2), chat); got != "" || len(n.All) > 0 {
		t.Errorf("sent %q although it is over, left %v", got, n.All)
	}
	n.Apply(operationNotices(3, cluster.Notice{ID: "blocked"}))
	if got := n.all(minute(3), chat); got != "+blocked" {
		t.Errorf("sent %q", got)
	}
	n.Apply(operationNotices(4))
	end, _ := n.Next(chat, minute(4), 0)
	n.Sending(chat, end)
	n.Unsent(chat, end)
	if got := n.all(minute(5), chat); got != "-blocked" {
		t.Errorf("after a lost end: sent %q", got)
	}
}

// An incident of a receiver that is replaced is closed, since no later message would do it. One that never answers is given up.
func TestFormerReceivers(t *testing.T) {
	var n Notices
	n.Apply(operationNotices(0, cluster.Notice{ID: "blocked"}, cluster.Notice{ID: "change", Info: true}))
	if got := n.all(minute(0), pager, chat); got != "+blocked +blocked +change" {
		t.Fatalf("sent %q", got)
	}
	last := n.FinalNotices([]cluster.Receiver{alerts}, minute(9))
	if len(last) != 1 || last[0].Receiver != pager || last[0].ID != "blocked" || !last[0].Ended.Equal(minute(9)) {
		t.Errorf("the last messages are %+v", last)
	}
	n.Sending(last[0].Receiver, last[0].TrackedNotice)
	if again := n.FinalNotices([]cluster.Receiver{alerts}, minute(10)); len(again) > 0 {
		t.Errorf("again: %+v", again)
	}
	if got := n.all(minute(10), alerts); got != "+blocked +change" || len(n.Open(alerts)) != 2 {
		t.Errorf("the new receiver got %q", got)
	}
	n.Apply(operationNotices(11))
	n.Prune([]cluster.Receiver{alerts}, minute(11))
	if len(n.All) != 2 {
		t.Errorf("ends that were not sent are forgotten: %v", n.All)
	}
	if n.Prune([]cluster.Receiver{alerts}, minute(12+24*60)); len(n.All) > 0 {
		t.Errorf("after a day without an answer: %v", n.All)
	}
}

// Whatever happens and whatever is lost, each receiver gets beginnings and ends in turn, and knows the truth in the end. The
// state survives its encoding.
func TestNoticesConverge(t *testing.T) {
	ids := []string{"a", "b", "c"}
	rapid.Check(t, func(t *rapid.T) {
		var n Notices
		knows := map[string]bool{}
		deliver := func(now time.Time, loses bool) {
			for {
				s, ok := n.Next(chat, now, 0)
				if !ok {
					return
				}
				n.Sending(chat, s)
				if loses {
					n.Unsent(chat, s)
					return
				}
				if began := s.Ended.IsZero(); knows[s.ID] == began {
					t.Fatalf("%s: the same message twice", s.ID)
				}
				knows[s.ID] = s.Ended.IsZero()
			}
		}
		var now []string
		steps := rapid.IntRange(1, 20).Draw(t, "steps")
		for i := range steps {
			now = rapid.SliceOfNDistinct(rapid.SampledFrom(ids), 0, 3, rapid.ID[string]).Draw(t, "now")
			u := operationNotices(i + 1)
			for _, id := range now {
				u.Notices = append(u.Notices, cluster.Notice{ID: id})
			}
			n.Apply(u)
			deliver(minute(i+1), rapid.Bool().Draw(t, "loses"))
			n.Prune([]cluster.Receiver{chat}, minute(i+1))
			text, err := json.Marshal(n)
			if err != nil {
				t.Fatal(err)
			}
			n = Notices{}
			if err := json.Unmarshal(text, &n); err != nil {
				t.Fatal(err)
			}
		}
		deliver(minute(steps+1), false)
		n.Prune([]cluster.Receiver{chat}, minute(steps+1))
		for _, id := range ids {
			if knows[id] != slices.Contains(now, id) {
				t.Fatalf("%s: known %v, true %v", id, knows[id], slices.Contains(now, id))
			}
		}
		if len(n.All) != len(now) {
			t.Fatalf("%d notices are left, %d stand", len(n.All), len(now))
		}
	})
}
