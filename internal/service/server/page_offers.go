package server

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"strconv"
	"sync"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// missingRole is the role that a button needs, and where.
type missingRole string

func (l missingRole) Error() string { return "Needs the role " + string(l) + "." }

// refusals returns a page's Frame.Refusal. It presses each button before a guard that only decides, as it does again when a form arrives.
func (v *visitor) refusals(ctx context.Context) func(report.Action, bool) string {
	if v.Rights.MayOnAll(access.Delete) {
		return nil
	}
	asked := sync.OnceValues(func() (ops.API, error) {
		g := *v.guard
		d, err := g.s.directories.read(ctx, directoryAge)
		g.shown = &d
		return g.handle, err
	})
	return func(a report.Action, shrinks bool) string {
		api, err := asked()
		if err != nil {
			return "Off while the server cannot read its store."
		}
		b := buttonForm{Action: a, request: ops.Request{Seen: a.Seen}, typed: url.Values{"confirm": {a.Cluster}, "to": {"0"}}, api: api}
		if a.Seen.Target != nil && !shrinks {
			b.typed.Set("to", strconv.Itoa(*a.Seen.Target))
		}
		_, _, err = buttons[a.Kind].send(b, ctx)
		if l, is := errors.AsType[missingRole](err); is {
			return l.Error()
		}
		return ""
	}
}

// offer returns what the person lacks for a request; nil if their role allows it. request is a pointer.
func (g *guard) offer(ctx context.Context, rt route, sub *subject, request any) error {
	on, err := g.check(ctx, rt, sub)
	needs := cmp.Or(sub.action, rt.needs)
	role := missingRole(needs.Needs())
	switch {
	case g.checkLoss(ctx, rt, request, on) != nil:
		return missingRole(access.Admin)
	case !fault.Is(err, fault.Unauthorized, fault.NotFound):
		return nil
	case on.Name != "":
		return role
	case needs == access.Pause:
		return role + " on one of its clusters"
	}
	return role + " on every cluster that it affects"
}
