// Package audit keeps the trail of who did what in the store. Any number of processes may write and read it at once.
package audit

import (
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/people/access"
)

// Limits of the texts in an entry, in bytes. Longer ones are cut.
const (
	MaxName = 512
	MaxText = 1024
)

// Actions that change who has access to a cluster. The trail stores their texts.
const (
	Label access.Action = "label"
	Adopt access.Action = "adopt"
)

// Via is the way by which an action came.
type Via string

// Ways in. Only ViaServer verifies people.
const (
	ViaServer   Via = "server"
	ViaDirect   Via = "direct"
	ViaSource   Via = "source"
	ViaTemporal Via = "temporal"
)

// Outcome is what became of a request. It says nothing about the end of a run that the request started.
type Outcome string

// Outcomes.
const (
	// Unknown means that the action may or may not have been sent.
	Unknown Outcome = "unknown"
	Done    Outcome = "done"
	Failed  Outcome = "failed"
	Refused Outcome = "refused"
)

// Outcomes lists them.
func Outcomes() []Outcome { return []Outcome{Done, Failed, Refused, Unknown} }

// Actor is who acted.
type Actor struct {
	// User is access.Person.User, or the name that a sender claims.
	User string `json:"user"`
	// ID is access.Person.ID; empty unless Verified.
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
	// Claimed is access.Person.Claimed.
	Claimed  string `json:"claimed,omitempty"`
	Verified bool   `json:"verified"`
	Via      Via    `json:"via"`
}

// Verified is a person who has signed in.
func Verified(p access.Person) Actor {
	return Actor{User: p.User(), ID: p.ID(), Name: p.Name, Claimed: p.Claimed(), Verified: true, Via: ViaServer}
}

// Direct is the user of a command that has Temporal and the store, by the name that it claims.
func Direct(user string) Actor { return Actor{User: user, Via: ViaDirect} }

// FromSource is a source that acts by itself. Entry.Origin says for whom.
func FromSource(name string) Actor { return Actor{User: "source:" + name, Via: ViaSource} }

// Origin is the commit or the custom resource that a source followed.
type Origin struct {
	Commit string `json:"commit,omitempty"`
	// Author is what the commit claims. Signer is set only if its signature was verified.
	Author string `json:"author,omitempty"`
	Signer string `json:"signer,omitempty"`
	// Object is NAMESPACE/NAME of a custom resource.
	Object string `json:"object,omitempty"`
}

// Entry is one event. It never holds documents or credentials.
type Entry struct {
	// ID and Time are set by the trail.
	ID     string        `json:"id"`
	Time   time.Time     `json:"time"`
	Actor  Actor         `json:"actor"`
	Action access.Action `json:"action"`

	Cluster string `json:"cluster,omitempty"`
	UID     string `json:"uid,omitempty"`
	// Labels are those of the cluster at that time. They decide who sees the entry after a deletion.
	Labels map[string]string `json:"labels,omitempty"`
	// NewLabels are those that a Label gives the cluster. Detail may be too short for them.
	NewLabels map[string]string `json:"newLabels,omitempty"`
	Source    string            `json:"source,omitempty"`
	Origin    Origin            `json:"origin,omitzero"`
	// Group is the node group of a request, and Token the one that it creates or revokes. Entries of 0.8.0 have them only in Detail.
	Group string `json:"group,omitempty"`
	Token string `json:"token,omitempty"`
	// Detail has the arguments: a node, a group and its size, the groups and the expiry of a certificate.
	Detail string `json:"detail,omitempty"`
	Reason string `json:"reason,omitempty"`
	// RequestID is chosen by the sender. Without one, each call is an event of its own.
	RequestID string `json:"requestID,omitempty"`

	Result
}

// Result is the part of an entry that is known after the action.
type Result struct {
	Outcome Outcome `json:"outcome"`
	// Kind and Error say why the action failed or was refused.
	Kind  fault.Kind `json:"errorKind,omitempty"`
	Error string     `json:"error,omitempty"`
	Run   Run        `json:"run,omitzero"`
}

// Run is the run in Temporal that an action started or addressed.
type Run struct {
	WorkflowID string `json:"workflowID,omitempty"`
	RunID      string `json:"runID,omitempty"`
	// Started says that the action started the run, so that Trail.Observe does not add it.
	Started bool `json:"started,omitempty"`
}

// VisibleTo returns a Query.Visible for a person. labels returns those of a cluster that exists, by name and uid; for others, and if it
// is nil, the labels in the entry count.
func VisibleTo(r access.Rights, labels func(name, uid string) (map[string]string, bool)) func(Entry) bool {
	return func(e Entry) bool {
		c := access.Cluster{Name: e.Cluster, Labels: e.Labels}
		if labels != nil {
			if now, exists := labels(e.Cluster, e.UID); exists {
				c.Labels = now
			}
		}
		return r.SeesEntry(c, e.Actor.ID)
	}
}

// plain cuts a text, and replaces what would move a terminal's cursor or reorder a line.
func plain(text string, limit int) string {
	return fault.Clip(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			return ' '
		}
		return r
	}, text), limit)
}

// bounded returns the entry as it may be stored.
func (e Entry) bounded() Entry {
	for _, name := range []*string{
		&e.Actor.User, &e.Actor.ID, &e.Actor.Name, &e.Actor.Claimed, (*string)(&e.Action), &e.Cluster, &e.UID, &e.Source, &e.RequestID,
		&e.Origin.Commit, &e.Origin.Author, &e.Origin.Signer, &e.Origin.Object, &e.Group, &e.Token,
	} {
		*name = plain(*name, MaxName)
	}
	e.Detail, e.Reason, e.Result = plain(e.Detail, MaxText), plain(e.Reason, MaxText), e.clipped()
	e.Labels, e.NewLabels = boundedLabels(e.Labels), boundedLabels(e.NewLabels)
	return e
}

func boundedLabels(labels map[string]string) map[string]string {
	if len(labels) == 0 {
		return nil
	}
	out := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(labels))[:min(len(labels), validate.MaxLabels)] {
		out[plain(key, MaxName)] = plain(labels[key], MaxName)
	}
	return out
}

func (r Result) clipped() Result {
	r.Error, r.Run.WorkflowID, r.Run.RunID = plain(r.Error, MaxText), plain(r.Run.WorkflowID, MaxName), plain(r.Run.RunID, MaxName)
	return r
}
