package health

import (
	"errors"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestAnAddonIsNoWorseThanBefore(t *testing.T) {
	var (
		healthy   = Conditions{OfAddon("shop", nil, nil)}
		unhealthy = Conditions{OfAddon("shop", []cluster.ObjectProblem{{Object: "Deployment a/b", Problem: "no pod runs"}}, nil)}
		unread    = Conditions{OfAddon("shop", nil, errors.New("no answer"))}
	)
	for name, c := range map[string]struct {
		earlier       cluster.AddonBaseline
		before, after Conditions
		degraded      []string
		worse         bool
	}{
		"it stays healthy":                  {before: healthy, after: healthy},
		"it breaks":                         {before: healthy, after: unhealthy, worse: true},
		"it is new":                         {after: unhealthy, worse: true},
		"it is new again":                   {earlier: cluster.AddonExcused, after: unhealthy, worse: true},
		"silence is no health":              {before: healthy, after: unread, worse: true},
		"it was unhealthy":                  {earlier: cluster.AddonVerified, before: unhealthy, after: unhealthy},
		"and is silent now":                 {before: unhealthy, after: unread},
		"it had recovered":                  {earlier: cluster.AddonExcused, before: healthy, after: unhealthy, worse: true},
		"an earlier change has broken it":   {earlier: cluster.AddonUnverified, before: unhealthy, after: unhealthy, worse: true},
		"and a revert cures it":             {earlier: cluster.AddonUnverified, before: unhealthy, after: healthy},
		"an earlier soak has seen it break": {earlier: cluster.AddonVerified, before: unhealthy, after: unhealthy, degraded: []string{"shop"}, worse: true},
		"silence is no excuse":              {earlier: cluster.AddonVerified, before: unread, after: unhealthy, worse: true},
		"nor a proof of health":             {before: unread, after: unhealthy},
		"and takes none away":               {earlier: cluster.AddonExcused, before: unread, after: unhealthy},
	} {
		baselines := AddonBaselines(map[string]cluster.AddonBaseline{"shop": c.earlier}, c.before, []string{"shop"})
		if got := WorseAddons(baselines, c.degraded, c.after); len(got) > 0 != c.worse {
			t.Errorf("%s: %+v is worse, with the baselines %v", name, got, baselines)
		}
	}
	if got := WorseAddons(nil, nil, unhealthy); len(got) > 0 {
		t.Errorf("%+v is worse after a change that an older release has made", got)
	}
}
