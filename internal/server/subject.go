package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/access"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/remedy"
)

// subject is what a request is about.
type subject struct {
	cluster, source string
	// action takes the place of the route's.
	action access.Action
	// request and fleet point into the request; nil if it has no such part.
	request *ops.Request
	fleet   *ops.FleetRequest
	// detail has the arguments for the trail. Requests that differ in it are no repetitions.
	detail string
	// invalid says that the request names nothing to check. forbidden says that no role allows it.
	invalid, forbidden error
}

// named returns the clusters that a request for a source names.
func (s *subject) named() []string {
	if s.fleet != nil && (s.fleet.Action == cluster.FleetSkip || s.fleet.Action == cluster.FleetExpedite) {
		return s.fleet.Clusters
	}
	return ops.NonEmpty(s.cluster)
}

// subjectOf takes a pointer to a request of ops.API.
func subjectOf(request any) subject {
	switch r := request.(type) {
	case *ops.ListQuery, *ops.MachinesQuery, *ops.SourcesQuery:
		return subject{}
	case *ops.ClusterQuery:
		return subject{cluster: r.Cluster}
	case *ops.GroupQuery:
		return ofGroup(r.Group, nil)
	case *ops.BackupsQuery:
		return subject{cluster: r.Cluster, forbidden: onlyDirect(r.From != "", "--from", "backups", r.Cluster)}
	case *ops.Run:
		return subject{cluster: r.Cluster}
	case *ops.OutcomeQuery:
		return subject{cluster: r.Run.Cluster}
	case *ops.ObstaclesQuery:
		if r.Group != "" {
			return ofGroup(r.Group, nil)
		}
		return subject{cluster: r.Run.Cluster}
	case *ops.NodeWorkQuery:
		return subject{cluster: r.Cluster}
	case *ops.SourceQuery:
		return subject{source: r.Source}
	case *ops.SourceRequest:
		return subject{source: r.Source, cluster: r.Cluster, request: &r.Request, detail: details(part("commit", r.Commit))}
	case *ops.FleetRequest:
		return ofFleet(r)
	}
	return subjectOfChange(request)
}

func subjectOfChange(request any) subject {
	switch r := request.(type) {
	case *ops.ClusterRequest:
		return ofCluster(r)
	case *ops.ResumeRequest:
		return ofCluster(&r.ClusterRequest)
	case *ops.NodeRequest:
		return ofCluster(&r.ClusterRequest, part("node", r.Node), part("step", r.Seen.Asks))
	case *ops.GroupRequest:
		return ofGroup(r.Group, &r.Request)
	case *ops.ScaleRequest:
		to := ""
		if r.To != nil {
			to = fmt.Sprint("to ", *r.To)
		}
		return ofGroup(r.Group, &r.Request, to, part("by", r.By), part("delete", strings.Join(r.Delete, " ")), flag("force", r.Force))
	case *ops.DeletionsRequest:
		return ofCluster(&r.ClusterRequest, part("commit", r.Seen.Commit), part("digest", ops.Short(r.Seen.Digest)))
	case *ops.DeleteRequest:
		return ofCluster(&r.ClusterRequest, flag("with its volumes", r.DeleteVolumes), flag("reset imported machines", r.ResetImported),
			flag("after its operation has stopped", r.Stopped))
	case *ops.RestoreRequest:
		s := ofCluster(&r.ClusterRequest, part("snapshot", r.Snapshot), flag("unreachable is lost", r.UnreachableIsLost))
		s.forbidden = onlyDirect(r.Pool != cluster.Source{}, "--file", "restore", r.Cluster)
		return s
	case *ops.RecoverRequest:
		s := ofCluster(&r.ClusterRequest, part("backup", r.Backup))
		s.forbidden = onlyDirect(r.From != "" || r.Pool != cluster.Source{}, "--from or --file", "recover", r.Cluster)
		return s
	case *ops.RotateRequest:
		s := ofCluster(&r.ClusterRequest, ops.SecretNames(r.Input.Secrets), flag("lock out other nodes", r.Input.LockOutOtherNodes))
		if r.Input.State != nil {
			s.invalid = fault.New(fault.Invalid, "", "input.state belongs to a running rotation; leave it out")
		} else if r.Input.Problem != "" { // it would not reach the run, which without secrets rotates all
			s.invalid = fault.New(fault.Invalid, "read the request", "input: %s", fault.Clip(ops.Printable(r.Input.Problem), 300))
		}
		return s
	case *ops.AllowResetRequest:
		return ofCluster(&r.ClusterRequest, part("node", r.Node), part("lose", strings.Join(r.Consent.Lose, " ")), flag("retire", r.Consent.Retire),
			flag("same address", r.Consent.SameAddress), flag("revoke", r.Revoke))
	case *ops.RollbackRequest:
		return ofCluster(&r.ClusterRequest, part("node", r.Node), part("other slot", r.OtherSlot))
	}
	return subject{invalid: fault.New(fault.Internal, "", "the server does not know what a %T is about", request)}
}

func ofCluster(r *ops.ClusterRequest, parts ...string) subject {
	return subject{cluster: r.Cluster, request: &r.Request, detail: details(parts...)}
}

func ofGroup(name string, r *ops.Request, parts ...string) subject {
	g, err := ops.ParseGroup(name)
	return subject{cluster: g.Cluster, request: r, detail: details(part("group", g.Group), details(parts...)), invalid: err}
}

func ofFleet(r *ops.FleetRequest) subject {
	s := subject{
		source: r.Source, action: fleetActions[r.Action], request: &r.Request, fleet: r,
		detail: details(part("fleet", r.Action), part("wave", r.Wave), part("digest", ops.Short(r.Seen.Digest)),
			strings.Join(r.Clusters, " "), flag("all", r.All)),
	}
	if s.action == "" {
		s.invalid = fault.New(fault.Invalid, "", "the action for waves must be one of %v", slices.Sorted(maps.Keys(fleetActions)))
	}
	return s
}

// onlyDirect refuses inputs that the server would open with its own key and credentials.
func onlyDirect(given bool, flags string, command ...string) error {
	if !given {
		return nil
	}
	return fault.New(fault.Unauthorized, "", "the server opens no store or file that a request names; with the store's key, add %s to: %s",
		flags, remedy.RunDirectly(command...))
}

func details(parts ...string) string { return strings.Join(ops.NonEmpty(parts...), ", ") }

func part[T comparable](name string, value T) string {
	var none T
	return flag(fmt.Sprintf("%s %v", name, value), value != none)
}

func flag(text string, set bool) string {
	if !set {
		return ""
	}
	return text
}
