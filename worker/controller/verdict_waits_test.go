package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestStatusNamesTheCauseOfAWait(t *testing.T) {
	is := found{FollowedCluster: gitops.FollowedCluster{State: gitops.FollowApplying}, progress: api.Progress{Waits: []api.Wait{{
		What: "drain a", Since: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Observation: api.Observation{Saw: "a budget", Remedy: "relax it"},
	}}}}
	const want = "waiting since 2026-01-02T03:04:05Z: drain a: a budget; relax it; to see more"
	if got := explain(&kube.ClusterObject{}, is); got.reason != reasonApplying || !strings.HasPrefix(got.message, want) {
		t.Errorf("the verdict is %+v, want the message %q", got, want)
	}
}
