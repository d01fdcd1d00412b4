package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

const (
	// fleetPoll is the time between two looks at the fleet, and fleetPatience only ends a hang.
	fleetPoll     = 2 * time.Second
	fleetPatience = 30 * time.Minute
)

// fleetScene is the JSON of ichor fleet show.
type fleetScene struct {
	Commit   gitops.GitCommit
	Since    time.Time
	Halt     gitops.Halt
	Waves    []gitops.WaveSummary
	Clusters []sceneCluster
}

type sceneCluster struct {
	Name, Wave, Detail string
	Stage              gitops.FleetStage
}

func (s fleetScene) halted() bool { return s.Halt.Active() }

// awaitsApproval returns the digest of the wave whose approval is due; empty if there is none.
func (s fleetScene) awaitsApproval() string {
	if i := slices.IndexFunc(s.Waves, func(w gitops.WaveSummary) bool { return w.State == gitops.WaveApproval }); i >= 0 {
		return s.Waves[i].Digest[:12]
	}
	return ""
}

// fleetWatch prints how one fleet rollout goes on, and finds clusters that begin out of turn.
type fleetWatch struct {
	started time.Time
	// approved says that the last wave may begin.
	approved bool
	// first is the cluster that began first.
	first    string
	problems []string

	begun, done []string
	lines       map[string]string
}

func (w *fleetWatch) see(s fleetScene) {
	if w.lines == nil {
		w.lines = map[string]string{}
	}
	for _, c := range s.Clusters {
		if c.Stage == gitops.FleetDone && !slices.Contains(w.done, c.Name) {
			w.done = append(w.done, c.Name)
		}
	}
	for _, c := range s.Clusters {
		if line := strings.TrimSpace(fmt.Sprintf("%-8s %-12s %-9s %s", c.Wave, c.Name, c.Stage, c.Detail)); line != w.lines[c.Name] {
			w.lines[c.Name] = line
			say(w.started, "%s", line)
		}
		if c.Stage == gitops.FleetHeld || slices.Contains(w.begun, c.Name) {
			continue
		}
		if why := w.outOfTurn(c); why != "" {
			w.problems = append(w.problems, c.Name+" began "+why)
		}
		w.begun = append(w.begun, c.Name)
		w.first = w.begun[0]
	}
}

// outOfTurn says why a cluster must not begin now.
func (w *fleetWatch) outOfTurn(c sceneCluster) string {
	for _, earlier := range fleetMembers {
		if earlier.wave == c.Wave {
			break
		}
		if !slices.Contains(w.done, earlier.name) {
			return "before " + earlier.name + " had soaked"
		}
	}
	switch {
	case len(w.begun) > 0 && len(w.done) == 0:
		return "beside the canary"
	case c.Wave == "prod" && !w.approved:
		return "without an approval"
	}
	return ""
}

// poll runs a command with JSON output until done accepts that.
func poll[T any](ctx context.Context, f *fleetDemo, done func(T) (bool, error), args ...string) (last T, err error) {
	ctx, cancel := context.WithTimeout(ctx, fleetPatience)
	defer cancel()
	for {
		var now T
		out, err := f.output(ctx, f.sys, append(args, "-o", "json")...)
		if err != nil {
			return last, err
		}
		if err := json.Unmarshal(out, &now); err != nil {
			return last, err
		}
		if ok, err := done(now); ok || err != nil {
			return now, err
		}
		select {
		case <-ctx.Done():
			return now, fmt.Errorf("no further progress than:\n%s%w", out, ctx.Err())
		case <-time.After(fleetPoll):
		}
	}
}

// follow shows the fleet at the newest commit until done accepts it.
func (f *fleetDemo) follow(ctx context.Context, w *fleetWatch, done func(fleetScene) bool) (fleetScene, error) {
	return poll(ctx, f, func(s fleetScene) (bool, error) {
		if s.Commit.ID != f.head {
			return false, nil
		}
		w.see(s)
		return done(s), nil
	}, "fleet", "show", fleetSource)
}

// awaitCreated shows the states of the clusters until all exist. New clusters wait for no wave.
func (f *fleetDemo) awaitCreated(ctx context.Context) error {
	states := map[string]gitops.FollowState{}
	_, err := poll(ctx, f, func(v struct{ Status gitops.SourceStatus }) (bool, error) {
		applied := 0
		for _, c := range v.Status.Clusters {
			if states[c.Name] != c.State {
				states[c.Name] = c.State
				say(f.started, "%-12s %s", c.Name, c.State)
			}
			if c.State == gitops.FollowApplied {
				applied++
			} else if c.State.Settled() {
				return false, fmt.Errorf("%s is %s: %s", c.File, c.State, c.Message)
			}
		}
		return applied == len(fleetMembers), nil
	}, "source", "show", fleetSource)
	return err
}
