package cluster

import "time"

// Reservation names the group that gives a machine back in order to take it again.
type Reservation struct {
	Cluster string `json:"cluster"`
	Group   string `json:"group"`
}

// reservationLife is how long a free machine waits for that group, which may be paused or lack a worker.
const reservationLife = time.Hour

// ReservedUntil returns until when only the group of Reserved may take a free machine; zero if there is no such group.
func (c Claim) ReservedUntil() time.Time {
	if !c.Free() || c.Reserved == (Reservation{}) {
		return time.Time{}
	}
	return c.Since.Add(reservationLife)
}
