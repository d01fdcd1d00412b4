package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// EditedName is the name of the cluster of an Edited.
const EditedName = "changes"

// Edited is a cluster that follows its file.
type Edited struct {
	*System
	Path     string // of the file
	Strategy string // a file with no waits other than those for nodes
	// Cluster is what the file says.
	Cluster cluster.Cluster
}

// NewEdited prepares the files of a cluster that does not exist yet.
func NewEdited(s *System) *Edited {
	s.T.Helper()
	return &Edited{System: s, Path: filepath.Join(s.Dir(), "cluster.json"), Strategy: s.File("stable: 1ms\n")}
}

// Run runs a step as a subtest, and ends the test if it fails.
func (e *Edited) Run(t *testing.T, name string, step func(e *Edited)) {
	stack.Step(t, name, func(t *testing.T) {
		e.On(t)
		step(e)
	})
}

// Save writes the file.
func (e *Edited) Save(c cluster.Cluster) {
	e.T.Helper()
	e.Cluster = c
	body, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = os.WriteFile(e.Path, body, 0o600)
	}
	if err != nil {
		e.T.Fatal(err)
	}
}

// Edit changes the file.
func (e *Edited) Edit(change func(s *cluster.Spec)) {
	e.T.Helper()
	c := Copied(e.Cluster)
	change(&c.Spec)
	e.Save(c)
}

// Command is how the file is applied.
func (e *Edited) Command(flags ...string) []string {
	return append([]string{"apply", "-f", e.Path, "--yes", "--strategy", e.Strategy}, flags...)
}

// Apply brings the cluster to what the file says.
func (e *Edited) Apply(texts []string, flags ...string) {
	e.T.Helper()
	e.Ichor(OK, texts, e.Command(flags...)...)
}

// Begin runs the command line while the test continues, and waits until it has started a run.
func (e *Edited) Begin(args ...string) <-chan stack.Result {
	e.T.Helper()
	out := e.Background(args...)
	e.Until("it has begun", func() bool {
		d, err := e.Temporal.DescribeWorkflowExecution(e.T.Context(), cluster.LifecycleID(EditedName), "")
		return err == nil && api.Running(d.GetWorkflowExecutionInfo().GetStatus())
	})
	return out
}

// WantNothingToDo applies the file once more.
func (e *Edited) WantNothingToDo() {
	e.T.Helper()
	e.Ichor(OK, []string{"nothing was changed"}, "apply", "-f", e.Path)
}

// WantKept requires that the machines are still there, and have booted as often as before.
func (e *Edited) WantKept(before map[string]stack.Resource, boots map[string][]string) {
	e.T.Helper()
	now, booted := e.MachinesOf(EditedName), e.AllBoots(EditedName)
	for name, m := range before {
		if now[name].ID != m.ID || !slices.Equal(booted[name], boots[name]) {
			e.T.Errorf("%s was %s and had booted %q, now it is %s with %q", name, m.ID, boots[name], now[name].ID, booted[name])
		}
	}
}

// WantMachines requires that the group "general" has so many machines with the flavor of the file, and none of the old
// ones.
func (e *Edited) WantMachines(count int, old []string) {
	e.T.Helper()
	now, flavor := e.NodesOf(EditedName, "general"), e.Cluster.Spec.NodeGroups[0].Flavor
	if len(now) != count || slices.ContainsFunc(now, func(n string) bool { return slices.Contains(old, n) }) {
		promise.NoSurplus.If(len(now) > count).Errorf(e.T, "the group has %v, want %d new machines; it had %v", now, count, old)
	}
	machines := e.MachinesOf(EditedName)
	for _, n := range now {
		if machines[n].Detail != flavor {
			e.T.Errorf("%s has the flavor %s, want %s", n, machines[n].Detail, flavor)
		}
	}
	e.WantReleased(EditedName)
}
