package etcdsim

import (
	"fmt"
	"slices"
)

// Types of alarms.
const (
	NoSpace = "NOSPACE"
	Corrupt = "CORRUPT"
)

// Alarm is raised for a member, or with 0 for the whole cluster. It stays when its member is removed.
type Alarm struct {
	Member uint64
	Type   string
}

// String is the alarm as all members have it among the errors of their status.
func (a Alarm) String() string {
	if a.Member == 0 {
		return "alarm:" + a.Type + " "
	}

	return fmt.Sprintf("memberID:%d alarm:%s ", a.Member, a.Type)
}

// Raise raises an alarm.
func (c *Cluster) Raise(id uint64, alarm string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if a := (Alarm{id, alarm}); !slices.Contains(c.alarms, a) {
		c.alarms = append(c.alarms, a)
	}
}

// Alarms returns the raised alarms, and with disarm ends them.
func (c *Cluster) Alarms(disarm bool) []Alarm {
	c.mu.Lock()
	defer c.mu.Unlock()

	out := slices.Clone(c.alarms)
	if disarm {
		c.alarms = nil
	}

	return out
}

// Writes returns why the cluster rejects a write, if it does. Reads and changes of members work in spite of alarms.
//
// Source: restoreAlarms in etcd's server/etcdserver/apply.
func (c *Cluster) Writes() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case !c.quorum():
		return ErrNoLeader
	case slices.ContainsFunc(c.alarms, func(a Alarm) bool { return a.Type == Corrupt }):
		return ErrCorrupt
	case len(c.alarms) > 0:
		return ErrNoSpace
	}

	return nil
}
