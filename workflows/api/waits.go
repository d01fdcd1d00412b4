package api

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const noticeWaiting = "waiting"

// NeedsPerson returns the first cause that needs a person, if one does.
func NeedsPerson(all []Wait) (Wait, bool) {
	if i := slices.IndexFunc(all, Wait.NeedsPerson); i >= 0 {
		return all[i], true
	}
	return Wait{}, false
}

// WaitNotice tells that an operation or a node group of a cluster waits for something that needs a person.
func WaitNotice(clusterName, who string, kind cluster.NoticeType, w Wait) cluster.Notice {
	return cluster.Notice{
		ID: noticeWaiting, Type: kind, What: who + " is waiting: " + w.String(), Since: w.Since,
		Impact: "It goes on when the cause is gone.", Do: cmp.Or(w.Remedy, remedy.Status(clusterName)),
	}
}

// groupWaitNotices tell of a wait of a group. One that people know stands while a node is drained: the group begins a drain again whose time is over.
func groupWaitNotices(s GroupStatus, standing []string) []cluster.Notice {
	if !slices.ContainsFunc(s.Members, GroupMember.changing) {
		return nil // a periodic read that fails holds up nothing, and would fire again in each period
	}
	w, needs := NeedsPerson(s.Waits)
	if i := slices.IndexFunc(s.Members, func(m GroupMember) bool { return m.Phase == MemberDraining }); !needs && i >= 0 {
		w, needs = Wait{What: "drain " + s.Members[i].Name}, slices.Contains(standing, noticeWaiting)
	}
	if !needs {
		return nil
	}
	return []cluster.Notice{WaitNotice(s.Cluster.Name, "node group "+s.Group, cluster.NoticeGroupBlocked, w)}
}

// changing reports whether the machine is being created or removed.
func (m GroupMember) changing() bool {
	return m.Phase != MemberReady && m.Phase != MemberFailed && m.Phase != MemberGone
}
