package activities

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Serving returns why a node is not seen to work in its current boot and with its current config: its Node object, the
// components of a control plane with their work, and these DaemonSets. It waits for the renewal of leases.
func (k *KubeClients) Serving(ctx context.Context, ref cluster.Ref, t wire.UpgradeTarget, daemonSets []string) (missing string, err error) {
	rec, bundle, err := OpenCluster(ctx, k.Store, ref)
	if err != nil {
		return "", err
	}
	boot, missing, err := k.PodsServing(ctx, ref, bundle, t, daemonSets)
	if _, serves := boot.StaticPods[upgradeplan.ComponentAPIServer]; err != nil || missing != "" || !serves {
		return missing, err
	}
	return k.workLacks(ctx, rec, bundle, t.Node, boot.Elections)
}

// PodsServing is Serving without the work of a control plane.
//
// Being ready does not show that pods work. Kubernetes keeps the statuses of a node and its pods across a reboot until the
// kubelet replaces them, and Talos does not miss a static pod that has no status yet.
func (k *KubeClients) PodsServing(
	ctx context.Context, ref cluster.Ref, bundle secrets.Value, t wire.UpgradeTarget, daemonSets []string,
) (boot live.NodeBoot, missing string, err error) {
	reading, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	if boot, err = k.Machines.Boot(reading, bundle, t.Node.Address); err != nil {
		return boot, "its machine API does not report its current boot", err
	}
	node, missing, err := k.NodeReady(ctx, NodeWorkInput{Ref: ref, Target: t})
	if err != nil || missing != "" {
		return boot, missing, err
	}
	if node.BootID != boot.ID {
		return boot, "its kubelet has not reported since the reboot", nil
	}
	pods, err := k.systemPods(ctx, ref, t.Node.Name)
	if err != nil {
		return boot, APISilent, err
	}
	var all []string
	lacks := podsLack(boot, pods, daemonSets)
	for _, of := range slices.Sorted(maps.Keys(lacks)) {
		all = append(all, of+" "+lacks[of])
	}
	return boot, strings.Join(all, ", "), nil
}

// podsLack returns the components and DaemonSets that have no working pod, with the reason of each.
func podsLack(boot live.NodeBoot, pods []live.SystemPod, daemonSets []string) map[string]string {
	lacks := map[string]string{}
	for name := range boot.StaticPods {
		lacks[name] = "has no pod"
	}
	var works []string
	for _, p := range pods {
		versions, component := boot.StaticPods[p.Of]
		current := true
		for key, version := range versions {
			current = current && p.Annotations[key] == version
		}
		switch {
		case !component && !slices.Contains(daemonSets, p.Of):
		case p.Lacks != "" && p.Exit != "":
			lacks[p.Of] = p.Lacks + " after " + p.Exit
		case p.Lacks != "":
			lacks[p.Of] = p.Lacks
		case p.Started.Before(boot.Since):
			lacks[p.Of] = "has not started since the reboot"
		case !current:
			lacks[p.Of] = "has not started with its current config and secrets"
		default:
			works = append(works, p.Of)
		}
	}
	maps.DeleteFunc(lacks, func(of, _ string) bool { return slices.Contains(works, of) })
	return lacks
}

func (k *KubeClients) systemPods(ctx context.Context, ref cluster.Ref, node string) (pods []live.SystemPod, err error) {
	err = k.OnNode(ctx, NodeWorkInput{Ref: ref}, func(ctx context.Context, api KubeAPI) error {
		pods, err = api.SystemPods(ctx, node)
		return err
	})
	return pods, err
}

// WorkingDaemonSets returns the system's DaemonSets that have a working pod on a node.
func (k *KubeClients) WorkingDaemonSets(ctx context.Context, ref cluster.Ref, node string) (working []string, err error) {
	pods, err := k.systemPods(ctx, ref, node)
	for _, p := range pods {
		if !p.Static && p.Lacks == "" {
			working = append(working, p.Of)
		}
	}
	return working, err
}

// NodeReady reads the Node object of a target, and returns why it is not ready.
func (k *KubeClients) NodeReady(ctx context.Context, in NodeWorkInput) (live.KubeNode, string, error) {
	api, rec, err := k.API(ctx, in.Ref)
	if err != nil {
		return live.KubeNode{}, APISilent, err
	}
	reading, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	o, err := api.GetNode(reading, in.Target.Node.Name)
	switch {
	case fault.Is(err, fault.NotFound):
		return o, "it has no Node object", nil
	case err != nil:
		return o, k.WhySilent(ctx, rec), err
	case !o.Ready:
		return o, "its node is not Ready: " + o.Reason, nil
	}
	return o, "", nil
}
