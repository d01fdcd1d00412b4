package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// The new versions. The old ones are in examples/upgrade/demo.yaml.
const (
	toTalos      = "v1.14.1"
	toKubernetes = "v1.36.3"
)

var toExtensions = []string{"siderolabs/qemu-guest-agent", "siderolabs/util-linux-tools"}

// The workload has pods of one core, three of which fit on a worker, so that six need two of three workers and ten need
// a fourth. Nine would need a fourth only while a worker is cordoned and Ready, since the autoscaler treats a rebooting
// worker as a starting one and waits. The budget allows one eviction at a time.
const (
	podCPU      = "1"
	podsBefore  = 6
	podsAfter   = 10
	podsAtLeast = 5
)

// upgradeTimeout limits everything after provisioning.
const upgradeTimeout = 20 * time.Minute

// upgrade provisions a cluster with old versions and a workload with a disruption budget, and upgrades it while the real
// Cluster Autoscaler adds a node. It watches the cluster's API all the time and reports violations. It stops everything in
// the end.
func (d demo) upgrade(ctx context.Context) error {
	return d.session(ctx, func(sys *system) error {
		if err := d.refused(ctx, sys); err != nil {
			return err
		}
		config, api, err := d.api()
		if err != nil {
			return err
		}
		// The autoscaler scales down after its default times, minutes, so that its new node stays.
		pair, err := d.pair(ctx, sys)
		for _, p := range pair {
			defer func() { _ = p.Stop() }() // it is told to end; how it does says nothing
		}
		if err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, upgradeTimeout)
		defer cancel()
		return d.roll(limited, sys, config, api, pair)
	})
}

// roll runs the upgrade and the changes of the workload.
func (d demo) roll(ctx context.Context, sys *system, config *rest.Config, api kubernetes.Interface, pair []*proc.Process) error {
	if err := d.guarded(ctx, api); err != nil {
		return err
	}
	w, err := newWatch(ctx, config)
	if err != nil {
		return err
	}
	defer w.close()
	if err := w.until(ctx, "the workload is available", func(s seen) bool { return s.ready == podsBefore }); err != nil {
		return err
	}
	fmt.Printf("\n%d pods run under a budget that demands %d; the Cluster Autoscaler runs. The plan:\n\n", podsBefore, podsAtLeast)
	change := []string{
		"upgrade", "demo", "--talos", toTalos, "--extensions", strings.Join(toExtensions, ","), "--kubernetes", toKubernetes,
		"--strategy", filepath.Join("examples", "upgrade", "demo-strategy.yaml"),
	}
	if err := d.ichor(ctx, sys, append(slices.Clone(change), "--dry-run")...); err != nil {
		return err
	}
	fmt.Printf("\nWatch it: %s/namespaces/default/workflows/cluster%%2Fdemo%%2Flifecycle\n\n", sys.UI)

	if err := quorum.Reset(ctx, sys.value("CLOUDSCALE_API_URL")); err != nil {
		return err
	}
	started := time.Now()
	w.begin()
	done := make(chan error, 1)
	go func() { done <- d.plain(ctx, sys, change...) }()
	added, err := d.midway(ctx, api, w, started, done)
	if err != nil {
		return err
	}
	took := time.Since(started)
	if err := d.settled(ctx, w); err != nil {
		return err
	}
	if err := w.end(ctx); err != nil {
		return err
	}
	return d.check(ctx, sys, w, added, took, pair)
}

// midway scales the workload up while the first worker is upgraded, and waits for the end of the upgrade. It returns the
// time of the change.
func (d demo) midway(ctx context.Context, api kubernetes.Interface, w *watch, started time.Time, done <-chan error) (grew time.Time, err error) {
	ended := func(err error) error {
		return errors.Join(errors.New("the upgrade ended too early"), err)
	}
	for grew.IsZero() {
		select {
		case err := <-done:
			return grew, ended(err)
		case <-time.After(interval):
		}
		name := w.atWork()
		if name == "" {
			continue
		}
		if err := d.resize(ctx, api, podsAfter); err != nil {
			return grew, err
		}
		grew = time.Now()
		say(started, "%s is cordoned; the deployment is scaled from %d to %d pods, which have no room on three workers", name, podsBefore, podsAfter)
	}
	told := map[string]bool{}
	for {
		for _, n := range w.newcomers() {
			if !told[n.Name] {
				told[n.Name] = true
				say(started, "%s is new, made for the autoscaler: born with %s, kubelet %s", n.Name, n.Status.NodeInfo.OSImage,
					n.Status.NodeInfo.KubeletVersion)
			}
		}
		select {
		case err := <-done:
			return grew, err
		case <-time.After(interval):
		}
	}
}

// settled waits until the workload runs in full.
func (d demo) settled(ctx context.Context, w *watch) error {
	return w.until(ctx, "all pods are available", func(s seen) bool { return s.ready == podsAfter })
}

// isWorker says whether a node is for the workload.
func isWorker(n corev1.Node) bool { return n.Labels[workloadLabel] == workload }
