package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// The times between two reads of a value that a page shows.
const (
	// fastEvery is a little more than the script's two seconds, so that one viewer asks in each interval.
	fastEvery = 2500 * time.Millisecond
	idleEvery = 5 * time.Second
	slowEvery = 30 * time.Second
	// perCluster and perOperation make the overview of a larger fleet slower, up to slowEvery, so that its load does not grow as much.
	perCluster, perOperation = 150 * time.Millisecond, time.Second
)

// entriesShown is the length of the trail on a cluster's page.
const entriesShown = 8

// pageReader has all that is read for pages. Nothing in it is filtered.
type pageReader struct {
	s        *Server
	list     shared[ops.ClusterList]
	status   shared[clusterview.ClusterStatus]
	support  shared[outdated.SupportStatus]
	backups  shared[ops.BackupList]
	drift    shared[ops.LastDrift]
	trail    shared[audit.Page]
	change   shared[ops.Change]
	sources  shared[ops.SourceList]
	wave     shared[waveReview]
	machines shared[ops.Pools]
	node     shared[ops.NodeView]
	log      shared[ops.Log]
	versions shared[[]live.NodeReport]
	past     shared[[]clusterview.Operation]
	starts   shared[audit.Page]
	steps    shared[clusterview.OperationSteps]
}

type waveReview struct {
	commit  gitops.GitCommit
	preview ops.FleetPreview
}

func (l *pageReader) api() ops.API { return l.s.service.As(ops.Caller{}) }

// away is why Temporal cannot be reached; empty unless that is known.
func (l *pageReader) away() string {
	if p := l.s.temporal.last.Load(); p != nil && p.err != nil {
		return p.err.Error()
	}
	return ""
}

// key keeps what was read without Temporal apart, so that neither its end nor its return waits for a read from before.
func (l *pageReader) key(name string) string {
	if l.away() != "" {
		return "away/" + name
	}
	return name
}

// clusters is the list, with the later status of each cluster that has one. It keeps those of running operations current.
func (l *pageReader) clusters(ctx context.Context) sample[ops.ClusterList] {
	every := min(max(time.Duration(len(l.list.peek(l.key("")).value.Clusters))*perCluster, idleEvery), slowEvery)
	list := l.list.get(ctx, l.s, query[ops.ClusterList]{l.key(""), every, func(ctx context.Context) (ops.ClusterList, error) {
		return ops.ListClusters.Call(ctx, l.api(), ops.ListQuery{Overview: true})
	}})
	rows := slices.Clone(list.value.Clusters)
	var running []string
	for i, row := range rows {
		if s := l.status.peek(l.key(row.Name)); s.at.After(list.at) {
			rows[i] = row.With(s.value)
		}
		if o := rows[i].Overview; o != nil && o.Running != nil {
			running = append(running, row.Name)
		}
	}
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	if often := max(time.Duration(len(running))*perOperation, fastEvery); often < every {
		for _, name := range running {
			l.statusEvery(noWait, name, often)
		}
	}
	list.value.Clusters = rows
	return list
}

func (l *pageReader) statusOf(ctx context.Context, name string) sample[clusterview.ClusterStatus] {
	if s := l.status.peek(l.key(name)).value; len(s.Doing) > 0 || s.Lifecycle != nil && s.Lifecycle.Running {
		return l.statusEvery(ctx, name, fastEvery)
	}
	return l.statusEvery(ctx, name, idleEvery)
}

func (l *pageReader) statusEvery(ctx context.Context, name string, every time.Duration) sample[clusterview.ClusterStatus] {
	return l.status.get(ctx, l.s, query[clusterview.ClusterStatus]{l.key(name), every, func(ctx context.Context) (clusterview.ClusterStatus, error) {
		return ops.GetStatus.Call(ctx, l.api(), ops.ClusterQuery{Cluster: name})
	}})
}

func (l *pageReader) supportStatusOf(ctx context.Context, s clusterview.ClusterStatus) sample[outdated.SupportStatus] {
	key := s.Cluster.UID + s.Talos + s.Kubernetes // a new version never shows with the support of the one before
	return l.support.get(ctx, l.s, query[outdated.SupportStatus]{key, slowEvery, func(ctx context.Context) (outdated.SupportStatus, error) {
		return l.s.service.SupportStatus(ctx, s.Cluster.Name)
	}})
}

