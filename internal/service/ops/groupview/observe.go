package groupview

import (
	"context"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// Observe reads what a preview needs of the groups of a cluster. Their sizes need no worker; groups that answer also name their machines.
// The error says why a size is missing, and comes with the rest.
func (a GroupReader) Observe(ctx context.Context, t client.Client, rec cluster.Record) (seen preview.Observed, unread error) {
	seen.Sizes, seen.Addresses = map[string]int{}, map[string]map[string]string{}
	seen.Machines, seen.CreatedWith = map[string][]string{}, map[string][]string{}
	groups := runs.GroupsOf(rec.Ref.Name, rec)
	for _, g := range groups {
		_, memo, err := a.Memo(ctx, t, g)
		if runs.Ended(err) || fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			unread = fault.New(fault.Unavailable, "read the size of group "+g.String(), "%v", err)
			break
		}
		seen.Sizes[g.Group] = memo.Target
	}
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	for _, v := range a.QueryGroups(ctx, t, groups) {
		group := strings.TrimPrefix(v.Name, rec.Ref.Name+"/")
		if settings, known := machineSettings(v, rec); known {
			seen.CreatedWith[group] = settings
		}
		seen.Addresses[group] = map[string]string{}
		for _, m := range v.Members {
			if m.Name != "" && !v.Ending {
				seen.Machines[group] = append(seen.Machines[group], m.Name)
			}
			if m.Address != "" {
				seen.Addresses[group][m.Name] = m.Address
			}
		}
		slices.Sort(seen.Machines[group])
	}
	return seen, unread
}

// machineSettings returns of which settings the machines of a group were made, for plan.RecountReplaced. It is not known of a
// group that does not answer, nor of one that may not have got the recorded settings yet.
func machineSettings(v GroupView, rec cluster.Record) (settings []string, known bool) {
	for _, m := range v.Members {
		if m.Counted() {
			settings = append(settings, m.CreatedWith)
			known = known || m.CreatedWith != ""
		}
	}
	return settings, v.Stale == "" && (known || len(rec.Pending) == 0)
}
