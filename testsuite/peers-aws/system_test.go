//go:build systems

package peersaws

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	speed = 40
	name  = "checked"
)

// system is a running system with a cluster on AWS, and AWS' command line.
type system struct {
	*stack.Stack
	cli awsCLI
	uid string // of the cluster
}

// start provisions a cluster with a control plane and a worker.
func start(t *testing.T) *system {
	t.Helper()
	cloud, err := stack.Named("aws")
	if err != nil {
		t.Fatal(err)
	}
	root, bin, err := stack.Programs(cloud.Programs...)
	if err != nil {
		t.Fatal(err)
	}
	settings := stack.Scaled(speed)
	settings["ICHOR_RECONCILE_INTERVAL"] = "5s"
	s := &system{Stack: stack.Test(t, stack.Options{Bin: bin, Speed: speed, UIPort: -1, Settings: settings})}
	if _, err := s.StartWorker(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.cli = newAWSCLI(t, s.AWSOwner)
	// With pages of two entries, every client needs several pages.
	s.settings(t, map[string]any{"pageLimit": 2})
	spec, err := stack.Example(root, cloud.Autoscale, name)
	if err != nil {
		t.Fatal(err)
	}
	spec = stack.Small(spec)
	spec.Spec.NodeGroups[0].Flavor = "m6i.large"
	file, err := s.WriteSpec(spec)
	if err != nil {
		t.Fatal(err)
	}
	s.ichor(t, `Cluster "`+name+`" is ready: 2 nodes`, "provision", "-f", file)
	s.uid = s.status(t).Cluster.UID
	return s
}

// settings changes some of the account's settings.
func (s *system) settings(t *testing.T, some map[string]any) {
	t.Helper()
	const path = "_devcloud/aws/settings"
	all := map[string]any{}
	if err := s.Cloud(t.Context(), http.MethodGet, path, nil, &all); err != nil {
		t.Fatal(err)
	}
	maps.Copy(all, some)
	if err := s.Cloud(t.Context(), http.MethodPut, path, all, nil); err != nil {
		t.Fatal(err)
	}
}

// ichor runs the command line, which must succeed and print the text.
func (s *system) ichor(t *testing.T, text string, args ...string) string {
	t.Helper()
	r, err := s.Ichor(t.Context(), args...)
	if err != nil || r.Code != 0 || !strings.Contains(r.Stdout+r.Stderr, text) {
		t.Fatalf("ichor %s: %v, want %q\n%s", strings.Join(args, " "), err, text, r)
	}
	return r.Stdout
}

// status is the output of `ichor status -o json`.
type status struct {
	Cluster struct{ UID string }
	Groups  []api.GroupStatus
}

func (s *system) status(t *testing.T) status {
	t.Helper()
	var st status
	if err := json.Unmarshal([]byte(s.ichor(t, "", "status", name, "-o", "json")), &st); err != nil {
		t.Fatal(err)
	}
	return st
}

// machines are the ids of the instances that Ichor has for the cluster.
func (s *system) machines(t *testing.T) []string {
	t.Helper()
	var ids []string
	for _, g := range s.status(t).Groups {
		for _, m := range g.Members {
			ids = append(ids, m.CloudID)
		}
	}
	slices.Sort(ids)
	return ids
}

// tagged are the filters for the resources of the cluster, and of one of its groups.
func (s *system) tagged(group string) []string {
	filters := []string{"--filters", "Name=tag:ichor/cluster,Values=" + s.uid}
	if group != "" {
		filters = append(filters, "Name=tag:ichor/group,Values="+group)
	}
	return filters
}

// instances asks for the ids of the cluster's instances in the given states.
func (s *system) instances(t *testing.T, group string, states ...string) []string {
	t.Helper()
	args := append([]string{"ec2", "describe-instances"}, s.tagged(group)...)
	args = append(args, "Name=instance-state-name,Values="+strings.Join(states, ","), "--query", "Reservations[].Instances[].InstanceId")
	ids := asks[[]string](t, s.cli, args...)
	slices.Sort(ids)
	return ids
}
