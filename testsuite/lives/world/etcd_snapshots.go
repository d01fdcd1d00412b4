package world

import (
	"bytes"
	"context"
	"encoding/json"
	"io"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/internal/base/fault"
	etcdfiles "github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// SnapshotsFail is a fault of all control planes.
	SnapshotsFail Fault = "snapshots of etcd break off"
	// SnapshotIsDamaged ends with the next snapshot.
	SnapshotIsDamaged Fault = "a snapshot of etcd is damaged"
)

// Snapshot writes a description of the data, whose revision is its place in the world's list of snapshots.
func (a machineAPI) Snapshot(ctx context.Context, bundle secrets.Value, address string, to io.Writer) error {
	var s cluster.EtcdSnapshot
	damaged := false
	if err := a.read(ctx, bundle, address, func(m *machine) error {
		if m.etcd == nil || !m.etcd.has(m) {
			return fault.New(fault.Unavailable, "take a snapshot", "%s runs no etcd", address)
		}
		if a.w.faults[SnapshotsFail] {
			return fault.New(fault.Unavailable, "take a snapshot", "%s", SnapshotsFail)
		}
		damaged, a.w.faults[SnapshotIsDamaged] = a.w.faults[SnapshotIsDamaged], false
		state := m.etcd.state
		if m.active.kine != nil { // the objects are in the database
			state = newKubeState()
		}
		s = a.w.keepSnapshot(state)
		for _, o := range m.etcd.members {
			s.Members = append(s.Members, o.Name)
		}
		for _, alarm := range m.etcd.sim.Alarms(false) {
			s.Alarms = append(s.Alarms, alarm.Type)
		}
		return nil
	}); err != nil {
		return err
	}
	if damaged {
		_, err := io.WriteString(to, "no snapshot")
		return err
	}
	return json.NewEncoder(to).Encode(s)
}

func (w *World) keepSnapshot(of *kubeState) cluster.EtcdSnapshot {
	w.snapshots = append(w.snapshots, of.clone())
	return cluster.EtcdSnapshot{Revision: int64(len(w.snapshots)), Keys: len(of.nodes) + len(of.objects), Size: 1 << 20}
}

func (a machineAPI) Recover(ctx context.Context, bundle secrets.Value, address string, from io.Reader) error {
	s, err := readSnapshot(from)
	if err != nil {
		return err
	}
	return a.write(ctx, bundle, address, func(m *machine) error {
		if m.etcd != nil {
			return fault.New(fault.Unsafe, "recover etcd", "its data directory is not empty")
		}
		a.w.note(callerOf(ctx), Restored, m)
		a.w.startEtcd(m, a.w.snapshots[s.Revision-1].clone())
		return nil
	})
}

func readSnapshot(from io.Reader) (s cluster.EtcdSnapshot, err error) {
	err = json.NewDecoder(from).Decode(&s)
	return s, fault.Wrap(fault.Invalid, "read a snapshot of etcd", err)
}

// Files returns what reads the snapshots of this world.
func (*World) Files() backup.SnapshotFiles { return snapshotFiles{} }

type snapshotFiles struct{}

// Check leaves all that is not a description of this world to the product's reader of etcd's snapshots.
func (snapshotFiles) Check(ctx context.Context, write func(io.Writer) error) (cluster.EtcdSnapshot, error) {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return cluster.EtcdSnapshot{}, err
	}
	if !json.Valid(b.Bytes()) {
		return etcdfiles.Files{}.Check(ctx, write)
	}
	return readSnapshot(&b)
}

func (snapshotFiles) Raise(_ context.Context, write func(io.Writer) error, use func(io.Reader) error) error {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return err
	}
	return use(&b)
}

func (f snapshotFiles) Start(ctx context.Context, write func(io.Writer) error, due func(cluster.EtcdSnapshot) (bool, error)) error {
	has, err := f.Check(ctx, write)
	if err == nil {
		_, err = due(has)
	}
	return err
}
