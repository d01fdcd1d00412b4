package plancmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
)

// planDialTimeout is how long a plan waits for Temporal. It does not need the answer.
const planDialTimeout = 3 * time.Second

// Via is how a plan gets to Temporal.
type Via struct {
	offline bool
	// Connected is the client of a command that acts on the plan, which must not lack answers because a second connection was late.
	Connected client.Client
	// unreached is why Temporal has not answered before, so that the plans of a folder do not each wait for it.
	unreached error
}

// reach returns a client and what ends its use, or why Temporal is not asked.
func (r Via) reach(ctx context.Context, a *cli.App) (t client.Client, done func(), err error) {
	switch {
	case r.offline:
		return nil, nil, errors.New("--offline")
	case r.unreached != nil:
		return nil, nil, r.unreached
	case r.Connected != nil:
		return r.Connected, func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, planDialTimeout)
	defer cancel()
	if t, err = a.Temporal.Dial(ctx); err != nil {
		return nil, nil, err
	}
	return t, t.Close, nil
}

// askAccount adds to a plan what the account lacks.
func (p *Plan) askAccount(ctx context.Context, a *cli.App, l cli.Loaded, via Via) {
	t, done, err := via.reach(ctx, a)
	if err != nil {
		p.NotAsked = err.Error()
		return
	}
	defer done()
	if err := a.Store.StoreDocuments(ctx, l, cluster.PoolField); err != nil {
		p.NotAsked = err.Error()
		return
	}
	a.Config.Local.WarnOfUnsaved(a.Err, p.Wanted.Spec)
	answer, err := a.Queue.AskAccount(ctx, t, p.Cluster, p.Wanted.Spec)
	p.AddAccount(p.Wanted.Spec, answer.CheckAccountResult, err)
	if p.Exists == "" && MissingError(p.Lacks) != nil {
		p.Verdict = "apply refuses until the account has what is missing"
	}
}

// Refused reports whether the cloud refused the credentials, as opposed to an account that was not checked.
func Refused(err error) bool {
	var ended *report.RunError
	return errors.As(err, &ended) && slices.Contains([]fault.Kind{fault.Unauthorized, fault.NotFound, fault.Invalid}, ended.Kind)
}

// printLacks lists what the account lacks, beginning with what provisioning needs.
func printLacks(out io.Writer, lacks []cloud.AccountProblem) error {
	for _, part := range []struct {
		title string
		later bool
	}{{"Missing, and needed now", false}, {"Missing once groups grow to their max", true}} {
		w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
		begun := false
		for _, l := range lacks {
			if l.Later != part.later {
				continue
			}
			if !begun {
				fmt.Fprintf(out, "\n%s:\n", part.title)
				begun = true
			}
			field := l.Field
			if field == "" {
				field = "the cluster"
			}
			fmt.Fprintf(w, "  %s\t%s\n", field, phrase.Printable(l.Problem))
			if l.Remedy != "" {
				fmt.Fprintf(w, "  \t→ %s\n", phrase.Printable(string(l.Remedy)))
			}
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// MissingError is the error of a plan that cannot be carried out, nil when it can.
func MissingError(lacks []cloud.AccountProblem) error {
	n := 0
	for _, l := range lacks {
		if !l.Later {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return &report.RunError{
		Kind:    fault.Invalid,
		Message: fmt.Sprintf("the cluster cannot be created: %s missing", phrase.Count(n, "requirement")+map[bool]string{true: " is", false: " are"}[n == 1]),
	}
}
