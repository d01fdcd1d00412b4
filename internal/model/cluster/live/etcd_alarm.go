package live

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// EtcdAlarm is an alarm of etcd. All members report it and reject writes, until it is disarmed. It outlives the member that it names.
type EtcdAlarm struct {
	// Type is AlarmNoSpace or AlarmCorrupt.
	Type string `json:"type"`
	// Member is an id. It is 0 if the members have different data and no majority agrees (checkPeerHashes in etcd's server).
	Member uint64 `json:"member,omitempty"`
}

// Member returns the member with an id, if the answer lists it.
func (h EtcdHealth) Member(id uint64) (EtcdMember, bool) {
	if i := slices.IndexFunc(h.Members, func(m EtcdMember) bool { return m.ID == id }); i >= 0 {
		return h.Members[i], true
	}
	return EtcdMember{}, false
}

// decisive returns the alarms, without CORRUPT for all members if one names a member. A majority had the same data then, and nothing has been
// written since. etcd repeats the check every minute, and finds no majority as soon as a member of it is away or has restarted.
func (h EtcdHealth) decisive() []EtcdAlarm {
	named := slices.ContainsFunc(h.Alarms, func(a EtcdAlarm) bool { return a.Type == cluster.AlarmCorrupt && a.Member != 0 })
	return slices.DeleteFunc(slices.Clone(h.Alarms), func(a EtcdAlarm) bool { return named && a == EtcdAlarm{Type: cluster.AlarmCorrupt} })
}

// IsCorrupt reports whether an alarm says that the data of a member may be wrong.
func (h EtcdHealth) IsCorrupt(id uint64) bool {
	return slices.ContainsFunc(h.decisive(), func(a EtcdAlarm) bool { return a.Type == cluster.AlarmCorrupt && (a.Member == id || a.Member == 0) })
}

// HasCorrectData reports whether the answer lists a voter that is not corrupt.
func (h EtcdHealth) HasCorrectData() bool {
	return slices.ContainsFunc(h.Members, func(m EtcdMember) bool { return !m.Learner && !h.IsCorrupt(m.ID) })
}

// HasOnlyLeftoverAlarms reports whether there are alarms, and each names a member that has been removed.
func (h EtcdHealth) HasOnlyLeftoverAlarms() bool {
	return len(h.Alarms) > 0 && len(h.Members) > 0 && !slices.ContainsFunc(h.decisive(), func(a EtcdAlarm) bool {
		_, present := h.Member(a.Member)
		return present || a.Member == 0
	})
}

// AlarmTexts describes the alarms, sorted, for example "NOSPACE on member 1f (demo-cp-a1b2c)".
func (h EtcdHealth) AlarmTexts() (out []string) {
	for _, a := range h.decisive() {
		text := fmt.Sprintf("%s on member %x", a.Type, a.Member)
		switch m, present := h.Member(a.Member); {
		case a.Member == 0:
			text = a.Type + " on all members"
		case !present:
			text += ", which has been removed"
		case m.Name != "":
			text += " (" + m.Name + ")"
		}
		out = append(out, text)
	}
	slices.Sort(out)
	return out
}
