package versionact_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

type fixedClaims []cluster.Claim

func (c fixedClaims) Claims(context.Context) ([]cluster.Claim, error) { return c, nil }

// withPool stores a pool of machines such as "name" or "name=patch", and returns the recorded spec with it.
func withPool(s *fixture.Cluster, machines ...string) cluster.Spec {
	body := "apiVersion: ichor.dev/v1alpha1\nkind: MachinePool\nspec:\n  machines:\n"
	for _, m := range machines {
		name, patch, _ := strings.Cut(m, "=")
		body += fmt.Sprintf("  - name: %s\n    address: 10.0.0.%d\n    mac: 52-54-00-00-00-%[2]x\n    flavor: small\n", name, name[0])
		if patch != "" {
			body += "    patches: [{inline: " + patch + "}]\n"
		}
	}
	spec, sum := s.Rec.Spec, cluster.Digest([]byte(body))
	s.Bodies["pool@"+sum], spec.Cloud.Pool = body, fixture.Source("pool", sum)
	return spec
}

func TestChangeOfAPool(t *testing.T) {
	s := fixture.New()
	s.Rec.Spec = withPool(s, "a", "b")
	u := s.Activities()
	u.Versions.Claims = fixedClaims{{
		Identity: cluster.Identity{MAC: "52:54:00:00:00:61"}, Name: "a", State: cluster.ClaimMember, Use: cluster.MachineUse{Cluster: fixture.Ref},
	}}
	resolve := func(machines ...string) (versionact.ResolveUpgradeResult, error) {
		return fixture.Act(t, u.ResolveUpgrade, versionact.ResolveUpgradeInput{Name: "demo", Change: wire.UpgradeChange{Spec: new(withPool(s, machines...))}})
	}
	if out, err := resolve("a", "c"); err != nil || out.ConfigChanged || len(out.Changes) != 1 || out.Changes[0].Field != cluster.PoolField {
		t.Errorf("free machines: %+v, configs change: %t, %v", out.Changes, out.ConfigChanged, err)
	}
	if out, err := resolve("a=own", "b"); err != nil || !out.ConfigChanged {
		t.Errorf("a patch: configs change: %t, %v", out.ConfigChanged, err)
	}
	_, err := resolve("b")
	fixture.WantType(t, err, fault.Invalid, `spec.cloud.pool: removes a, which cluster "demo" has`)

	_, err = fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, withPool(s, "a", "b=bad"), "v1.13.5", fixture.SchematicA, "v1.35.1"))
	fixture.WantType(t, err, fault.Invalid, "spec.cloud.pool[b].patches[0]")

	// Patches come with the last versions, and new machines at once.
	for machine, early := range map[string]bool{"c": true, "c=own": false} {
		want := withPool(s, "a", machine)
		want.Kubernetes.Version = "v1.37.0"
		out, err := fixture.Act(t, u.FreezeLeg, fixture.PinTo(s, want, "v1.13.5", fixture.SchematicA, "v1.36.2"))
		if err != nil || (out.Spec.Cloud.Pool == want.Cloud.Pool) != early {
			t.Errorf("%s: an intermediate stage has the pool %v, %v", machine, out.Spec.Cloud.Pool, err)
		}
	}
}

func TestOnlyItsMachineGetsAPatch(t *testing.T) {
	s := fixture.New()
	s.Rec.Spec = withPool(s, "a=own", "b")
	s.Bodies["p@1"], s.Rec.Spec.Talos.Patches = "all", []cluster.Source{fixture.Source("p", "1")}
	r := activities.NewRenderer(fixture.Store{Cluster: s}, fixture.Configs{Cluster: s}, s.Rec, secrets.Value{})
	for name, want := range map[string]string{"a": "|a|all,own|", "b": "|b|all|"} {
		config, _, err := r.Config(t.Context(), cluster.RoleWorker, "worker", name, cluster.Components{})
		if err != nil || !strings.Contains(config.RevealString(), want) {
			t.Errorf("%s: %s, %v", name, config.RevealString(), err)
		}
	}
}
