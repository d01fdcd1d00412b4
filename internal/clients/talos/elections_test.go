package talos

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestLeaseOf(t *testing.T) {
	renamed := map[string]any{"leaderElection": map[string]any{"leaderElect": false, "resourceName": "own", "resourceNamespace": "ops"}}
	for name, c := range map[string]struct {
		args map[string][]string
		file map[string]any
		want string
	}{
		"default":                   {want: "kube-system/kube-scheduler"},
		"turned off":                {args: map[string][]string{"leader-elect": {"false"}}},
		"turned off in other words": {args: map[string][]string{"leader-elect": {"true"}, "leader_elect": {"0"}}},
		"renamed in the file":       {file: renamed, want: "ops/own"},
		"a flag wins":               {args: map[string][]string{"leader-elect-resource-name": {"a", "b"}}, file: renamed, want: "ops/b"},
		"another namespace":         {args: map[string][]string{"leader-elect-resource-namespace": {"ops"}}, want: "ops/kube-scheduler"},
	} {
		got := ""
		if lease, elects := leaseOf("kube-scheduler", c.args, c.file); elects {
			got = lease.String()
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
