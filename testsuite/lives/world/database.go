package world

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Database is a PostgreSQL database. Its methods are what its administrator does.
type Database struct {
	w        *World
	password string
	away     bool
	owner    cluster.Ref
	// state is nil while it has no tables.
	state      *kubeState
	restoredBy string
	kept       bool
	wentBack   time.Time
	// damaged says that its rows cannot be read until a restore replaces them.
	damaged bool
	// stall is why it answers reads only, and connections is its limit.
	stall       fault.Reason
	connections int
	risks       []live.DatabaseRisk
}

// AddDatabase creates an empty database at a host.
func (w *World) AddDatabase(host, password string) *Database {
	d := &Database{w: w, password: password, connections: defaultConnections}
	d.AnswerAt(host)
	return d
}

// DatabaseURL returns the URL of the database at a host.
func DatabaseURL(host, password string) string {
	return "postgres://kubernetes:" + password + "@" + host + "/kubernetes"
}

// SetSecret gives a reference a value.
func (w *World) SetSecret(ref, value string) {
	w.change(func() { w.secrets[secrets.Ref(ref)] = value })
}

// AnswerAt gives the database another name.
func (d *Database) AnswerAt(host string) { d.w.change(func() { d.w.databases[host] = d }) }

// SetPassword ends all sessions with the former one.
func (d *Database) SetPassword(password string) { d.w.change(func() { d.password = password }) }

// SetAway stops or starts the server.
func (d *Database) SetAway(away bool) { d.w.change(func() { d.away = away }) }

// SetRisks changes the settings of its server.
func (d *Database) SetRisks(risks ...live.DatabaseRisk) { d.w.change(func() { d.risks = risks }) }

// Damage makes the rows unreadable for a backup.
func (d *Database) Damage() { d.w.change(func() { d.damaged = true }) }

// IsKept reports whether the tables are marked as those of a ready cluster.
func (d *Database) IsKept() (kept bool) {
	d.w.change(func() { kept = d.kept })
	return kept
}

// CopyTo creates a database with the same rows and password at another host.
func (d *Database) CopyTo(host string) *Database {
	out := &Database{w: d.w}
	d.w.change(func() {
		*out = *d
		out.away, out.state, d.w.databases[host] = false, d.state.clone(), out
	})
	return out
}

// GoBackTo gives the database the rows of a copy, which the control planes notice.
func (d *Database) GoBackTo(earlier *Database) {
	d.w.change(func() {
		d.forgetNodes(earlier.state)
		*d.state, d.wentBack = *earlier.state.clone(), time.Now().UTC()
	})
}

// Owner returns the cluster whose tables the database has.
func (d *Database) Owner() (out cluster.Ref) {
	d.w.change(func() { out = d.owner })
	return out
}

func (d *Database) describe(db secrets.Database) live.DatabaseState {
	return live.DatabaseState{
		Address: db.Address(), Owner: d.owner, Objects: d.state != nil, Emptied: d.state != nil && len(d.state.objects) == 0,
		MayCreate: true, MayUse: true, Connections: d.connections, WentBack: d.wentBack, Risks: d.risks,
	}
}

func (d *Database) claim(db secrets.Database, ref cluster.Ref) error {
	err := plan.RefuseDatabase(d.describe(db), ref, plan.TakesCluster)
	if err == nil && d.state == nil {
		d.owner, d.state = ref, newKubeState()
	}
	return err
}

// connect fails as internal/clients/postgres does.
func (w *World) connect(db secrets.Database) (*Database, error) {
	u, err := url.Parse(db.URL.RevealString())
	if err != nil {
		return nil, fault.New(fault.Internal, "connect to a database", "its URL is none")
	}
	d := w.databases[u.Hostname()]
	if d == nil || d.away {
		return nil, fault.New(fault.Unavailable, "", "the database %s does not answer: connection refused", db.Address())
	}
	if password, _ := u.User.Password(); password != d.password {
		f := fault.New(fault.Invalid, "", "%s: the database %s refuses: password authentication failed", cluster.KineURLField, db.Address())
		f.Field = cluster.KineURLField
		return nil, f
	}
	return d, nil
}