// backupsOf goes by the uid, as driftOf does, so that a later cluster of the same name gets nothing of an earlier one.
func (l *pageReader) backupsOf(ctx context.Context, s clusterview.ClusterStatus) sample[ops.BackupList] {
	key := s.Cluster.UID + s.Backup.LastAt().String() // a new backup shows at once
	return l.backups.get(ctx, l.s, query[ops.BackupList]{key, slowEvery, func(ctx context.Context) (ops.BackupList, error) {
		return ops.ListBackups.Call(ctx, l.api(), ops.BackupsQuery{Cluster: s.Cluster.Name})
	}})
}

func (l *pageReader) driftOf(ctx context.Context, c cluster.Ref) sample[ops.LastDrift] {
	return l.drift.get(ctx, l.s, query[ops.LastDrift]{c.UID, slowEvery, func(ctx context.Context) (ops.LastDrift, error) {
		return ops.GetLastDrift.Call(ctx, l.api(), ops.ClusterQuery{Cluster: c.Name})
	}})
}

func (l *pageReader) trailOf(ctx context.Context, name string) sample[audit.Page] {
	return l.trail.get(ctx, l.s, query[audit.Page]{name, 2 * idleEvery, func(ctx context.Context) (audit.Page, error) {
		return l.s.trail.Read(ctx, audit.Query{Cluster: name, Limit: entriesShown})
	}})
}

func (l *pageReader) changeOf(ctx context.Context, name string, askNodes bool) sample[ops.Change] {
	key := l.changeKey(name, askNodes)
	return l.change.get(ctx, l.s, query[ops.Change]{key, fastEvery, func(ctx context.Context) (ops.Change, error) {
		return l.s.service.Change(ctx, name, askNodes, l.change.peek(key).value)
	}})
}

func (l *pageReader) changeKey(name string, askNodes bool) string {
	return l.key(fmt.Sprint(name, "/", askNodes))
}

func (l *pageReader) expireChange(name string) {
	l.change.expire(l.changeKey(name, false))
	l.change.expire(l.changeKey(name, true))
}

func (l *pageReader) allSources(ctx context.Context) sample[ops.SourceList] {
	return l.sources.get(ctx, l.s, query[ops.SourceList]{l.key(""), idleEvery, func(ctx context.Context) (ops.SourceList, error) {
		return ops.ListSources.Call(ctx, l.api(), ops.SourcesQuery{})
	}})
}

func (l *pageReader) waveOf(ctx context.Context, source, wave string) sample[waveReview] {
	return l.wave.get(ctx, l.s, query[waveReview]{source + "/" + wave, idleEvery, func(ctx context.Context) (waveReview, error) {
		fleet, err := ops.GetFleet.Call(ctx, l.api(), ops.SourceQuery{Source: source})
		if err != nil {
			return waveReview{}, err
		}
		r := ops.FleetRequest{Source: source, Action: gitops.FleetApprove, Wave: wave}
		for _, w := range fleet.Waves {
			if w.Name == wave {
				r.Seen.Digest = w.Digest // the changes are those of this commit
			}
		}
		preview, err := ops.DescribeFleetRequest.Call(ctx, l.api(), r)
		return waveReview{fleet.Commit, preview}, err
	}})
}

func (l *pageReader) allMachines(ctx context.Context) sample[ops.Pools] {
	return l.machines.get(ctx, l.s, query[ops.Pools]{"", 2 * idleEvery, l.s.service.Pools})
}

// acted reads again what a request may have changed, or has shown to be out of date.
func (l *pageReader) acted(ctx context.Context, a report.Action) {
	l.sources.expire(l.key(""))
	l.wave.expire(a.Source + "/" + a.Wave)
	if a.Cluster == "" {
		l.list.expire(l.key(""))
		return
	}
	l.status.expire(l.key(a.Cluster))
	l.trail.expire(a.Cluster)
	l.expireChange(a.Cluster)
	l.statusOf(ctx, a.Cluster) // the overview shows it, too
}

func (l *pageReader) dropUnused(context.Context) error {
	for _, c := range []interface{ dropUnused() }{
		&l.list, &l.status, &l.support, &l.backups, &l.drift, &l.trail, &l.change, &l.sources, &l.wave, &l.machines,
		&l.node, &l.log, &l.versions, &l.past, &l.starts, &l.steps,
	} {
		c.dropUnused()
	}
	return nil
}
