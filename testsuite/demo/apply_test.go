//go:build systems

package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestDemoApply runs `make demo-apply` on the cloud that ICHOR_TEST_CLOUD names: one file is edited many times while a
// workload with a disruption budget runs. The demonstration checks the changes itself, and the test requires the output of
// these checks.
func TestDemoApply(t *testing.T) {
	// One control plane and three workers at first; three of each in the end.
	demonstrate(t, "apply", 4+6, func(t *testing.T, out string) {
		if i := strings.Index(out, "What each edit did"); i >= 0 {
			t.Log(out[i:])
		}
		for _, want := range []string{
			"Edit 1: another node group", "  +     - name: batch", "creates 1 machine",
			"replaces 3 machines", "Edit 6: without the node group", "drains and deletes 1 machine",
			"quorum lost 0 times", "6 edits of one file in ", "the budget was kept", ", as planned (cloud speed factor 40).",
		} {
			if !strings.Contains(out, want) {
				t.Errorf("output lacks %q:\n%s", want, out)
			}
		}
	})
}

// TestEditsFitTheExamples makes all edits of the file of each cloud. The last one undoes the first.
func TestEditsFitTheExamples(t *testing.T) {
	root, err := stack.Root()
	if err != nil {
		t.Fatal(err)
	}
	for cloud, shown := range examples {
		t.Run(cloud, func(t *testing.T) {
			d := demo{daemon: daemon{root: root}, spec: filepath.Join("examples", shown["apply"])}
			file := filepath.Join(t.TempDir(), "demo.yaml")
			if err := d.firstFile(file); err != nil {
				t.Fatal(err)
			}
			var diffs []string
			for _, e := range edits(cloud) {
				diff, err := e.save(file)
				if err != nil {
					t.Fatal(err)
				}
				diffs = append(diffs, strings.NewReplacer("  + ", "  ", "  - ", "  ").Replace(diff))
			}
			if diff := cmp.Diff(diffs[0], diffs[len(diffs)-1]); diff != "" {
				t.Errorf("first and last edit (-first +last):\n%s", diff)
			}
		})
	}
}

// TestOutcome requires that each kind of violation of an edit is found.
func TestOutcome(t *testing.T) {
	good := outcome{what: "x", least: podsAtLeast, planned: machines{2, 1}, machines: machines{2, 1}}
	for name, test := range map[string]struct {
		change func(o *outcome)
		want   []string
	}{
		"good":                 {func(*outcome) {}, nil},
		"budget":               {func(o *outcome) { o.least-- }, []string{"x: the budget was broken: 4 pods were available"}},
		"one machine too many": {func(o *outcome) { o.machines.made++ }, []string{"x: 3 machines were made and 1 deleted; planned were 2 and 1"}},
		"a pod in a reboot":    {func(o *outcome) { o.broken = []string{"pod a was there"} }, []string{"x: pod a was there"}},
	} {
		t.Run(name, func(t *testing.T) {
			o := good
			test.change(&o)
			if diff := cmp.Diff(test.want, o.problems()); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}
