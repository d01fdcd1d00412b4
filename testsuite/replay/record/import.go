package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const imported = "imported"

// moveIn records the import of a cluster that Ichor has not created, and its release.
func (r *recorder) moveIn(ctx context.Context) error {
	id, spec := cluster.LifecycleID(imported), filepath.Join(imported, "cluster.yaml")
	ichor := func(args ...string) func(context.Context) error {
		return func(ctx context.Context) error { return r.ichor(ctx, codeOK, args...) }
	}
	return all(ctx,
		r.installPlainly,
		repeating(ichor("import", imported, "--talosconfig", "talosconfig", "--out", imported)), // until the nodes are ready
		ichor("import", "-f", spec, "--talosconfig", "talosconfig"),
		r.saving("import", id),
		ichor("export", imported, "--unmanage", "--yes", "--out", "exported"),
		r.saving("release-imported", id),
		r.saving("group-imported", cluster.GroupID(imported, "workers")),
	)
}

// installPlainly gives two machines the configs of talosctl gen config, and bootstraps the first.
func (r *runner) installPlainly(ctx context.Context) error {
	const version = "v1.14.1"
	const installer = "factory.talos.dev/metal-installer/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba:" + version
	pool, err := stack.StartMachines(ctx, r.CloudURL, 2, version)
	if err != nil {
		return err
	}
	plane, worker := pool.Machines[0].Address, pool.Machines[1].Address
	in, err := generate.NewInput("home", "https://"+plane+":6443", "1.36.3", generate.WithEndpointList([]string{plane}), generate.WithClusterDiscovery(true),
		generate.WithInstallDisk("/dev/sdb"), generate.WithInstallImage(installer))
	if err != nil {
		return err
	}
	if err := writePlain(in, r.dir); err != nil {
		return err
	}
	talosctl := func(args ...string) func(context.Context) error {
		return repeating(func(ctx context.Context) error {
			res, err := r.Tool(ctx, []string{"TALOSCONFIG=talosconfig"}, "talosctl", args...)
			if err == nil && res.Code != codeOK {
				err = fmt.Errorf("talosctl %v: %s", args, res)
			}
			return err
		})
	}
	return all(ctx,
		talosctl("apply-config", "--insecure", "--nodes", plane, "--file", "controlplane.yaml"),
		talosctl("apply-config", "--insecure", "--nodes", worker, "--file", "worker.yaml"),
		talosctl("bootstrap", "--nodes", plane),
	)
}

// writePlain writes the files of talosctl gen config.
func writePlain(in *generate.Input, dir string) error {
	for _, kind := range []machine.Type{machine.TypeControlPlane, machine.TypeWorker} {
		cfg, err := in.Config(kind)
		if err != nil {
			return err
		}
		body, err := cfg.Bytes()
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, kind.String()+".yaml"), body, 0o600); err != nil {
			return err
		}
	}
	login, err := in.Talosconfig()
	if err != nil {
		return err
	}
	return login.Save(filepath.Join(dir, "talosconfig"))
}

// repeating tries a step until it succeeds.
func repeating(step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for end := time.Now().Add(waitTimeout); ; time.Sleep(time.Second) {
			if err := step(ctx); err == nil || ctx.Err() != nil || time.Now().After(end) {
				return err
			}
		}
	}
}
