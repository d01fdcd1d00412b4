package ops

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// Request is a part of every request that changes something.
type Request struct {
	// ID makes the repetitions of a request to an upgrade or a node group count once. It is generated if it is empty.
	ID     string `json:"requestID,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Timeout is how long to wait for a worker's answer; zero for the default.
	Timeout cluster.Duration `json:"timeout,omitempty"`
	Seen    report.Seen      `json:"seen,omitzero"`
}

// ClusterQuery names a cluster.
type ClusterQuery struct {
	Cluster string `json:"cluster"`
}

func (r *ClusterQuery) subject() Subject { return Subject{Cluster: r.Cluster} }

// ClusterRequest is a request for a cluster.
type ClusterRequest struct {
	Request
	Cluster string `json:"cluster"`
}

func (r *ClusterRequest) subject() Subject { return ofCluster(r) }

// NodeRequest is a request for a node. Only an approval may leave it out.
type NodeRequest struct {
	ClusterRequest
	Node string `json:"node,omitempty"`
}

func (r *NodeRequest) subject() Subject {
	return ofCluster(&r.ClusterRequest, Part("node", r.Node), Part("step", r.Seen.PendingApproval))
}

// complete checks a request, and sets its defaults.
func (r *Request) complete(timeout time.Duration) error {
	r.ID, r.Timeout = cmp.Or(r.ID, NewRequestID()), cmp.Or(r.Timeout, cluster.Duration(timeout))
	switch {
	case r.Timeout < 0:
		return report.BadRequest{Err: errors.New("--timeout must be positive")}
	case !requestIDs.MatchString(r.ID):
		return report.BadRequest{Err: errors.New("--request-id must be up to 64 letters, digits, dots, dashes and underscores")}
	}
	return nil
}

// Validate refuses a wrong id or timeout.
func (r Request) Validate() error { return r.complete(runs.RequestTimeout) }

func (r Request) wait() time.Duration { return time.Duration(r.Timeout) }

func (r *ClusterRequest) check() error {
	return cmp.Or(runs.ValidName(r.Cluster), r.complete(runs.RequestTimeout))
}

var errNoNode = report.BadRequest{Err: errors.New("the name of the node is empty")}

// changedMeanwhile is the error of a request for something that is not as it was seen.
func changedMeanwhile(name, format string, args ...any) error {
	return fault.New(fault.Conflict, "work on cluster "+name, "%s; nothing was done; see: %s",
		phrase.Printable(fmt.Sprintf(format, args...)), remedy.Status(name))
}

func checkSeenCluster(s report.Seen, name string, rec cluster.Record) error {
	if s.UID != "" && s.UID != rec.Ref.UID {
		return changedMeanwhile(name, "the cluster with uid %s was deleted", s.UID)
	}
	return nil
}

func checkSeenRun(s report.Seen, name string, l *runs.Lifecycle) error {
	if s.RunID != "" && (l == nil || !l.Running || l.RunID != s.RunID) {
		return changedMeanwhile(name, "run %s has ended, or continued in a new run", s.RunID)
	}
	if s.Idle && l != nil && l.Running {
		return changedMeanwhile(name, "run %s has begun meanwhile", l.RunID)
	}
	return nil
}

// Reply is the answer of an upgrade, or to a pause.
type Reply struct {
	Cluster   string `json:"cluster"`
	Message   string `json:"message"`
	RequestID string `json:"requestID"`
	report.Warned
}
