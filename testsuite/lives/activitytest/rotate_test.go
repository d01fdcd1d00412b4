package activitytest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Only configs of Talos 1.14 have room for two versions of each secret.
var rotatable, rotatableRecord = Setup{Planes: 1, Workers: 1, Talos: "v1.14.1"}, Setup{Talos: "v1.14.1"}

var (
	rotation      = rotate.RotationInput{Ref: ref, ID: "r1"}
	afterARestore = rotate.RotationInput{Ref: ref, ID: "restored"}
)

// remembering makes each new secret and each config with it once in a process, since that is most of the work of a rotation.
type remembering struct{ rotate.RotatingSecrets }

var remembered sync.Map

func once(f func() (secrets.Value, error), arguments ...any) (secrets.Value, error) {
	made, _ := remembered.LoadOrStore(cluster.Digest(fmt.Append(nil, arguments...)), sync.OnceValues(f))
	return made.(func() (secrets.Value, error))()
}

func (r remembering) Renew(bundle secrets.Value, contract string, name cluster.SecretName) (secrets.Value, error) {
	return once(func() (secrets.Value, error) { return r.RotatingSecrets.Renew(bundle, contract, name) }, bundle.RevealString(), name)
}

func (r remembering) Config(base secrets.Value, name cluster.SecretName, v activities.SecretVersions, order []version) (secrets.Value, error) {
	return once(func() (secrets.Value, error) { return r.RotatingSecrets.Config(base, name, v, order) }, base.RevealString(), v.New.RevealString(), name, order)
}

type version = rotationplan.SecretVersion

// advance begins the replacement of a secret of the first bundle, and records its first steps.
func (c *scene) advance(ctx context.Context, name cluster.SecretName, steps int) error {
	r := *c.Rotations
	r.Secrets = remembering{r.Secrets}
	from := c.Record().Pinned.Bundle
	if begun := c.Record().Rotation; begun != nil {
		from = begun.Old
	}
	err := with(ctx, r.BeginRotation, rotate.BeginRotationInput{RotationInput: rotation, Secret: name, From: from})
	for _, s := range rotationplan.RotationSteps(name)[:steps] {
		if err == nil {
			err = with(ctx, r.AdvanceRotation, rotate.AdvanceRotationInput{RotationInput: rotation, Step: s})
		}
	}
	return err
}

func (c *scene) advanced(name cluster.SecretName, steps int) {
	c.T.Helper()
	do(c, func(ctx context.Context, steps int) error { return c.advance(ctx, name, steps) }, steps)
}

func allSteps(name cluster.SecretName) int { return len(rotationplan.RotationSteps(name)) }

// hasSecrets reports whether a base config has the versions of a phase.
func (c *scene) hasSecrets(base cluster.BaseConfig, r cluster.Rotation, phase cluster.RotationPhase) bool {
	versions, err := activities.ReadVersions(c.T.Context(), c.Kept, ref, r)
	c.must(err)
	has, err := c.Rotating().Has(c.object(base.Ref), r.Secret, versions, rotationplan.SecretsOf(phase))
	c.must(err)
	return has
}

// wantPhases checks the record, its base configs and its bundle after some steps.
func (c *scene) wantPhases(name cluster.SecretName, steps int) {
	c.T.Helper()
	want, rec := cluster.Rotation{Secret: name}, c.Record()
	for _, step := range rotationplan.RotationSteps(name)[:steps] {
		want, _ = rotationplan.RecordStep(want, step)
	}
	r := *rec.Rotation
	c.want(r.ID == "r1" && r.Secret == name && r.ControlPlanes == want.ControlPlanes && r.Workers == want.Workers, r, want)
	for _, base := range rec.Pinned.BaseConfig {
		phase := rotationplan.PhaseOf(want, base.Role)
		c.want(phase == "" && strings.HasSuffix(base.Ref, "/base-"+string(base.Role)) || c.hasSecrets(base, r, phase), base, phase)
	}
	shows, versions := rotationplan.SecretsOf(rotationplan.ClientPhase(want)), activities.SecretVersions{Old: c.object(r.Old), New: c.object(r.New)}
	bundle := map[version]secrets.Value{rotationplan.OldSecret: versions.Old, rotationplan.NewSecret: versions.New}[shows[0]]
	if (name == cluster.TalosCA || name == cluster.KubernetesCA) && len(shows) > 1 {
		var err error
		bundle, err = c.Rotating().Client(versions, name, shows[0], shows)
		c.must(err)
	}
	c.want(c.bundle().RevealString() == bundle.RevealString(), "clients do not show the", shows[0])
	equal(c, name == cluster.EncryptionKey && want.ControlPlanes == cluster.RotationDrop, len(rec.Former.Keys) == 1)
}

