package show

import (
	"fmt"
	"io"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/workflows/api"
)

// PrintReplica prints the lag of a replica, as of the last read of the control plane.
func PrintReplica(out io.Writer, planes api.GroupStatus, now time.Time) {
	r := planes.Database.Replica
	if r.Generation == 0 || planes.Store != "" {
		return
	}
	since := now.Sub(r.Since).Round(time.Second).String()
	lag := map[cluster.ReplicaFault]string{
		"": "less than a minute behind", cluster.ReplicaBehind: since + " behind", cluster.ReplicaUnreadable: "unreadable for " + since,
		cluster.ReplicaClosed: "closed by a restore",
	}[r.Fault]
	fmt.Fprintln(out, phrase.Printable("Replica "+planes.Database.Address+": "+lag+clusterview.ReadAgo(planes, now)))
}
