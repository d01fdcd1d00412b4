package plan

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Every combination of alarms, of the whole cluster, of its members and of one that has been removed.
func TestAlarmAdvice(t *testing.T) {
	const removed = 4
	members := []live.EtcdMember{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}, {ID: 3, Name: "c", Learner: true}}
	var all []live.EtcdAlarm
	for id := range uint64(removed + 1) {
		all = append(all, live.EtcdAlarm{Type: cluster.AlarmCorrupt, Member: id})
	}
	all = append(all, live.EtcdAlarm{Type: cluster.AlarmNoSpace, Member: 1}, live.EtcdAlarm{Type: cluster.AlarmNoSpace, Member: removed})
	for set := range 1 << len(all) {
		has := func(i int) bool { return set>>i&1 == 1 }
		h := live.EtcdHealth{Members: members}
		for i, a := range all {
			if has(i) {
				h.Alarms = append(h.Alarms, a)
			}
		}
		want := ""
		switch {
		case has(0) && !has(1) && !has(2) && !has(3) && !has(removed), has(1) && has(2):
			want = "ichor restore demo"
		case has(1):
			want = "ichor replace demo a"
		case has(2):
			want = "ichor replace demo b"
		case has(3):
			want = "ichor replace demo c"
		case has(5):
			want = "talosctl -n x etcd defrag && talosctl -n y etcd defrag && talosctl -n x etcd alarm disarm"
		case set != 0:
			want = "talosctl -n x etcd alarm disarm"
		}
		if _, got, _ := strings.Cut(AlarmAdvice("demo", h, []string{"x", "y"}), " with: "); got != want {
			t.Errorf("%v: %q, want %q", h.AlarmTexts(), got, want)
		}
	}
}
