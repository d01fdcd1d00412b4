package ops

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/remedy"
)

// Request is a part of every request that changes something.
type Request struct {
	// ID makes the repetitions of a request to an upgrade or a node group count once. It is generated if it is empty.
	ID     string `json:"requestID,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Timeout is how long to wait for a worker's answer; zero for the default.
	Timeout cluster.Duration `json:"timeout,omitempty"`
	Seen    Seen             `json:"seen,omitzero"`
}

// Seen is what a person was shown. A request fails with Conflict unless that still holds. What is empty is read when the request is sent.
type Seen struct {
	// UID is the cluster's.
	UID string `json:"uid,omitempty"`
	// RunID is that of the running operation, and Asks the step whose approval it waits for.
	RunID string `json:"runID,omitempty"`
	Asks  string `json:"asks,omitempty"`
	// Idle says that no operation was running.
	Idle bool `json:"idle,omitempty"`
	// Commit has the deletions to approve. Digest is that of their spec, or of a wave.
	Commit string `json:"commit,omitempty"`
	Digest string `json:"digest,omitempty"`
	// Digests are those of the specs of clusters to skip or to release, by name.
	Digests map[string]string `json:"digests,omitempty"`
	// Target is the size of a node group.
	Target *int `json:"target,omitempty"`
	// Pause is the only one that a resume may end.
	Pause *SeenPause `json:"pause,omitempty"`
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
	return ofCluster(&r.ClusterRequest, Part("node", r.Node), Part("step", r.Seen.Asks))
}

// complete checks a request, and sets its defaults.
func (r *Request) complete(timeout time.Duration) error {
	r.ID, r.Timeout = cmp.Or(r.ID, NewRequestID()), cmp.Or(r.Timeout, cluster.Duration(timeout))
	switch {
	case r.Timeout < 0:
		return badRequest{errors.New("--timeout must be positive")}
	case !requestIDs.MatchString(r.ID):
		return badRequest{errors.New("--request-id must be up to 64 letters, digits, dots, dashes and underscores")}
	}
	return nil
}

// Validate refuses a wrong id or timeout.
func (r Request) Validate() error { return r.complete(RequestTimeout) }

func (r Request) wait() time.Duration { return time.Duration(r.Timeout) }

func (r *ClusterRequest) check() error {
	return cmp.Or(ValidName(r.Cluster), r.complete(RequestTimeout))
}

var errNoNode = badRequest{errors.New("the name of the node is empty")}

// changedMeanwhile is the error of a request for something that is not as it was seen.
func changedMeanwhile(name, format string, args ...any) error {
	return fault.New(fault.Conflict, "work on cluster "+name, "%s; nothing was done; see: %s",
		phrase.Printable(fmt.Sprintf(format, args...)), remedy.Status(name))
}

func checkSeenCluster(s Seen, name string, rec cluster.Record) error {
	if s.UID != "" && s.UID != rec.Ref.UID {
		return changedMeanwhile(name, "the cluster with uid %s was deleted", s.UID)
	}
	return nil
}

func checkSeenRun(s Seen, name string, l *Lifecycle) error {
	if s.RunID != "" && (l == nil || !l.Running || l.RunID != s.RunID) {
		return changedMeanwhile(name, "run %s has ended, or continued in a new run", s.RunID)
	}
	if s.Idle && l != nil && l.Running {
		return changedMeanwhile(name, "run %s has begun meanwhile", l.RunID)
	}
	return nil
}

// Warning is something to tell beside an answer or an error.
type Warning struct {
	Text string `json:"text"`
	// Failed says that a part of the work could not be done. Other warnings are whole sentences.
	Failed bool `json:"failed,omitempty"`
}

// Warned is a part of every answer.
type Warned struct {
	Notices []Warning `json:"notices,omitempty"`
}

// TakeWarnings returns the warnings, and removes them from the answer.
func (w *Warned) TakeWarnings() []Warning {
	all := w.Notices
	w.Notices = nil
	return all
}

// AddWarnings adds warnings to the answer.
func (w *Warned) AddWarnings(all []Warning) { w.Notices = append(w.Notices, all...) }

func (w *Warned) tell(format string, args ...any) {
	w.Notices = append(w.Notices, Warning{Text: fmt.Sprintf(format, args...)})
}

func (w *Warned) fail(format string, args ...any) {
	w.Notices = append(w.Notices, Warning{Text: fmt.Sprintf(format, args...), Failed: true})
}

// Reply is the answer of an upgrade, or to a pause.
type Reply struct {
	Cluster   string `json:"cluster"`
	Message   string `json:"message"`
	RequestID string `json:"requestID"`
	Warned
}
