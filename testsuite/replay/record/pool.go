package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// whatPool is the scenario on a pool of machines without a spare.
const whatPool = "pool"

// pool records nodes that are reinstalled by a command and by a setting, and changes while a machine is dead.
func (r *recorder) pool(ctx context.Context) error {
	const (
		name, file = "home", "home.yaml"
		smaller    = "patches: [{inline: '{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {maxSize: 8GB}}'}]\n      "
		sysctl     = "\n    patches: [{inline: 'machine: {sysctls: {vm.swappiness: \"7\"}}'}]"
	)
	pool, err := stack.StartMachines(ctx, r.CloudURL, 4, "v1.14.1")
	if err != nil {
		return err
	}
	ichor := func(code int, args ...string) func(context.Context) error {
		return func(ctx context.Context) error { return r.ichor(ctx, code, args...) }
	}
	id, apply := cluster.LifecycleID(name), []string{"apply", "-f", file, "--yes"}
	return all(ctx,
		ichor(codeOK, append([]string{"init", name}, pool.InitFlags()...)...),
		ichor(codeOK, apply...),
		ichor(codeOK, "replace", name, "node-000004"),
		r.savingWith("replace-worker", id, "FindMachineFaults"),
		ichor(codeOK, "replace", name, "node-000003"),
		r.savingWith("replace-control-plane", id, "PrepareReplacement"),
		r.editing(file, "min: 1", smaller+"min: 1"),
		ichor(codeOK, apply...),
		r.saving("apply-in-place", id),
		r.saving("group", cluster.GroupID(name, "general")),

		func(ctx context.Context) error { return r.Power(ctx, pool.Machines[3], "off") },
		r.editing("pool.yaml", "flavor: worker", "flavor: worker\n      dataDisksFor: "+name),
		ichor(codeOK, apply...),
		r.saving("apply-past-dead", id),
		r.editing(file, "min: 1", "min: 0"),
		r.editing(file, "  controlPlane:", "  controlPlane:"+sysctl),
		ichor(codeConflict, apply...),
		r.savingWith("apply-refused", id, "UpdateRecord"),
		r.editing(file, sysctl, ""),
		r.editing(file, "replicas: 3", "replicas: 1"),
		ichor(codeOK, apply...),
		r.savingWith("apply-fewer", id, "FindMachineFaults"),
	)
}

// editing replaces the first occurrence of a text in a file that ichor init has written.
func (r *runner) editing(file, old, text string) func(context.Context) error {
	return func(context.Context) error {
		body, err := os.ReadFile(filepath.Join(r.dir, file))
		if err != nil {
			return err
		}
		before, after, found := strings.Cut(string(body), old)
		if !found {
			return fmt.Errorf("%s lacks %q", file, old)
		}
		return os.WriteFile(filepath.Join(r.dir, file), []byte(before+text+after), 0o600)
	}
}

// savingWith is saving for a run that must have scheduled an activity. A recording without it would replay as well.
func (r *recorder) savingWith(file, id, activity string) func(context.Context) error {
	return func(ctx context.Context) error {
		for it := r.temporal.GetWorkflowHistory(ctx, id, "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); it.HasNext(); {
			e, err := it.Next()
			if err != nil {
				return fmt.Errorf("history of %s: %w", id, err)
			}
			if e.GetActivityTaskScheduledEventAttributes().GetActivityType().GetName() == activity {
				return r.keepRun(ctx, file, id)
			}
		}
		return fmt.Errorf("%s has not scheduled %s", id, activity)
	}
}
