package main

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// begun is a cluster whose provisioning waits for credentials, and undone one whose provisioning was
// rolled back.
const (
	begun  = "begun"
	undone = "undone"
)

// running records workflows that still run: an upgrade that is blocked at a node, a group that gets no
// machine, an idle group, and a provisioning that waits for credentials. A newer worker finds such
// runs in an installation.
func (r *recorder) running(ctx context.Context) error {
	c, err := r.spec(rolled)
	if err != nil {
		return err
	}
	one := 1
	c.Spec.Talos.Version, c.Spec.Kubernetes.Version = "v1.13.9", "v1.35.2"
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1]
	ng := &c.Spec.NodeGroups[0]
	ng.Min, ng.Max, ng.Count = 0, 5, &one
	half, err := r.spec(begun)
	if err != nil {
		return err
	}
	gone, err := r.spec(undone)
	if err != nil {
		return err
	}
	strategy := upgradeplan.UpgradeStrategy{SingleControlPlane: true, Stable: cluster.Duration(time.Millisecond)}
	upgrade := func(change wire.UpgradeChange) api.UpgradeInput {
		return api.UpgradeInput{UpgradeChange: change, Strategy: strategy}
	}
	group := cluster.GroupID(rolled, ng.Name)
	return all(ctx,
		func(ctx context.Context) error { return r.full(ctx, "-cp-") },
		func(ctx context.Context) error { return r.provision(ctx, codeFailed, gone) },
		r.ClearFaults,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		r.rolling("upgrade-before", upgrade(wire.UpgradeChange{Extensions: []string{"siderolabs/qemu-guest-agent"}}), ended),
		func(ctx context.Context) error { return r.breakInstaller(ctx, "-"+ng.Name+"-", 7) },
		r.rolling("upgrade-parked", upgrade(wire.UpgradeChange{TalosVersion: "v1.14.1"}), nil,
			r.rollIs(func(s api.UpgradeStatus) bool { return s.Blocked != "" })),
		func(ctx context.Context) error { return r.keepFailed(ctx, "upgrade-node-parked") },
		func(ctx context.Context) error { return r.full(ctx, "-"+ng.Name+"-") },
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "scale", rolled+"/"+ng.Name, "--to", "2") },
		func(ctx context.Context) error {
			return r.groupIs(ctx, group, func(s api.GroupStatus) bool { return phases(s)[api.MemberFailed] == 1 })
		},
		r.saving("group-waiting", group),
		r.saving("group-idle", cluster.GroupID(rolled, cluster.ControlPlaneGroup)),
		func(ctx context.Context) error {
			_, err := r.Fault(ctx, r.home.Unauthorized(r.home.Routes.LoadBalancer))
			return err
		},
		func(ctx context.Context) error { return r.provision(ctx, codeOK, half, "--detach") },
		func(ctx context.Context) error {
			return r.until(ctx, begun, func(p api.Progress) bool { return p.Blocked != "" })
		},
		r.saving("provision-parked", cluster.LifecycleID(begun)),
	)
}

// keepState copies the state of an installation after everything has stopped: the store with its key, and
// Temporal's database.
func keepState(from, to string) error {
	if info, err := os.Stat(filepath.Join(from, "temporal.db-wal")); err == nil && info.Size() > 0 {
		return errors.New("a part of Temporal's database is still in its log")
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.CopyFS(filepath.Join(to, "store"), os.DirFS(filepath.Join(from, "store"))); err != nil {
		return err
	}
	key, err := os.ReadFile(filepath.Join(from, "store.key"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(to, "store.key"), key, 0o600); err != nil {
		return err
	}
	return pack(filepath.Join(from, "temporal.db"), filepath.Join(to, "temporal.db.gz"))
}

func pack(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // opened for reading
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	z, err := gzip.NewWriterLevel(out, gzip.BestCompression)
	if err != nil {
		return err
	}
	if _, err := io.Copy(z, in); err != nil {
		return fmt.Errorf("pack %s: %w", from, err)
	}
	return z.Close()
}
