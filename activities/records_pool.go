package activities

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
)

// replacePool gives a record another pool, unless that is zero. Errors: Invalid on a cloud, and if the pool loses a machine that is in use.
func (r *Records) replacePool(ctx context.Context, rec *cluster.Record, pool cluster.Source) error {
	const op = "check the pool"
	if pool == (cluster.Source{}) || pool == rec.Spec.Cloud.Pool {
		return nil
	}
	if !rec.Spec.Cloud.HasPool() {
		return fault.New(fault.Invalid, op, "cluster %q is not on a pool", rec.Ref.Name)
	}
	had, gets, err := ReadPools(ctx, r.Store, *rec, pool)
	if err != nil {
		return err
	}
	claims, err := r.Claims.All(ctx)
	if err != nil {
		return err
	}
	if refusals := poolplan.PoolRefusals(rec.Ref, had, gets, WithoutLost(ctx, r.Clouds, *rec, had, gets, claims)); len(refusals) > 0 {
		return fault.New(fault.Invalid, op, "%s: %s", refusals[0].Field, refusals[0].Reason)
	}
	setPool(rec, pool, gets)
	rec.SpecDigest, rec.Untouched = SpecDigestOf(*rec), nil
	rec.Pending.Add(cluster.Work{Kind: cluster.WorkGroups})
	return nil
}

// Resize is what makes up for dead machines in a change that ResolveUpgrade has checked.
type Resize struct {
	Pool cluster.Source `json:"pool"`
	// Min has the lower ones, by node group.
	Min map[string]int `json:"min,omitempty"`
	// Alternatives has the longer lists, and Repair the other settings, by group.
	Alternatives map[string][]cluster.Alternative `json:"alternatives,omitempty"`
	Repair       map[string]string                `json:"repair,omitempty"`
	// Answering are the names of the nodes that are not dead.
	Answering []string `json:"answering"`
}

// ChangesGroups reports whether it has more than a pool.
func (r Resize) ChangesGroups() bool { return len(r.Min)+len(r.Alternatives)+len(r.Repair) > 0 }

// resize records a Resize, unless that is nil. It leaves out a pool that gives an answering node another config or image: only a whole change
// checks and tries those.
func (r *Records) resize(ctx context.Context, rec *cluster.Record, in *Resize) error {
	if in == nil {
		return nil
	}
	had, gets, err := ReadPools(ctx, r.Store, *rec, in.Pool)
	if err != nil {
		return err
	}
	if !poolplan.ChangesNodes(had, gets, in.Answering) {
		was := rec.Spec
		setPool(rec, in.Pool, gets)
		rec.HealthySettings = stillHealthy(*rec, was)
	}
	rec.Spec.NodeGroups = slices.Clone(rec.Spec.NodeGroups)
	for i, g := range rec.Spec.NodeGroups {
		if least, ok := in.Min[g.Name]; ok {
			rec.Spec.NodeGroups[i].Min = min(g.Min, least)
		}
		if more, ok := in.Alternatives[g.Name]; ok {
			rec.Spec.NodeGroups[i].Alternatives = more
		}
		if setting, ok := in.Repair[g.Name]; ok {
			rec.Spec.NodeGroups[i].Repair = setting
		}
	}
	if setting, ok := in.Repair[cluster.ControlPlaneGroup]; ok {
		rec.Spec.ControlPlane.Repair = setting
	}
	rec.SpecDigest = SpecDigestOf(*rec)
	return nil
}

func setPool(rec *cluster.Record, src cluster.Source, pool cluster.Pool) {
	next := rec.Spec
	next.Cloud.Pool = src
	keepDocuments(rec, next)
	rec.Spec, rec.Pinned.OwnImages = next, pool.OwnImages()
}

// SpecDigestOf returns the digest that the spec of a record has.
func SpecDigestOf(rec cluster.Record) string {
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}
	return c.Normalise().Digest()
}

