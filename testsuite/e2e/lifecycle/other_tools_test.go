//go:build systems

package lifecycle

import (
	"os"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

func tctlStart(s *e2e.System, id, input string) stack.Result {
	s.T.Helper()
	args := []string{
		"--address", s.TemporalAddress, "workflow", "start", "--workflow_type", api.TypeProvisionCluster,
		"--taskqueue", api.TaskQueue, "--execution_timeout", "3600", "--input_file", input,
	}
	if id != "" {
		args = append(args, "--workflow_id", id)
	}
	return s.Tool("tctl", args...)
}

// TestStartedByOtherTools starts workflows by temporal and by tctl, with the output of `ichor spec publish`.
func TestStartedByOtherTools(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	tools := []struct {
		name  string
		start func(s *e2e.System, id, input string) stack.Result
	}{
		{"temporal", (*e2e.System).TemporalStart},
		{"tctl", tctlStart},
	}
	for _, tool := range tools {
		stack.Step(t, tool.name, func(t *testing.T) {
			s, name := s.On(t), "by-"+tool.name
			input := s.Published(s.Spec(name))
			before, err := s.Requests(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			refused := func(id, input string, texts ...string) {
				t.Helper()
				r := tool.start(s, id, input)
				if r.Code != 0 {
					t.Fatalf("%s: %s", tool.name, r)
				}
				err := s.RunError(e2e.StartedRun(t, r))
				if err == nil {
					t.Fatalf("the run under id %q succeeded", id)
				}
				for _, text := range append(texts, "type: Invalid") {
					if !strings.Contains(err.Error(), text) {
						t.Errorf("the error lacks %q: %v", text, err)
					}
				}
			}
			right := "--workflow-id " + cluster.LifecycleID(name)
			refused("", input, "othing was changed", right)
			refused("some/other/id", input, "othing was changed", right)

			refusedInline(s, tool.name, tool.start)
			after, err := s.Requests(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if before != after {
				t.Errorf("refused starts made %d requests to the cloud", after-before)
			}

			s.HoldCreation()
			r := tool.start(s, cluster.LifecycleID(name), input)
			id, run := e2e.StartedRun(t, r)
			// While it runs, every other start is refused with the run that holds the lock.
			s.Ichor(e2e.Conflict, []string{"holds the lock", run, "ichor watch " + name}, "provision", "-f", s.Write(s.Spec(name)))
			if again := s.TemporalStart(cluster.LifecycleID(name), input); again.Code == 0 {
				t.Errorf("temporal started a second run: %s", again)
			} else if !strings.Contains(again.Stdout+again.Stderr, run) {
				t.Errorf("the refusal does not name the run %s: %s", run, again)
			}
			refused("", input, "othing was changed", right, run)
			s.ClearFaults()
			if err := s.RunError(id, run); err != nil {
				t.Fatalf("provisioning by %s: %v", tool.name, err)
			}
			s.WantNodes(name, 2)

			// Of a live cluster, another spec is refused at once by the workflow, too.
			other := s.Spec(name)
			two := 2
			other.Spec.NodeGroups[0].Count = &two
			err = s.RunError(e2e.StartedRun(t, tool.start(s, cluster.LifecycleID(name), s.Published(other))))
			if err == nil || !strings.Contains(err.Error(), "type: Conflict") || !strings.Contains(err.Error(), "another spec") {
				t.Errorf("another spec: %v", err)
			}
			s.Ichor(e2e.OK, nil, "delete", "--yes", name)
			s.WantEmpty()
		})
	}
}

// refusedInline starts workflows with inline documents, which only the command line accepts. The error must name the
// field and not repeat the document.
func refusedInline(s *e2e.System, tool string, start func(s *e2e.System, id, input string) stack.Result) {
	const value = "value-of-an-inline-body"
	for field, change := range map[string]func(c *cluster.Cluster, s cluster.Source){
		"spec.manifests[0]":             func(c *cluster.Cluster, s cluster.Source) { c.Spec.Manifests[0].Source = s },
		"spec.talos.patches[0]":         func(c *cluster.Cluster, s cluster.Source) { c.Spec.Talos.Patches = []cluster.Source{s} },
		"spec.nodeGroups[0].patches[0]": func(c *cluster.Cluster, s cluster.Source) { c.Spec.NodeGroups[0].Patches = []cluster.Source{s} },
	} {
		c := s.Spec("inline-" + tool)
		c.Spec.Manifests = c.Spec.Manifests[:1:1]
		c.Spec.Manifests[0].Source = cluster.Source{Ref: cluster.BodyPrefix(c.Metadata.Name) + strings.Repeat("0", 64), SHA256: strings.Repeat("0", 64)}
		change(&c, cluster.Source{Inline: value})
		raw, err := os.ReadFile(s.Write(c))
		if err != nil {
			s.T.Fatal(err)
		}
		r := start(s, cluster.LifecycleID(c.Metadata.Name), s.File(string(raw)))
		err = s.RunError(e2e.StartedRun(s.T, r))
		if err == nil || !strings.Contains(err.Error(), "type: Invalid") || !strings.Contains(err.Error(), field) {
			s.T.Errorf("an inline body at %s: %v", field, err)
		} else if strings.Contains(err.Error(), value) {
			promise.Secret.Errorf(s.T, "the error repeats the inline body at %s: %v", field, err)
		}
	}
}
