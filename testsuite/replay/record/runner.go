package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/replay"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// runner runs commands on the system, waits for its states, and injects faults.
type runner struct {
	*stack.Stack
	temporal client.Client
	home     stack.Cloud
	// reference is the credentials' reference in specs.
	reference string
	root      string
	dir       string // for files, removed in the end
	prefix    string // the first two octets of the machines' addresses, unless another system has them
	// worker is the one that is started first.
	worker *proc.Process
	// released says that it runs the programs of a release, which refuse newer fields.
	released bool
}

// spec is the smallest cluster, with a secret in each field that may hold one.
func (r *runner) spec(name string) (cluster.Cluster, error) {
	c, err := r.home.Spec(r.root, name)
	if err != nil {
		return c, err
	}
	c = r.home.Small(c)
	c.Spec.Cloud.Credentials, c.Spec.Cloud.ShareCredentials = r.reference, c.Spec.Cloud.ShareCredentials && !r.released
	c.Spec.Talos.Patches = []cluster.Source{{Inline: "machine: {env: {CANARY: " + replay.PlantedSecrets["an inline patch"] + "}}"}}
	c.Spec.Manifests = append(c.Spec.Manifests, cluster.Manifest{Name: "canary", Source: cluster.Source{
		Inline: "{apiVersion: v1, kind: ConfigMap, metadata: {name: canary, namespace: default}, data: {note: " +
			replay.PlantedSecrets["an inline manifest"] + "}}",
	}})
	c.Spec.Secrets = append(c.Spec.Secrets, cluster.KubeSecret{Namespace: "default", Name: "canary", Key: "env", From: "env:CANARY_ENV"})
	return c, nil
}

// ichor runs the command line, which must end with the code.
func (r *runner) ichor(ctx context.Context, code int, args ...string) error {
	res, err := r.Ichor(ctx, args...)
	if err != nil {
		return err
	}
	if res.Code != code {
		return fmt.Errorf("ichor %v: %s", args, res)
	}
	return nil
}

func (r *runner) provision(ctx context.Context, code int, c cluster.Cluster, more ...string) error {
	file, err := r.WriteSpec(c)
	if err != nil {
		return err
	}
	return r.ichor(ctx, code, append([]string{"provision", "-f", file}, more...)...)
}

// at waits until a run is at a step.
func (r *runner) at(ctx context.Context, name, step string) error {
	return r.until(ctx, name, func(p api.Progress) bool {
		return slices.ContainsFunc(p.Steps, func(s api.StepStatus) bool { return s.Name == step && s.State != api.StepPending })
	})
}

// untilBlocked waits until a run is blocked for its credentials.
func (r *runner) untilBlocked(ctx context.Context, name string) error {
	return r.until(ctx, name, func(p api.Progress) bool { return p.Kind == api.TypeDeleteCluster && p.Blocked != "" })
}

// waitTimeout limits every wait.
const waitTimeout = 2 * time.Minute

// until queries the progress of a cluster's latest run until ok returns true.
func (r *runner) until(ctx context.Context, name string, ok func(api.Progress) bool) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		var p api.Progress
		v, err := r.temporal.QueryWorkflow(ctx, cluster.LifecycleID(name), "", api.QueryProgress)
		if err == nil && v.Get(&p) == nil && ok(p) {
			return nil
		}
	}
	return fmt.Errorf("cluster %s did not reach the state to record: %w", name, ctx.Err())
}

// groupIs queries the status of a node group until ok returns true.
func (r *runner) groupIs(ctx context.Context, id string, ok func(api.GroupStatus) bool) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		var s api.GroupStatus
		v, err := r.temporal.QueryWorkflow(ctx, id, "", api.QueryGroup)
		if err == nil && v.Get(&s) == nil && ok(s) {
			return nil
		}
	}
	return fmt.Errorf("%s did not reach the state to record: %w", id, ctx.Err())
}
