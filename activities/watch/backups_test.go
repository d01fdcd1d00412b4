package watch

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// Only the watch of control planes reads backups, and an unreachable store does not end what is known.
func TestSeeBackupsWithoutTheStore(t *testing.T) {
	w := &Watch{Backups: &backup.Backups{Store: fixture.Records{Err: fault.New(fault.Unavailable, "read", "no answer")}}}
	paused := &cluster.StoppedBackups{Paused: "paused"}
	for name, tc := range map[string]struct {
		etcd        bool
		known, want *cluster.StoppedBackups
	}{
		"worker nodes":   {},
		"control planes": {etcd: true, want: &cluster.StoppedBackups{Unread: "read: no answer"}},
		"known before":   {etcd: true, known: paused, want: paused},
	} {
		got, err := fixture.Act(t, func(ctx context.Context, in WatchNodesInput) (*cluster.StoppedBackups, error) {
			return w.seeBackups(ctx, in), nil
		}, WatchNodesInput{Cluster: fixture.Ref, Etcd: tc.etcd, Known: NodesSeen{Observations: health.Observations{Backups: tc.known}}})
		if diff := cmp.Diff(tc.want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}
