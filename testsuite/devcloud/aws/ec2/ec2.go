// Package ec2 serves EC2's query protocol from the state of an account.
package ec2

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// Version is the only version of the API.
const Version = "2016-11-15"

// api serves one account.
type api struct{ account *account.Account }

// New returns a server for an account.
func New(of *account.Account, log *slog.Logger) *query.Server {
	a := &api{of}
	s := &query.Server{
		Protocol: query.EC2, Version: Version, Namespace: "http://ec2.amazonaws.com/doc/2016-11-15/", Log: log,
		Actions: map[string]query.Action{"RunInstances": a.withinPlan(a.dryRun(a.runInstances))},
	}
	a.instances(s.Actions)
	a.profiles(s.Actions)
	a.network(s.Actions)
	a.groups(s.Actions)
	a.images(s.Actions)
	a.catalog(s.Actions)
	a.tags(s.Actions)
	return s
}

// on serves an action with a function that gets the account as the action sees it.
func on[In, Out any](a *api, to map[string]query.Action, name string, do func(account.View, In) (Out, error)) {
	to[name] = a.dryRun(query.On(func(ctx context.Context, in In) (Out, error) { return do(a.view(ctx, name), in) }))
}

// byID serves an action whose only parameter names a resource.
func byID(a *api, to map[string]query.Action, name, parameter string, do func(account.View, string) error) {
	to[name] = a.dryRun(func(ctx context.Context, form url.Values) (any, error) {
		id := form.Get(parameter)
		form.Del(parameter)
		if err := query.Decode(form, &struct{}{}); err != nil {
			return nil, err
		}
		return ok(do(a.view(ctx, name), id))
	})
}

// dryRun answers requests with DryRun. The rights of the caller have been checked before.
func (a *api) dryRun(act query.Action) query.Action {
	return func(ctx context.Context, form url.Values) (any, error) {
		if form.Get("DryRun") == "true" {
			return nil, &query.Error{
				Code: "DryRunOperation", Message: "Request would have succeeded, but DryRun flag is set.", Status: http.StatusPreconditionFailed,
			}
		}
		form.Del("DryRun")
		return act(ctx, form)
	}
}

// withinPlan refuses a launch, and its dry run, of an instance type that the account's plan excludes.
func (a *api) withinPlan(launch query.Action) query.Action {
	return func(ctx context.Context, form url.Values) (any, error) {
		if err := a.account.Settings().RefuseType(form.Get("InstanceType")); err != nil {
			return nil, err
		}
		return launch(ctx, form)
	}
}

// view is the account as a request sees it, changed by faults.
func (a *api) view(ctx context.Context, action string) account.View {
	v, override := a.account.View(action), faults.FromContext(ctx)
	v.Stale, v.Stuck, v.StuckFor, v.Fails = override.Stale, override.Stuck, override.StuckFor, override.State
	return v
}

// done is the response of actions without a result.
type done struct {
	Return bool `xml:"return"`
}

func ok(err error) (done, error) { return done{err == nil}, err }

type tag struct {
	Key   string `xml:"key"`
	Value string `xml:"value"`
}

// tagSpec is a TagSpecification of a request.
type tagSpec struct {
	ResourceType string
	Tag          []account.Tag
}

// tagsFor returns the tags for the one kind of resource that an action makes.
func tagsFor(specs []tagSpec, kind string) ([]account.Tag, error) {
	var out []account.Tag
	for _, s := range specs {
		if s.ResourceType != kind {
			return nil, query.Refuse("InvalidParameterValue", "'%s' is not a valid taggable resource type for this operation.", s.ResourceType)
		}
		out = append(out, s.Tag...)
	}
	return out, account.CheckTags(out)
}

// tagsOf encodes the tags of a resource.
func (a *api) tagsOf(id string) []tag {
	var out []tag
	for _, t := range a.account.Tags(id) {
		out = append(out, tag(t))
	}
	return out
}

// stamp formats a time as EC2 does.
func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func ifElse(yes bool, a, b string) string {
	if yes {
		return a
	}
	return b
}
