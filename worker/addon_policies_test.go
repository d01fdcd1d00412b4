package worker

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/loopback"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// applied is a cluster whose API takes every addon.
type applied struct{ activities.KubeAPI }

func (a applied) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return a, nil
}

func (a applied) OpenKubeconfig(context.Context, secrets.Value) (activities.KubeAPI, error) {
	return a, nil
}

func (applied) InstallRelease(context.Context, cluster.Release, cluster.ReleaseOptions, func(string)) ([]live.ObjectChange, error) {
	return nil, nil
}

// Two clusters with the same role need a policy for their addon. With the documented rights, a real store and the real provider, the
// worker attaches it for the first one, and detaches it after the last one.
func TestClustersShareTheRoleOfMachines(t *testing.T) {
	clock := guest.NewClock(1000)
	front := aws.New(account.New(account.Options{Clock: clock, Addresses: loopback.New(248)}), nil)
	t.Cleanup(front.Close)
	policy, err := os.ReadFile("../docs/reference/aws-iam-policy.json")
	if err != nil {
		t.Fatal(err)
	}
	who := aws.Worker(policy)
	if err := front.Admit(who); err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	front.Register(mux, faults.New(clock, 0, nil))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	for _, env := range []map[string]string{
		front.Endpoints(server.URL), who.Variables(), {"AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null"},
	} {
		for name, value := range env {
			t.Setenv(name, value)
		}
	}
	kept := keptStore(t)
	clouds := registry.New(registry.Options{
		Secrets: newResolver(config{}, nil), Settings: registry.Settings{catalog.AWSNodeProfile: new("ichor-nodes")}, Rate: 1000, Identify: true,
	})
	records := &activities.Records{Store: kept, Policies: addons.Policies{Clouds: clouds, Store: kept}, Now: time.Now}
	installer := &addons.Addons{Store: kept, Kube: &activities.KubeClients{Store: kept, Kube: applied{}}, Clouds: clouds, Timing: wire.DefaultTiming()}

	create := func(name string) cluster.Ref {
		t.Helper()
		ref := cluster.Ref{Name: name, UID: "u-" + name}
		body, sum, err := kept.PutBody(t.Context(), name, secrets.NewValue([]byte("{}")))
		if err != nil {
			t.Fatal(err)
		}
		bundle, err := kept.EnsureBundle(t.Context(), ref, func() (secrets.Value, error) { return secrets.NewValue([]byte("keys")), nil })
		if err != nil {
			t.Fatal(err)
		}
		rec := cluster.Record{Ref: ref, Phase: cluster.PhaseReady, Endpoint: "https://192.0.2.1:6443", Pinned: cluster.Pinned{Bundle: bundle}}
		rec.Spec.Cloud = cluster.Cloud{Provider: "aws", Zone: account.Region + "a", Credentials: "chain:"}
		rec.Spec.Addons = []cluster.Addon{{Name: "ebs", Rendered: cluster.Rendering{
			From: "x", Preset: "aws-ebs-csi-driver", Manifest: cluster.Source{Ref: body, SHA256: sum},
		}}}
		if _, err := kept.PutRecord(t.Context(), rec, 0); err != nil {
			t.Fatal(err)
		}
		if out := ok(t, installer.InstallAddons, addons.InstallAddonsInput{Ref: ref}); len(out.Problems) > 0 {
			t.Errorf("%s: %v", name, out.Problems)
		}
		return ref
	}
	forget := func(ref cluster.Ref) {
		t.Helper()
		ok(t, records.UpdateRecord, activities.RecordChange{Ref: ref, Phase: cluster.PhaseDeleting})
		if out := ok(t, records.ForgetCluster, activities.ForgetClusterInput{Ref: ref}); len(out.Kept) > 0 {
			t.Errorf("%s: not detached: %v", ref.Name, out.Kept)
		}
	}
	attached := func(want map[string][]string) {
		t.Helper()
		if diff := cmp.Diff(want, front.Roles().All()); diff != "" {
			t.Errorf("policies of roles (-want +got):\n%s", diff)
		}
	}
	one, two := create("one"), create("two")
	both := map[string][]string{"ichor-nodes": {"arn:aws:iam::aws:policy/service-role/AmazonEBSCSIDriverPolicy"}}
	attached(both)
	forget(one)
	attached(both)
	forget(two)
	attached(map[string][]string{})
}