// VipProblem returns why a new cluster cannot have a virtual IP address, empty if it can. A damaged record is left out, so that it stops no
// other cluster.
func VipProblem(ctx context.Context, s Store, name, vip string) (string, error) {
	if vip == "" {
		return "", nil
	}
	names, err := s.Names(ctx)
	for _, other := range names {
		switch rec, _, err := s.Record(ctx, other); {
		case fault.Is(err, fault.Unavailable, fault.RateLimited):
			return "", err
		case err == nil && other != name && rec.Phase != cluster.PhaseDeleted && rec.Spec.Endpoint.VIP == vip:
			return fmt.Sprintf("is that of cluster %q, too; choose an unused address", other), nil
		}
	}
	return "", err
}

// RefuseUsedVIP returns Invalid if another cluster has the virtual IP address of one that is created or recovered.
func RefuseUsedVIP(ctx context.Context, s Store, name string, spec cluster.Spec) error {
	problem, err := VipProblem(ctx, s, name, spec.Endpoint.VIP)
	if problem != "" {
		return fault.New(fault.Invalid, "check the spec", "spec.endpoint.vip: %s", problem)
	}
	return err
}

// WithoutLost leaves out the claims whose entries a pool may lose or give another MAC address, since their machines are dead or changed. That
// frees and resets nothing: a claim has the identity and the last address of its machine.
func WithoutLost(ctx context.Context, clouds Clouds, rec cluster.Record, had, gets cluster.Pool, claims []cluster.Claim) []cluster.Claim {
	if len(poolplan.PoolRefusals(rec.Ref, had, gets, claims)) == 0 {
		return claims
	}
	pool, _, err := OpenAs[cloud.Retaker](ctx, clouds, rec.Spec.Cloud, "has no pool")
	if err != nil {
		return claims
	}
	lost := make([]bool, len(claims))
	_ = attempt.Each(claims, func(i int, c cluster.Claim) error { // a machine that cannot be asked is not lost
		settled := c.State == cluster.ClaimMember || c.State == cluster.ClaimDirty // others are silent while they reboot
		stays := slices.ContainsFunc(gets.Spec.Machines, func(m cluster.PoolMachine) bool { return m.MAC == c.MAC })
		lost[i] = settled && !stays && len(poolplan.PoolRefusals(rec.Ref, had, gets, claims[i:i+1])) > 0 && pool.IsUnreachable(ctx, c)
		return nil
	})
	var out []cluster.Claim
	for i, c := range claims {
		if !lost[i] {
			out = append(out, c)
		}
	}
	return out
}

// ReadPool returns the stored pool of a cluster's spec; zero on a cloud. Errors: those of the store; Invalid for a document that is
// no pool with all its patches.
func ReadPool(ctx context.Context, s Store, ref cluster.Ref, c cluster.Cloud) (cluster.Pool, error) {
	const op = "read the pool"
	if !c.HasPool() {
		return cluster.Pool{}, nil
	}
	body, err := s.Body(ctx, ref, c.Pool.Ref, c.Pool.SHA256)
	if err != nil {
		return cluster.Pool{}, err
	}
	pool, err := decode.StoredPool(body.Reveal())
	for _, m := range pool.Spec.Machines {
		if i := slices.IndexFunc(m.Patches, func(s cluster.Source) bool { return s.Inline == "" }); i >= 0 {
			return cluster.Pool{}, fault.New(fault.Invalid, op, "%s was not stored with the pool", m.PatchField(i))
		}
	}
	return pool, fault.Wrap(fault.Invalid, op, err)
}

// ReadPools returns the recorded pool and another one.
func ReadPools(ctx context.Context, s Store, rec cluster.Record, other cluster.Source) (had, gets cluster.Pool, err error) {
	if had, err = ReadPool(ctx, s, rec.Ref, rec.Spec.Cloud); err == nil {
		gets, err = ReadPool(ctx, s, rec.Ref, cluster.Cloud{Pool: other})
	}
	return had, gets, err
}

// SamePool reports whether two specs have the same file of machines.
func SamePool(a, b cluster.Spec) bool { return a.Cloud.Pool.SHA256 == b.Cloud.Pool.SHA256 }