// The record gets the base configs and the bundle of each phase, whatever happens to the worker.
func TestRotationAtEveryMoment(t *testing.T) {
	for _, name := range cluster.SecretNames() {
		t.Run(string(name), func(t *testing.T) {
			for steps := range allSteps(name) + 1 {
				rotatableRecord.test(t, func(c *scene) {
					c.advanced(name, steps)
					c.wantPhases(name, steps)
				})
			}
			rotatableRecord.everyMoment(t, moments{
				run:   func(ctx context.Context, c *scene) error { return c.advance(ctx, name, allSteps(name)) },
				check: func(c *scene) { c.wantPhases(name, allSteps(name)) },
			})
		})
	}
}

// A delayed attempt of an earlier rotation changes nothing, and none begins while another is not finished.
func TestRotationRefused(t *testing.T) {
	rotatableRecord.test(t, func(c *scene) {
		steps, bundle := rotationplan.RotationSteps(cluster.TalosCA), c.Record().Pinned.Bundle
		begin := func(id string, name cluster.SecretName, from string, want outcome) {
			c.T.Helper()
			act(c, c.BeginRotation, rotate.BeginRotationInput{RotationInput: rotate.RotationInput{Ref: ref, ID: id}, Secret: name, From: from}, want)
		}
		advance := func(id string, step rotationplan.RotationStep, want outcome) {
			c.T.Helper()
			act(c, c.AdvanceRotation, rotate.AdvanceRotationInput{RotationInput: rotate.RotationInput{Ref: ref, ID: id}, Step: step}, want)
		}
		begin("r0", cluster.TalosCA, "an earlier bundle", conflict())
		begin("r1", cluster.TalosCA, bundle, ok)
		begin("r2", cluster.KubernetesCA, bundle, conflict("talos-ca is not finished"))
		advance("r0", steps[0], conflict())
		advance("r1", steps[1], internal("would skip"))
		act(c, c.FinishRotation, rotation, internal("is not done yet"))
		c.wantPhases(cluster.TalosCA, 0)
		for _, step := range steps {
			advance("r1", step, ok)
		}
		for range 2 {
			equal(c, nil, act(c, c.FinishRotation, rotation).Rotation)
		}
		advance("r1", steps[0], conflict())
	})
}

// What machine configs of the contract cannot have, or what a patch would undo, is refused before anything is written. An unfinished rotation
// comes first, whatever is asked.
func TestPlanRotation(t *testing.T) {
	type list = []cluster.SecretName
	own := func(c *scene) { c.patch("machine: {token: abcdef.0123456789abcdef}") }
	begun := func(c *scene) { c.advanced(cluster.EncryptionKey, 0) }
	for name, tc := range map[string]struct {
		of         Setup
		set        change
		ask, plans list
		left       int
		want       outcome
	}{
		"all":                      {rotatableRecord, asIs, nil, cluster.SecretNames(), 0, ok},
		"all of an older contract": {recorded, asIs, nil, list{"talos-ca", "kubernetes-ca", "aggregator-ca", "bootstrap-token"}, 3, ok},
		"some":                     {rotatableRecord, asIs, list{"encryption-key", "talos-ca"}, list{"talos-ca", "encryption-key"}, 0, ok},
		"refused by the contract":  {recorded, asIs, list{"talos-ca", "encryption-key"}, nil, 0, invalid("hold one key", "nothing was changed")},
		"refused by Talos":         {recorded, asIs, list{"machine-token"}, nil, 0, invalid("upgrade to v1.14", "nothing was changed")},
		"unknown":                  {rotatableRecord, asIs, list{"etcd-ca"}, nil, 0, invalid("there is no such secret", "nothing was changed")},
		"set by a patch":           {rotatableRecord, own, list{"machine-token"}, nil, 0, invalid("a config patch for group cp", "nothing was changed")},
		"another after one begun":  {rotatableRecord, begun, list{"talos-ca"}, list{"encryption-key", "talos-ca"}, 0, ok},
		"all after one begun":      {rotatableRecord, begun, nil, nil, 0, conflict("ichor rotate demo encryption-key")},
		"a patch after one begun":  {rotatableRecord, both(begun, own), list{"machine-token"}, nil, 0, invalid("a config patch for group cp")},
	} {
		tc.of.run(t, name, func(c *scene) {
			tc.set(c)
			before := c.sent("")
			out := act(c, c.PlanRotation, rotate.PlanRotationInput{Name: "demo", Secrets: tc.ask}, tc.want)
			c.want(!tc.want.succeeds() || slices.Equal(out.Secrets, tc.plans) && len(out.Left) == tc.left, out.Secrets, out.Left)
			equal(c, before, c.sent(""))
		})
	}
}

