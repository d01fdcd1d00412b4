package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var (
	// disruptiveActivities cordon, drain or reboot nodes, restart workloads or delete machines, or have a node group do so.
	disruptiveActivities = strings.Fields(`ApplyMachineConfig CordonNode DeleteMachine DeleteMachines DrainForWork DrainNode EvictOldPods HandOverLeases HoldNode
		LeaveControlPlane RebootNode RemoveEtcdMember ReplaceMember RestartClients RestartKine RestartSilentMachine RestoreEtcd RollbackNode
		CloseReplica PlaceDaemonSets StopControlPlanes UpgradeTalosWhole`)
	// disruptiveMessages are the signals and child workflows that do so.
	disruptiveMessages = strings.Fields("SignalDeleteNodes SignalEnd SignalSetTarget TypeUpgradeNode UpgradeNode")
	// disruptiveCalls are the methods of clients that do so.
	disruptiveCalls = strings.Fields(`CordonForRemoval CordonNode DeleteMachine DrainRound EvictOldPods HoldNode PlaceDaemonSets Reboot RemoveMember
		RestartClients RestartMachine RevokeLease Rollback Shutdown UpgradeWhole`)
	// harmlessActivities make such a call, but not for a node that serves.
	harmlessActivities = map[string]string{
		"WaitEtcd":      "it reboots a new control plane that runs no etcd",
		"ApplyAddons":   "it places the DaemonSets of a cluster that is being created",
		"InspectGroup":  "it finishes the deletion of a machine of a pool that was off",
		"FindOrphans":   "as InspectGroup",
		"MonitorGroups": "as InspectGroup",
	}
	// admittedElsewhere are the functions that may go on with a disruption without its limits.
	admittedElsewhere = map[string]string{
		"workflows/upgrade.RunNode":       "it starts the workflow of a node after Admit",
		"workflows/upgrade.disruption":    "RunNode has admitted the work on the node",
		"workflows/nodegroup.removalOf":   "the removal of the member cannot be taken back",
		"workflows/nodegroup.ending":      "EndGroup has admitted the deletion",
		"workflows/apply.placeNewObjects": "it finishes the rollout of addons, which no limit binds",
		"workflows/apply.awaitEnded":      "the group deletes its machines already",
	}
)

// eachFile calls visit for the product's files in a folder and below, with the path of their package.
func eachFile(t *testing.T, folder string, visit func(pkg string, files *token.FileSet, f *ast.File)) {
	t.Helper()
	for _, pattern := range []string{"*.go", "*/*.go"} {
		names, err := filepath.Glob(filepath.Join(root(t), folder, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			files := token.NewFileSet()
			f, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			visit(strings.TrimPrefix(filepath.Dir(name), root(t)+"/"), files, f)
		}
	}
}

// TestDisruptionsPassTheirLimits finds workflows that disrupt nodes without runbook.Disruption.
func TestDisruptionsPassTheirLimits(t *testing.T) {
	unused := maps.Clone(admittedElsewhere)
	eachFile(t, "workflows", func(pkg string, files *token.FileSet, f *ast.File) {
		for _, b := range bypasses(f) {
			if delete(unused, pkg+"."+b.function); admittedElsewhere[pkg+"."+b.function] == "" {
				t.Errorf("%s: %s is a disruption that ignores pause, windows and approval; use workflows/runbook/disruption.go", files.Position(b.at), b.what)
			}
		}
	})
	for function := range unused {
		t.Errorf("%s needs no exception", function)
	}
}

func TestBypassedLimitsAreFound(t *testing.T) {
	const source = `package p
func a() { runbook.Do(ctx, &c, opts, runbook.A.Talos.RebootNode, in) }
func b() { workflow.ExecuteActivity(ctx, A.Kube.DrainNode, in) }
func c() { workflow.ExecuteActivity(ctx, "DeleteMachine", in) }
func d() { drain := runbook.A.Kube.DrainNode; runbook.Call(ctx, &c, opts, drain, in) }
func e() { workflow.SignalExternalWorkflow(ctx, id, "", api.SignalSetTarget, req) }
func f() { workflow.ExecuteChildWorkflow(ctx, upgrade.UpgradeNode, in) }
func g() { runbook.DoDisruptive(ctx, c.Continued(plan.ForChange), opts, runbook.A.Talos.RebootNode, in) }
var h = runbook.A.Cloud.DeleteMachines
func fine() {
	runbook.DoDisruptive(ctx, x, opts, runbook.A.Talos.RebootNode, in)
	runbook.Call(ctx, &c, opts, runbook.A.Talos.ObserveNodes, in)
	x.Signal(ctx, id, api.SignalEnd, req)
	l.DeleteMachines(ctx, x, machines, true)
}
`
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, b := range bypasses(f) {
		lines = append(lines, files.Position(b.at).Line)
	}
	if !slices.Equal(lines, []int{2, 3, 4, 5, 6, 7, 8, 9}) {
		t.Errorf("found in lines %v", lines)
	}
}

type bypass struct {
	at             token.Pos
	function, what string
}

// bypasses finds disruptive activities that are no argument of CallDisruptive or DoDisruptive, disruptive messages that the SDK is given,
// and calls of Continued.
func bypasses(f *ast.File) (out []bypass) {
	for _, d := range f.Decls {
		function, admitted := "", map[ast.Node]bool{}
		if fn, ok := d.(*ast.FuncDecl); ok {
			function = fn.Name.Name
		}
		ast.Inspect(d, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && strings.HasSuffix(nameOf(call.Fun), "Disruptive") && len(call.Args) > 3 {
				admitted[call.Args[3]] = true
			}
			if what := disruptionIn(n); what != "" && !admitted[n] {
				out = append(out, bypass{n.Pos(), function, what})
			}
			return true
		})
	}
	return out
}

