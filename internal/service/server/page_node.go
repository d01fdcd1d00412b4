package server

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	ui "github.com/ichor-project/ichor/internal/service/server/pages"
	"github.com/ichor-project/ichor/workflows/api"
)

// node reads only nodes that the status has, so that a visitor cannot make the server keep other keys.
func (v *pageRequest) node(ctx context.Context) (ui.Page, error) {
	s, err := v.status(ctx)
	if err != nil || !has(v, s) {
		return nil, cmp.Or(err, s.err)
	}
	ref, name := s.value.Cluster, v.r.PathValue("node")
	if !slices.ContainsFunc(s.value.Nodes, func(m api.MemberStatus) bool { return m.Name == name }) &&
		!slices.ContainsFunc(s.value.ControlPlanes, func(n cluster.NodeAddress) bool { return n.Name == name }) {
		if len(s.value.Nodes) == 0 || len(s.value.Unknown) > 0 {
			return nil, fault.New(fault.Unavailable, "", "the nodes of cluster %s are not known now; its page says why", ref.Name)
		}
		return nil, fault.New(fault.NotFound, "", "cluster %s has no such node; it may have been replaced", ref.Name)
	}
	on, q := access.Cluster{Name: ref.Name, Labels: s.value.Labels}, logAskedBy(v.r)
	page := ui.Node{
		Frame: v.frame, Status: show(v.filter, s.value), Node: name, Service: q.Service,
		ReadsLogs: v.Rights.May(access.Logs, on), ReadsAllLogs: v.Rights.May(access.AllLogs, on),
	}
	if q.Service != "" {
		e := v.guard.logEntry(q, target{Cluster: on, uid: ref.UID})
		if err := v.Rights.Check(e.Action, on); err != nil { // by the labels of the status, which may be of another cluster of that name
			return nil, v.guard.refuse(ctx, e, err)
		}
		if page.Log, page.LogUnread = partOf(v, v.reader.logOf(ctx, ref, q)); page.LogUnread == "" {
			if err := v.guard.recordLogRead(v.r.Context(), e); err != nil {
				return nil, err
			}
		}
	}
	page.View, page.ViewUnread = partOf(v, v.reader.nodeOf(ctx, ref, q.NodeQuery))
	return page, nil
}

func (l *pageReader) nodeOf(ctx context.Context, c cluster.Ref, q ops.NodeQuery) sample[ops.NodeView] {
	return l.node.get(ctx, l.s, query[ops.NodeView]{c.UID + "/" + q.Node, idleEvery, func(ctx context.Context) (ops.NodeView, error) {
		return ops.GetNode.Call(ctx, l.api(), q)
	}})
}

func (l *pageReader) logOf(ctx context.Context, c cluster.Ref, q ops.LogQuery) sample[ops.Log] {
	return l.log.get(ctx, l.s, query[ops.Log]{c.UID + "/" + q.Node + "/" + q.Service, fastEvery, func(ctx context.Context) (ops.Log, error) {
		return ops.GetLog.Call(ctx, l.api(), q)
	}})
}

// versions are those of the nodes while a change has not reached them all. Otherwise pages do without, and the server dials nothing for them.
func (v *pageRequest) versions(ctx context.Context, s clusterview.ClusterStatus) ([]live.NodeReport, string) {
	if s.Changing == nil {
		return nil, ""
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the server may have no route to the cluster
	defer cancel()
	l := v.reader
	return partOf(v, l.versions.get(ctx, l.s, query[[]live.NodeReport]{s.Cluster.UID, idleEvery, func(ctx context.Context) ([]live.NodeReport, error) {
		return l.s.service.NodeVersions(ctx, s.Cluster.Name)
	}}))
}
