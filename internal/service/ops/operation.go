package ops

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/people/access"
)

// Operation is a row of the table in operations.go. The server's route, its check of the role, the entry in the audit trail and the
// client's request all follow from it.
type Operation struct {
	// Name ends the path of the route.
	Name  string
	On    Authorization
	Needs access.Action
	// Changes says that the operation changes something. The audit trail then records it as Needs.
	Changes bool
	Repeats Repetition
	// Follows says that callers repeat it to follow a run, so the server waits for Temporal instead of failing at once.
	Follows bool
	// Slow says that it waits for nodes.
	Slow bool

	newCall func() Call
	run     func(context.Context, direct, Call) error
}

// NewCall returns a call with an empty request.
func (o *Operation) NewCall() Call { return o.newCall() }

// Authorization says who may use a route of the server, and how its clusters are found. The zero value admits nobody.
type Authorization int

const (
	// Public needs no sign-in.
	Public Authorization = iota + 1
	// SignedIn needs no grant.
	SignedIn
	// Granted needs any grant, and its answer is filtered. A call that names a cluster is treated as OnCluster.
	Granted
	// OnCluster needs the action on the cluster that a call names; for a page, the one in the wildcard {cluster}.
	OnCluster
	// OnSource needs the action on the affected clusters of a source; for a page, those of the wildcard {source}.
	OnSource
)

// Repetition says what happens to a request whose earlier attempt has no known outcome.
type Repetition int

const (
	// Once does not send it again.
	Once Repetition = iota
	// ByGroup sends it again, since node groups remember request ids.
	ByGroup
	// ByRun sends it again while the same operation runs, which remembers request ids.
	ByRun
	// ByStart finds the run that has its request id, and sends it again only if no run has begun since.
	ByStart
)

// Typed is an operation with the types of its request and its answer.
type Typed[R, A any] struct{ *Operation }

// Call passes a request to an API.
func (t Typed[R, A]) Call(ctx context.Context, via API, request R) (A, error) {
	c := t.NewCall()
	*c.Request.(*R) = request
	err := via(ctx, c)
	return *any(c.Answer).(*A), err
}

var operations []*Operation

// Operations returns all rows of the table.
func Operations() []*Operation { return slices.Clone(operations) }

// define adds a row to the table. Its constraints make the compiler check that the request has a subject, and the answer warnings.
func define[D ~struct{ direct }, R, A any, PR interface {
	*R
	hasSubject
}, PA interface {
	*A
	Answer
}](method func(D, context.Context, R) (A, error), o Operation) Typed[R, A] {
	o.newCall = func() Call { return Call{&o, PR(new(R)), PA(new(A))} }
	o.run = func(ctx context.Context, d direct, c Call) (err error) {
		*c.Answer.(PA), err = method(D{d}, ctx, *c.Request.(PR))
		return err
	}
	operations = append(operations, &o)
	return Typed[R, A]{&o}
}

func reads(name string, on Authorization, needs access.Action) Operation {
	return Operation{Name: name, On: on, Needs: needs}
}

func follows(name string) Operation {
	return Operation{Name: name, On: OnCluster, Needs: access.View, Follows: true}
}

func changes(name string, on Authorization, needs access.Action, repeats Repetition) Operation {
	return Operation{Name: name, On: on, Needs: needs, Changes: true, Repeats: repeats}
}

func slow(o Operation) Operation {
	o.Slow = true
	return o
}