// disruptionIn names the disruption that a node of the syntax tree stands for; it is empty for other nodes.
func disruptionIn(n ast.Node) string {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		if holder, ok := n.X.(*ast.SelectorExpr); ok && nameOf(holder.X) == "A" && slices.Contains(disruptiveActivities, n.Sel.Name) {
			return n.Sel.Name
		}
	case *ast.CallExpr:
		switch nameOf(n.Fun) {
		case "Continued":
			return "Continued"
		case "ExecuteActivity", "ExecuteLocalActivity", "ExecuteChildWorkflow", "SignalExternalWorkflow":
			for _, arg := range n.Args {
				if text, ok := arg.(*ast.BasicLit); ok && slices.Contains(disruptiveActivities, strings.Trim(text.Value, "`\"")) {
					return text.Value
				}
				if slices.Contains(disruptiveMessages, nameOf(arg)) {
					return nameOf(arg)
				}
			}
		}
	}
	return ""
}

// qualified tells unexported functions and methods from those of other packages, and methods from variables.
func qualified(pkg, name string, method bool) string {
	switch {
	case token.IsExported(name):
		return name
	case method:
		return pkg + "." + name
	}
	return pkg + " " + name
}

// TestDisruptiveActivitiesAreListed follows the calls within the activities by their names.
func TestDisruptiveActivitiesAreListed(t *testing.T) {
	calls, activities := map[string][]string{}, map[string]bool{}
	eachFile(t, "activities", func(pkg string, _ *token.FileSet, f *ast.File) {
		for _, d := range f.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			name, params := qualified(pkg, fn.Name.Name, fn.Recv != nil || fn.Name.IsExported()), fn.Type.Params.List
			activities[name] = activities[name] || fn.Recv != nil && fn.Name.IsExported() && len(params) == 2 && params[1].Names[0].Name == "in"
			ast.Inspect(fn, func(n ast.Node) bool {
				if call, ok := n.(*ast.CallExpr); ok {
					_, selected := call.Fun.(*ast.SelectorExpr)
					calls[name] = append(calls[name], qualified(pkg, nameOf(call.Fun), selected || ast.IsExported(nameOf(call.Fun))))
				}
				return true
			})
		}
	})
	found := slices.Clone(disruptiveCalls)
	for i := 0; i < len(found); i++ {
		for _, name := range slices.Sorted(maps.Keys(calls)) {
			if slices.Contains(calls[name], found[i]) && !slices.Contains(found, name) {
				found = append(found, name)
			}
		}
	}
	for _, name := range found {
		if activities[name] && !slices.Contains(disruptiveActivities, name) && harmlessActivities[name] == "" {
			t.Errorf("the activity %s disrupts nodes; add it to disruptiveActivities", name)
		}
	}
	for _, name := range disruptiveActivities {
		if !activities[name] {
			t.Errorf("there is no activity %s", name)
		}
	}
	for name := range harmlessActivities {
		if !slices.Contains(found, name) {
			t.Errorf("%s needs no exception", name)
		}
	}
}
