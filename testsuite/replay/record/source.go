package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/replay"
)

// source records how a cluster of a Git repository is created, and what the next runs find.
func (r *recorder) source(ctx context.Context) (err error) {
	const name = "followed"
	git, err := gitserver.Start(ctx, filepath.Join(r.dir, "git"), replay.PlantedSecrets["a secret from the environment"])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, git.Close()) }()
	c, allowed, err := r.gitSpec(name)
	if err != nil {
		return err
	}
	body, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	if _, err := git.Push(ctx, map[string]string{name + ".yaml": string(body)}); err != nil {
		return err
	}
	return all(ctx,
		func(ctx context.Context) error {
			return r.ichor(ctx, codeOK, "source", "add", "fleet", "--repository", git.URL, "--login", "env:CANARY_ENV",
				"--allow", allowed, "--every", "10h")
		},
		r.following("source-begins", 1),
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "watch", name) },
		r.saving("source-apply", cluster.LifecycleID(name)),
		func(ctx context.Context) error {
			return r.temporal.ScheduleClient().GetHandle(ctx, cluster.GitSourceID("fleet")).Trigger(ctx, client.ScheduleTriggerOptions{})
		},
		r.following("source-reports", 2),
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "source", "remove", "fleet") },
		r.deleting(name),
	)
}

// gitSpec returns a spec that needs no other file, and the value of --allow for it.
func (r *runner) gitSpec(name string) (cluster.Cluster, string, error) {
	c, err := r.spec(name)
	if err != nil {
		return c, "", err
	}
	for i, m := range c.Spec.Manifests {
		if m.File != "" {
			body, err := os.ReadFile(m.File)
			if err != nil {
				return c, "", err
			}
			c.Spec.Manifests[i].Source = cluster.Source{Inline: string(body)}
		}
	}
	allowed := []string{c.Spec.Cloud.Credentials}
	for _, s := range c.Spec.Secrets {
		allowed = append(allowed, s.From)
	}
	return c, strings.Join(allowed, ","), nil
}

// following keeps the nth run of the source's schedule.
func (r *recorder) following(file string, nth int) func(context.Context) error {
	return func(ctx context.Context) error {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			d, err := r.temporal.ScheduleClient().GetHandle(ctx, cluster.GitSourceID("fleet")).Describe(ctx)
			if err != nil {
				return err
			}
			if len(d.Info.RecentActions) < nth {
				continue
			}
			run := d.Info.RecentActions[nth-1].StartWorkflowResult
			r.keeps = append(r.keeps, kept{file, run.WorkflowID, run.FirstExecutionRunID})
			return r.temporal.GetWorkflow(ctx, run.WorkflowID, run.FirstExecutionRunID).Get(ctx, nil)
		}
		return ctx.Err()
	}
}
