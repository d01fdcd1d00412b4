package talosact

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// CheckImportResult says why a worker cannot manage a cluster.
type CheckImportResult struct {
	// Problems are the first ones; it is empty if there is none.
	Problems []string `json:"problems,omitempty"`
	// Unreachable says that the first is a lack of an answer.
	Unreachable bool `json:"unreachable,omitempty"`
}

// What does not answer is asked importTries times, since one lost packet must not end an import.
const (
	importTries = 3
	importPause = 2 * time.Second
	// mostImportProblems limits the result, since one cause may hold for every node.
	mostImportProblems = 10
)

// CheckImport proves that this worker reaches every node of an import and the Kubernetes API, and that it renders the config and has
// pinned the system that each node runs. It changes nothing.
func (i *Imports) CheckImport(ctx context.Context, in ImportInput) (out CheckImportResult, err error) {
	defer attempt.Heartbeat(ctx, "comparing the nodes with the spec")()
	found, err := i.read(ctx, in)
	if err != nil {
		return out, err
	}
	r, _, err := activities.OpenRenderer(ctx, i.Records.Store, i.Records.Configs, in.Ref, nil)
	if err != nil {
		return out, err
	}
	silent, differs := make([]string, len(found.Nodes)+1), make([]string, len(found.Nodes))
	err = attempt.Each(found.Nodes, func(at int, n cluster.NodeToImport) error {
		var f live.NodeFacts
		err := tryAgain(ctx, func() (err error) {
			f, err = activities.ReadFacts(ctx, i.Machines, r.Bundle, wire.UpgradeTarget{Node: n.AddressIn(in.Ref)})
			return err
		})
		if err != nil {
			silent[at] = fmt.Sprintf("the worker does not reach node %s on %s:50000 (%s)", n.Name, n.Address, fault.KindOf(err))
			return nil
		}
		differs[at], err = i.compare(ctx, r, n, f)
		return err
	})
	if err := tryAgain(ctx, func() error { return i.askKubernetes(ctx, in.Ref) }); err != nil {
		silent[len(found.Nodes)] = fmt.Sprintf("the worker does not reach the Kubernetes API at %s (%s)", r.Rec.Endpoint, fault.MessageOf(err))
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return out, err
	}
	silent = slices.DeleteFunc(silent, func(s string) bool { return s == "" })
	out.Problems = slices.Concat(silent, slices.DeleteFunc(differs, func(s string) bool { return s == "" }))
	if more := len(out.Problems) - mostImportProblems; more > 0 {
		out.Problems = append(out.Problems[:mostImportProblems], fmt.Sprintf("and %d more", more))
	}
	out.Unreachable = len(silent) > 0
	return out, nil
}

func tryAgain(ctx context.Context, f func() error) error {
	for try := 1; ; try++ {
		err := f()
		if err == nil || try == importTries {
			return err
		}
		select {
		case <-time.After(importPause):
		case <-ctx.Done():
			return err
		}
	}
}

func (i *Imports) askKubernetes(ctx context.Context, ref cluster.Ref) error {
	api, _, err := i.Kube.API(ctx, ref)
	if err != nil {
		return err
	}
	return activities.Ready(ctx, api)
}

// compare returns how a node differs from the record; empty if it does not.
func (i *Imports) compare(ctx context.Context, r *activities.Renderer, n cluster.NodeToImport, f live.NodeFacts) (string, error) {
	config, _, err := r.Config(ctx, n.Role, n.Record.Group, n.Name, cluster.Components{})
	if err != nil {
		return "", err
	}
	digest, err := r.Configs.Digest(config)
	switch pinned := r.Rec.Pinned.ForNode(n.Record.Group, n.Name); {
	case err != nil:
		return "", err
	case f.ConfigSHA256 != digest || f.NextConfigSHA256 != "":
		return "node " + n.Name + " has another config than the worker renders for it: it has just changed, or the worker is of another release", nil
	case f.Version != pinned.TalosVersion || r.Rec.CountedSchematic(n.Name, f.BootID, f.System()) != pinned.Schematic:
		return "node " + n.Name + " runs Talos " + imageText(f.Version, f.Schematic) + ", not " + imageText(pinned.TalosVersion, pinned.Schematic), nil
	}
	return "", nil
}

// countedSchematic returns the schematic that a node runs, as cluster.Record.CountedSchematic counts it.
func countedSchematic(rec cluster.Record, n upgradeplan.UpgradeNode) string {
	if n.Problem != "" {
		return n.Schematic
	}
	return rec.CountedSchematic(n.Name, n.BootID, cluster.System{Version: n.Talos, Build: n.Build, Schematic: n.Schematic})
}