// hasStorage reports whether the API server of a control plane reaches its objects. With kine, these are the database's from then on.
func (w *World) hasStorage(m *machine) bool {
	k := cmp.Or(m.services, m.active).kine
	if k == nil || strings.HasSuffix(k.Image, MissingTag) {
		return k == nil
	}
	var state *kubeState
	if k.Generation > 0 {
		state = w.bucket.fileOf(m)
	} else if d, err := w.connect(k.Database); err == nil && !m.storage.noDatabase && d.owner.UID == k.ClusterUID {
		state = d.state
	}
	if state == nil {
		return false
	}
	var err error
	if m.etcd.state = state; len(state.objects) == 0 { // Talos applies its manifests when the API answers
		_, err = state.apply("of Talos", m.active.bootstrapManifests(), false)
	}
	return err == nil
}

// Databases returns the client of the databases.
func (w *World) Databases() activities.Databases { return databaseAPI{w} }

type databaseAPI struct{ w *World }

func (a databaseAPI) on(db secrets.Database, f func(*Database) error) func() error {
	return func() error {
		if a.w.faults[DatabaseUnrouted] {
			return fault.New(fault.Unavailable, "", "the database %s does not answer: no route to host", db.Address())
		}
		d, err := a.w.connect(db)
		if err != nil {
			return err
		}
		return f(d)
	}
}

// write reports a lost answer as Unavailable, since every call may be repeated.
func (a databaseAPI) write(ctx context.Context, db secrets.Database, f func(*Database) error) error {
	err := a.w.to(ToDatabase, db.Address()).write(ctx, a.on(db, f))
	if fault.Is(err, fault.Ambiguous) {
		return fault.Wrap(fault.Unavailable, "call the database", err)
	}
	return err
}

func (a databaseAPI) Inspect(ctx context.Context, db secrets.Database) (out live.DatabaseState, err error) {
	err = a.w.to(ToDatabase, db.Address()).read(ctx, a.on(db, func(d *Database) error {
		out = d.describe(db)
		return nil
	}))
	return out, err
}

func (a databaseAPI) Claim(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return a.write(ctx, db, func(d *Database) error { return d.claim(db, ref) })
}

func (a databaseAPI) Keep(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return a.write(ctx, db, func(d *Database) error {
		d.kept = d.kept || d.owner == ref
		return nil
	})
}

// Raise changes nothing, since objects have no revisions here.
func (a databaseAPI) Raise(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return a.write(ctx, db, func(d *Database) error { return plan.RefuseDatabase(d.describe(db), ref, plan.HoldsCluster) })
}

func (a databaseAPI) Drop(ctx context.Context, db secrets.Database, ref cluster.Ref) error {
	return a.write(ctx, db, func(d *Database) error {
		if d.owner == ref && !d.kept && d.restoredBy == "" {
			d.owner, d.state = cluster.Ref{}, nil
		}
		return nil
	})
}

func (a databaseAPI) Same(ctx context.Context, one, other secrets.Database) (same bool, err error) {
	err = a.w.to(ToDatabase, one.Address()).read(ctx, a.on(one, func(d *Database) error {
		o, err := a.w.connect(other)
		same = d == o
		return err
	}))
	return same, err
}

func (a databaseAPI) Snapshot(ctx context.Context, db secrets.Database, ref cluster.Ref, to io.Writer) error {
	var s cluster.EtcdSnapshot
	if err := a.w.to(ToDatabase, db.Address()).read(ctx, a.on(db, func(d *Database) error {
		if d.damaged {
			return fault.New(fault.Invalid, "", "the database %s is damaged: invalid page", db.Address())
		}
		err := plan.RefuseDatabase(d.describe(db), ref, plan.HoldsCluster)
		if err == nil {
			s = a.w.keepSnapshot(d.state)
		}
		return err
	})); err != nil {
		return err
	}
	return json.NewEncoder(to).Encode(s)
}

func (a databaseAPI) Restore(ctx context.Context, db secrets.Database, ref cluster.Ref, id string, write func(io.Writer) error) error {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return err
	}
	s, err := readSnapshot(&b)
	if err != nil {
		return err
	}
	return a.write(ctx, db, func(d *Database) error {
		err := d.claim(db, ref)
		if err == nil && d.restoredBy != id {
			*d.state, d.restoredBy, d.damaged = *a.w.snapshots[s.Revision-1].clone(), id, false
		}
		return err
	})
}
