package cloudscale_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
)

// Older releases wrote keys with a slash. Resources with these keys are found once, and deleted
// like others.
func TestOlderKeysOfTags(t *testing.T) { synctest.Test(t, testOlderKeysOfTags) }

func testOlderKeysOfTags(t *testing.T) {
	c, ok := newCloud(t).(*testCloud)
	if !ok {
		t.Fatal("another cloud")
	}
	p, o := c.Open(t), cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u1"}, Group: "workers"}
	create := func(id string) cloud.Machine {
		t.Helper()
		result, err := p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: c.Machine(o, id), UserData: c.UserData(), Create: true})
		if err != nil || result.Machine == nil {
			t.Fatal(result, err)
		}
		return *result.Machine
	}
	older, newer := create("older"), create("newer")
	s, err := c.Cloudscale().Servers.Get(older.Ref.Cloud)
	if err != nil {
		t.Fatal(err)
	}
	tags := map[string]string{}
	for k, v := range s.Tags {
		if strings.Contains(k, "/") {
			t.Errorf("the API was sent the key %q", k)
		}
		tags[strings.Replace(k, "ichor_", cluster.TagPrefix, 1)] = v
	}
	if err := c.Cloudscale().Servers.Update(s.UUID, project.ServerPatch{Tags: tags}); err != nil {
		t.Fatal(err)
	}
	have, err := p.ListMachines(t.Context(), o)
	if err != nil || len(have) != 2 || have[0].Ref != newer.Ref || have[1].Ref != older.Ref {
		t.Errorf("the machines are %v, %v", have, err)
	}
	if again := create("older"); again.Ref != older.Ref {
		t.Errorf("another machine was made: %v", again)
	}
	remove(t, p, older.Ref)
}

func remove(t *testing.T, p cloud.Provider, ref cloud.MachineRef) {
	t.Helper()
	for {
		gone, err := p.DeleteMachine(t.Context(), ref)
		switch {
		case gone:
			return
		case err != nil && !fault.Is(err, fault.Conflict): // it is still being made
			t.Fatal(err)
		}
		if err := httpcall.Pause(t.Context(), 10*time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
}