// reach gives nodes the configs of the steps of a rotation, until a node of a role has a phase.
func (c *scene) reach(name cluster.SecretName, role cluster.Role, phase cluster.RotationPhase) {
	c.T.Helper()
	c.advanced(name, 0)
	for steps := 1; rotationplan.PhaseOf(*c.Record().Rotation, role) != phase; steps++ {
		c.advanced(name, steps)
		c.configure(w1, cp1)
	}
}

// A node proves a phase with its answers. Nothing but a certificate of Talos tells accepting from using, and an API server need not have room for two.
func TestProveRotation(t *testing.T) {
	const accept, use, drop = cluster.RotationAccept, cluster.RotationUse, cluster.RotationDrop
	for _, tc := range []struct {
		secret cluster.SecretName
		node   wire.UpgradeTarget
		has    cluster.RotationPhase
		proves []cluster.RotationPhase
	}{
		{cluster.TalosCA, cp1, "", nil},
		{cluster.TalosCA, cp1, accept, []cluster.RotationPhase{accept}},
		{cluster.TalosCA, cp1, use, []cluster.RotationPhase{accept, use}},
		{cluster.TalosCA, cp1, drop, []cluster.RotationPhase{accept, drop}},
		{cluster.AggregatorCA, cp1, "", []cluster.RotationPhase{accept}},
		{cluster.AggregatorCA, cp1, use, []cluster.RotationPhase{accept, use}},
		{cluster.AggregatorCA, cp1, drop, []cluster.RotationPhase{use, drop}},
	} {
		rotatable.run(t, fmt.Sprint(tc.secret, " ", tc.has), func(c *scene) {
			c.reach(tc.secret, tc.node.Role, tc.has)
			c.limit = time.Minute
			for _, phase := range []cluster.RotationPhase{accept, use, drop} {
				do(c, c.ProveRotation, rotate.ProveRotationInput{RotationInput: rotation, Target: tc.node, Phase: phase},
					map[bool]outcome{false: notYet()}[slices.Contains(tc.proves, phase)])
			}
			c.Kill(tc.node.Node.Name) // silence proves nothing, least of all that it refuses the old secret
			do(c, c.ProveRotation, rotate.ProveRotationInput{RotationInput: rotation, Target: tc.node, Phase: drop}, unavailable())
		})
	}
}

// renewing has the times of a kubelet's Lease, one for each question. The last stays.
type renewing struct {
	rotate.RotationAPI
	seconds []int64
}

func (r *renewing) OpenRotation(context.Context, cluster.Record, secrets.Value, string) (rotate.RotationAPI, error) {
	return r, nil
}

func (r *renewing) KubeletHeartbeat(context.Context, string) (time.Time, error) {
	at := time.Unix(r.seconds[0], 0)
	r.seconds = r.seconds[min(1, len(r.seconds)-1):]
	return at, nil
}

// A Node that is Ready from before proves nothing, nor does a last renewal of the kubelet that is being stopped. The node's clock does not matter.
func TestWorkerProvesItsRestartedKubelet(t *testing.T) {
	rotatable.test(t, func(c *scene) {
		c.reach(cluster.KubernetesCA, w1.Role, cluster.RotationAccept)
		in := rotate.ProveRotationInput{RotationInput: rotation, Target: w1, Phase: cluster.RotationAccept}
		c.Rotations.Objects = &renewing{seconds: []int64{50, 50, 60}}
		do(c, c.ProveRotation, in, notYet("has not renewed its Lease twice"))
		c.Rotations.Objects = &renewing{seconds: []int64{50, 50, 60, 60, 7}}
		do(c, c.ProveRotation, in)
	})
}

