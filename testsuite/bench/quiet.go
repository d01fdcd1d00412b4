package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// quietSpeed is how many times shorter than by default the intervals of the quiet cluster are.
	quietSpeed = 60
	quietHours = 3
	// quietBound is how many actions the cluster may use in an hour.
	quietBound = 30
	// The worker's default intervals.
	sweepEvery, backupEvery = 30 * time.Minute, time.Hour
)

// quiet counts the Temporal actions of a cluster in which nothing happens.
func quiet(ctx context.Context, s settings) (string, error) {
	spent, err := s.measureQuiet(ctx)
	if err != nil {
		return "", err
	}
	own := spent.actions - spent.beats - spent.byType[api.TypeMonitorNodes] - spent.byType[api.TypeExpireBackups] + spent.queries
	t := newTable([]spending{spent}, func(spending) string { return "Actions per hour" })
	row := func(name, format string, n int) {
		t.row(name, func(spending) string { return fmt.Sprintf(format, float64(n)/quietHours) })
	}
	row("Hourly backups, with their notifications", "%.1f", spent.byType[api.TypeBackupCluster]+spent.byType[api.TypeSendNotices])
	row("Sweeps every 30 minutes, with their queries", "%.1f", spent.byType[api.TypeSweepOrphans]+spent.queries)
	row("Three groups", "%.1f", spent.byType[api.TypeScaleNodeGroup])
	row("**The cluster**", "**%.1f**", own)
	text := introduction("An idle cluster", "-only quiet",
		"The cluster has one control plane, two node groups with one worker node each, and a receiver of notifications.",
		fmt.Sprintf("All intervals are %d times shorter than by default, and the count covers %d such hours. It includes queries and version markers.\n"+
			"It excludes the new run that each group begins daily, the node monitor, and heartbeats, which activities send only if they take long.",
			quietSpeed, quietHours)) + t.String()
	if own > quietBound*quietHours {
		return text, fmt.Errorf("%w: the cluster uses more than %d actions an hour: %v", errMissed, quietBound, spent.byType)
	}
	return text, nil
}

func (s settings) measureQuiet(ctx context.Context) (out spending, err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	worker, defaults := waits(backupSpeed, onCloudscale), wire.DefaultTiming()
	delete(worker, "ICHOR_HEARTBEAT")
	for name, d := range map[string]time.Duration{
		"RECONCILE_INTERVAL": defaults.Reconcile, "NODE_INTERVAL": defaults.Nodes, "SWEEP_EVERY": sweepEvery, "BACKUP_EVERY": backupEvery,
	} {
		worker["ICHOR_"+name] = (d / quietSpeed).String()
	}
	worker["QUIET_RECEIVER"], worker["ICHOR_NOTIFY"] = receiver.URL, "slack url=env:QUIET_RECEIVER"
	sys, err := s.begin(ctx, "quiet", backupSpeed, worker)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	err = sys.provisionAs(ctx, onCloudscale, func(c cluster.Cluster) cluster.Cluster {
		c = shaped(c, shape{1, 1})
		second := c.Spec.NodeGroups[0]
		second.Name = "more"
		c.Spec.NodeGroups = append(c.Spec.NodeGroups, second)
		return c
	})
	if err != nil {
		return out, err
	}
	const hour = time.Hour / quietSpeed
	if err := pause(ctx, hour); err != nil { // the groups come to rest
		return out, err
	}
	meter, err := sys.startMeter(ctx)
	if err != nil {
		return out, err
	}
	if err := pause(ctx, quietHours*hour); err != nil {
		return out, err
	}
	if out, err = meter.read(ctx); err == nil && (out.byType[api.TypeBackupCluster] == 0 || out.byType[api.TypeSweepOrphans] == 0) {
		err = fmt.Errorf("the cluster was not backed up or not swept: %v", out.byType)
	}
	return out, err
}
