package starter

import (
	"context"
	"fmt"
	"slices"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// pauseCluster lets a source begin nothing for one of its clusters.
func (a sourceCommands) pauseCluster(ctx context.Context, source, name string) error {
	return a.withSource(ctx, source, func(_ client.Client, st *store.Store, src cluster.GitSource) error {
		if err := setPaused(ctx, st, src, name, true); err != nil {
			return err
		}
		return a.done(source, "Cluster %s of source %s is paused. A change in progress continues; to stop it: %s", name, source, remedy.Cancel(name))
	})
}

// resumeCluster ends the pause of a cluster, and lets its source try again what has failed or was stopped.
func (a sourceCommands) resumeCluster(ctx context.Context, source, name string) error {
	return a.withSource(ctx, source, func(t client.Client, st *store.Store, src cluster.GitSource) error {
		if err := setPaused(ctx, st, src, name, false); err != nil {
			return err
		}
		if err := a.request(ctx, t, st, src, cluster.SourceRequest{Resume: name}); err != nil {
			return err
		}
		if a.schedule(ctx, t, source).Paused {
			return a.done(source, "Cluster %s is resumed, but all of source %s is paused; resume it with: %s", name, source, remedy.ResumeSource(source))
		}
		return a.done(source, "Cluster %s syncs from source %s; check it with: %s", name, source, remedy.ShowSource(source))
	})
}

// setPaused stores whether a cluster of a source is paused. Errors: NotFound for a name that the source does not know.
func setPaused(ctx context.Context, st *store.Store, src cluster.GitSource, name string, paused bool) error {
	if err := validName(name); err != nil {
		return err
	}
	status, err := st.Sources().Status(ctx, src)
	switch {
	case err != nil:
		return err
	case !src.Pauses(name) && !slices.ContainsFunc(status.Clusters, func(c cluster.FollowedCluster) bool { return c.Name == name }):
		return fault.New(fault.NotFound, "find cluster "+name, "source %s has no such cluster; %s lists them", src.Name, remedy.ShowSource(src.Name))
	case src.Pauses(name) == paused:
		return nil
	case paused:
		src.Paused = append(src.Paused, name)
	default:
		src.Paused = slices.DeleteFunc(src.Paused, func(n string) bool { return n == name })
	}
	return st.Sources().Put(ctx, src)
}

// tellHeld names the clusters that do not go on with their source, as far as they can be read.
func (a sourceCommands) tellHeld(ctx context.Context, st *store.Store, source string) {
	v, err := viewSource(ctx, st, source)
	if err != nil {
		return
	}
	if v.Status.Fleet.Halt.Active() {
		fmt.Fprintln(a.err, printable(sentence(haltProblem(source, v.Status.Fleet).String())))
	}
	for _, c := range v.Status.Clusters {
		state := string(c.State)
		if v.Source.Pauses(c.Name) {
			state = "paused"
		} else if c.State != cluster.FollowStopped {
			continue
		}
		fmt.Fprintf(a.err, "%s stays %s; resume it with: %s\n", c.Name, state, remedy.ResumeSourceCluster(source, c.Name))
	}
}
