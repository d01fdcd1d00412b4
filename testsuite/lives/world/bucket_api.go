package world

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Open implements activities.Replicas.
func (b *Bucket) Open(db secrets.Database, clusterUID string) (activities.Replica, error) {
	return replicaAPI{b: b, db: db, folder: db.Address() + "/" + clusterUID + "/"}, nil
}

type replicaAPI struct {
	b      *Bucket
	db     secrets.Database
	folder string
}

// call reports a lost answer as Unavailable, since every call may be repeated.
func (a replicaAPI) call(ctx context.Context, how func(line, context.Context, func() error) error, f func() error) error {
	err := how(a.b.w.to(ToBucket, a.folder), ctx, func() error {
		if err := a.b.connect(a.db); err != nil {
			return err
		}
		a.b.replicate()
		return f()
	})
	if fault.Is(err, fault.Ambiguous) {
		return fault.Wrap(fault.Unavailable, "call the bucket", err)
	}
	return err
}

// generation returns one of the bucket, or an empty one that is not in it.
func (a replicaAPI) generation(n int) *generation {
	address := a.folder + strconv.Itoa(n)
	return cmp.Or(a.b.generations[address], &generation{ReplicaState: cluster.ReplicaState{Address: address, Generation: n}})
}

func (a replicaAPI) restored(ctx context.Context, n int, use func(*generation)) error {
	return a.call(ctx, line.read, func() error {
		g := a.generation(n)
		if g.state == nil || len(g.state.objects) == 0 {
			return &fault.Error{Kind: fault.Invalid, Reason: fault.DamagedReplica, Message: "the replica " + g.Address + " is empty"}
		}
		use(g)
		return nil
	})
}

func (a replicaAPI) fill(ctx context.Context, n int, with func() *kubeState) error {
	return a.call(ctx, line.write, func() error {
		g := a.generation(n)
		if a.b.generations[g.Address] != nil {
			a.b.w.violations = append(a.b.w.violations, "the replica "+g.Address+" is filled twice")
		}
		g.state, g.Position, g.Written, a.b.generations[g.Address] = with(), 1, time.Now().UTC(), g
		return nil
	})
}

func (a replicaAPI) Probe(ctx context.Context) error {
	return a.call(ctx, line.read, func() error { return nil })
}

func (a replicaAPI) Risks(ctx context.Context, _ int) (out []live.DatabaseRisk, err error) {
	err = a.call(ctx, line.read, func() error {
		out = a.b.risks
		return nil
	})
	return out, err
}

func (a replicaAPI) Generations(ctx context.Context) (out []int, err error) {
	err = a.call(ctx, line.read, func() error {
		for address, g := range a.b.generations {
			if strings.HasPrefix(address, a.folder) {
				out = append(out, g.Generation)
			}
		}
		return nil
	})
	slices.Sort(out)
	return out, err
}

func (a replicaAPI) Inspect(ctx context.Context, n int) (cluster.ReplicaState, error) {
	out := cluster.ReplicaState{Address: a.folder + strconv.Itoa(n), Generation: n}
	err := a.call(ctx, line.read, func() error {
		out = a.generation(n).ReplicaState
		return nil
	})
	return out, err
}

func (a replicaAPI) Verify(ctx context.Context, n int) error {
	return a.restored(ctx, n, func(*generation) {})
}

func (a replicaAPI) Snapshot(ctx context.Context, n int, to io.Writer) error {
	var s cluster.EtcdSnapshot
	if err := a.restored(ctx, n, func(g *generation) { s = a.b.w.keepSnapshot(g.state) }); err != nil {
		return err
	}
	return json.NewEncoder(to).Encode(s)
}

func (a replicaAPI) Close(ctx context.Context, n int) error {
	return a.call(ctx, line.write, func() error {
		g := a.generation(n)
		g.Closed, g.closedAt, a.b.generations[g.Address] = true, cmp.Or(g.closedAt, time.Now()), g
		a.b.w.after(closeTime, func() {})
		return nil
	})
}

func (a replicaAPI) Copy(ctx context.Context, from, to int) (read cluster.ReplicaState, err error) {
	var state *kubeState
	if err := a.restored(ctx, from, func(g *generation) { read, state = g.ReplicaState, g.state.clone() }); err != nil {
		return read, err
	}
	return read, a.fill(ctx, to, state.clone)
}

func (a replicaAPI) Load(ctx context.Context, n int, write func(io.Writer) error) error {
	if write == nil {
		return a.fill(ctx, n, newKubeState)
	}
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return err
	}
	s, err := readSnapshot(&b)
	if err != nil {
		return err
	}
	return a.fill(ctx, n, func() *kubeState { return a.b.w.snapshots[s.Revision-1].clone() })
}

func (a replicaAPI) Keep(ctx context.Context) error {
	return a.call(ctx, line.write, func() error {
		a.b.kept[a.folder] = true
		return nil
	})
}

func (a replicaAPI) Drop(ctx context.Context) error {
	return a.call(ctx, line.write, func() error {
		maps.DeleteFunc(a.b.generations, func(address string, _ *generation) bool {
			return strings.HasPrefix(address, a.folder) && !a.b.kept[a.folder]
		})
		return nil
	})
}