// The old bootstrap token is only deleted while the new one is accepted, and not by a delayed attempt of another rotation.
func TestRevokeBootstrapToken(t *testing.T) {
	rotatable.test(t, func(c *scene) {
		c.advanced(cluster.BootstrapToken, allSteps(cluster.BootstrapToken))
		act(c, c.RevokeSecret, rotation, notYet("refuses the new token"))
		c.configure(cp1)
		act(c, c.RevokeSecret, rotate.RotationInput{Ref: ref, ID: "r0"}, conflict())
		equal(c, 2, c.BootstrapTokens(ref))
		for range 2 {
			act(c, c.RevokeSecret, rotation)
			equal(c, 1, c.BootstrapTokens(ref))
		}
	})
}

// withFormerKey has finished the rotation of the encryption key.
func withFormerKey(c *scene) cluster.Rotation {
	c.advanced(cluster.EncryptionKey, allSteps(cluster.EncryptionKey))
	was := *c.Record().Rotation
	act(c, c.FinishRotation, rotation)
	return was
}

// readsFormerKey checks that control planes have both keys of a rotation, until another one removes the old.
func (c *scene) readsFormerKey(was cluster.Rotation, base cluster.BaseConfig) {
	c.T.Helper()
	r := c.Record().Rotation
	c.want(r != nil && r.Secret == cluster.EncryptionKey && r.ControlPlanes == cluster.RotationUse && c.hasSecrets(base, was, cluster.RotationUse), r)
}

// After a restore the control planes can read what former keys have encrypted.
func TestAcceptFormerKeys(t *testing.T) {
	var was cluster.Rotation
	rotatableRecord.everyMoment(t, moments{
		func(c *scene) { was = withFormerKey(c) },
		func(ctx context.Context, c *scene) error { return with(ctx, c.AcceptFormerKeys, afterARestore) },
		func(c *scene) { c.readsFormerKey(was, c.Record().Pinned.BaseConfig[0]) },
	})
	rotatableRecord.test(t, func(c *scene) {
		c.want(act(c, c.AcceptFormerKeys, afterARestore).Rotation == nil && c.sent("") == 0, c.Record().Rotation)
		c.advanced(cluster.EncryptionKey, allSteps(cluster.EncryptionKey)) // the snapshot may have Secrets of the key that it has dropped
		rec := act(c, c.AcceptFormerKeys, afterARestore)
		equal(c, rotation.ID, rec.Rotation.ID)
		c.readsFormerKey(*rec.Rotation, rec.Pinned.BaseConfig[0])
	})
}

// recoveredConfigs are the base configs that new machines of the cluster would get, after two attempts.
func (c *scene) recoveredConfigs() []cluster.BaseConfig {
	c.T.Helper()
	endpoint := c.Record().Endpoint
	for range 2 {
		act(c, c.ReopenRecord, activities.ReopenRecordInput{Ref: ref, Recovery: cluster.Recovery{ID: "lost", Key: "backup"}})
	}
	c.Edit(func(r *cluster.Record) { r.Endpoint = endpoint })
	out := act(c, c.EnsureBaseConfigs, activities.EnsureBaseConfigsInput{Ref: ref}).BaseConfig
	equal(c, 2, len(out))
	return out
}

// New machines of a lost cluster get the secrets that the lost ones had, in every step of a rotation. They can read what any former encryption key
// has encrypted.
func TestRecoveryKeepsRotatedSecrets(t *testing.T) {
	for _, name := range cluster.SecretNames() {
		for steps := range allSteps(name) + 1 {
			rotatableRecord.run(t, fmt.Sprint(name, " ", steps), func(c *scene) {
				first := c.Record().Pinned.BaseConfig
				c.advanced(name, steps)
				was := *c.Record().Rotation
				for i, base := range c.recoveredConfigs() {
					phase := rotationplan.PhaseOf(was, base.Role)
					if name == cluster.EncryptionKey && phase == cluster.RotationDrop {
						phase = cluster.RotationUse // the backup may be older
					}
					c.want(phase == "" && base.SHA256 == first[i].SHA256 || phase != "" && c.hasSecrets(base, was, phase), base.Role, phase)
				}
			})
		}
	}
	rotatableRecord.run(t, "after a rotation", func(c *scene) {
		was := withFormerKey(c)
		c.readsFormerKey(was, c.recoveredConfigs()[0])
	})
	rotatableRecord.run(t, "without one", func(c *scene) {
		first := c.Record().Pinned.BaseConfig[0]
		c.want(c.recoveredConfigs()[0].SHA256 == first.SHA256 && c.Record().Rotation == nil, c.Record().Rotation)
	})
}
