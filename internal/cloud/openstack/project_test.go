package openstack_test

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/openstack"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

// project is a simulated one with a cluster, in simulated time.
type project struct {
	*sim.Cloud
	t       *testing.T
	faults  *faults.Injector
	options openstack.Options
	p       *openstack.Provider
	spec    cloud.InfrastructureSpec
	steps   []cloud.Step
	have    []cloud.Resource
}

var (
	shop    = cloud.Owner{Cluster: cluster.Ref{Name: "shop", UID: "0123456789ab"}}
	workers = cloud.Owner{Cluster: shop.Cluster, Group: "workers"}
)

const adminRange = "203.0.113.0/24"

// imageFiles has a disk in two formats.
func imageFiles(w http.ResponseWriter, r *http.Request) {
	switch {
	case strings.HasSuffix(r.URL.Path, "/talos.qcow2"):
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("QFI\xfb a disk"))
	case strings.HasSuffix(r.URL.Path, "/talos.raw.gz"):
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		_, _ = z.Write(make([]byte, rawBytes))
		_ = z.Close()
		_, _ = w.Write(packed.Bytes())
	default:
		http.NotFound(w, r)
	}
}

const rawBytes = 4096

// inProject runs a subtest on a cloud with these options.
func inProject(t *testing.T, name string, o sim.Options, f func(t *testing.T, w *project)) {
	t.Helper()
	cloudtest.Simulate(t, name, func(t *testing.T) {
		if o.Files == nil {
			o.Files = http.HandlerFunc(imageFiles)
		}
		network, c := &memnet.Network{}, sim.New(o)
		handler, injector := c.WithFaults()
		api, factory := network.Server(handler), network.Server(http.HandlerFunc(imageFiles))
		t.Cleanup(api.Close)
		t.Cleanup(factory.Close)
		w := &project{
			Cloud: c, t: t, faults: injector,
			options: openstack.Options{Credentials: secrets.NewValue(c.CloudsYAML(api.URL)), HTTPClient: network.Client(), FactoryURL: factory.URL},
			spec: cloud.InfrastructureSpec{
				Owner: shop, Zone: "nova", CIDR: "10.200.0.0/24", LoadBalancer: &cluster.LoadBalancer{}, AllowedCIDRs: []string{adminRange, "2001:db8::/32"},
			},
		}
		w.reopen()
		f(t, w)
	})
}

// reopen replaces the provider, as a new process would.
func (w *project) reopen() {
	w.t.Helper()
	p, err := openstack.New(w.options)
	w.p = p
	w.must(err)
}

func (w *project) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *project) inject(f faults.Fault) {
	w.t.Helper()
	_, err := w.faults.Add(f)
	w.must(err)
}

// until repeats f as an activity would.
func (w *project) until(what string, f func() (bool, error)) {
	w.t.Helper()
	for range 200 {
		done, err := f()
		if done && err == nil {
			return
		}
		if err != nil && !fault.Retryable(err) {
			w.t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(time.Second)
	}
	_, err := f()
	w.t.Fatalf("%s: not done; last error: %v", what, err)
}

// tryBuild creates or corrects the resources of the spec, and returns the first error that no retry ends.
func (w *project) tryBuild() (err error) {
	w.t.Helper()
	if w.steps, err = w.p.PlanInfrastructure(w.spec); err != nil {
		return err
	}
	w.have = nil
	for _, s := range w.steps {
		var made cloud.Resource
		w.until(s.Title, func() (bool, error) {
			var result cloud.ResourceResult
			if result, err = w.p.EnsureResource(w.t.Context(), cloud.EnsureResourceRequest{Owner: shop, Step: s, Have: w.have, Create: true}); err == nil {
				made, err = w.p.GetResource(w.t.Context(), *result.Resource)
			}
			return made.Ready || err != nil && !fault.Retryable(err), nil
		})
		if err != nil {
			return err
		}
		w.have = append(w.have, made)
	}
	return nil
}

func (w *project) build() {
	w.t.Helper()
	w.must(w.tryBuild())
}

// request returns that for a worker node in the cluster's network.
func (w *project) request(id string) cloud.EnsureMachineRequest {
	spec := cloud.MachineSpec{
		ID: id, Name: "shop-" + id, Owner: workers, Role: cluster.RoleWorker, Zone: "nova", Flavor: "small", ImageID: sim.StockImage, DiskGiB: 20,
		Private: w.spec.PrivateNodes,
	}
	for _, r := range w.have {
		if spec.Params = append(spec.Params, r.Machine...); r.Kind == cloud.KindSubnet {
			spec.Subnets = append(spec.Subnets, r.ID)
		}
	}
	return cloud.EnsureMachineRequest{
		Spec: spec, Create: true, UserData: secrets.NewValue([]byte("a config")),
		UserDataFor: func(address string) (secrets.Value, error) {
			return secrets.NewValue([]byte("a config for " + address)), nil
		},
	}
}

func (w *project) create(req cloud.EnsureMachineRequest) cloud.MachineRef {
	w.t.Helper()
	result, err := w.p.EnsureMachine(w.t.Context(), req)
	w.must(err)
	return result.Machine.Ref
}

// settled returns a machine when it runs or has failed, and everything is done that the watch of its group asks for.
func (w *project) settled(ref cloud.MachineRef) (m cloud.Machine) {
	w.t.Helper()
	w.until("machine "+ref.ID, func() (done bool, err error) {
		if err = w.p.ConnectMachines(w.t.Context(), ref.Owner); err == nil {
			m, err = w.p.GetMachine(w.t.Context(), ref)
		}
		return m.State != cloud.MachineCreating, err
	})
	w.Finish()
	return m
}

func (w *project) start(id string) cloud.Machine {
	w.t.Helper()
	return w.settled(w.create(w.request(id)))
}

func (w *project) delete(ref cloud.MachineRef) {
	w.t.Helper()
	w.until("delete "+ref.ID, func() (bool, error) { return w.p.DeleteMachine(w.t.Context(), ref) })
	w.Finish()
}

// tearDown deletes all of the cluster, and checks that the project has nothing of it.
func (w *project) tearDown() {
	w.t.Helper()
	machines, err := w.p.ListMachines(w.t.Context(), shop)
	w.must(err)
	for _, m := range machines {
		w.delete(m.Ref)
	}
	all, err := w.p.ListResources(cloud.WithoutParts(w.t.Context()), shop)
	w.must(err)
	for _, r := range all {
		w.until("delete "+r.Kind, func() (bool, error) { return w.p.DeleteResource(w.t.Context(), r) })
	}
	w.Finish()
	for _, table := range []string{"servers", "volumes", "loadbalancers", "listeners", "floatingips", "networks", "subnets", "routers", "security-groups"} {
		for _, r := range w.List(table) {
			if table == "volumes" || table == "servers" || strings.Contains(r.Text("description")+strings.Join(r.Texts("tags"), " "), shop.Cluster.UID) {
				w.t.Errorf("%s: %v is left", table, r)
			}
		}
	}
}

// only returns the one record of a table.
func (w *project) only(table string) sim.Record {
	w.t.Helper()
	all := w.List(table)
	if len(all) != 1 {
		w.t.Fatalf("%d %s, want 1: %v", len(all), table, all)
	}
	return all[0]
}

// post creates a resource by hand, and returns it.
func (w *project) post(path, key string, fields sim.Record) sim.Record {
	w.t.Helper()
	status, answer := w.Do(http.MethodPost, path, sim.Record{key: fields})
	if status >= 300 {
		w.t.Fatalf("POST %s: %d %v", path, status, answer)
	}
	w.Finish()
	return answer.Sub(key)
}

// wantAdmitted checks the ranges of the listener.
func (w *project) wantAdmitted(want ...string) {
	w.t.Helper()
	if got := w.only("listeners").Texts("allowed_cidrs"); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		w.t.Errorf("the listener admits %v, want %v", got, want)
	}
}

// requests counts those with a method whose path ends so.
func (w *project) requests(method, suffix string) (n int) {
	for _, r := range w.faults.Requests(0) {
		if r.Method == method && strings.HasSuffix(r.Path, suffix) {
			n++
		}
	}
	return n
}

// wantError checks the kind of an error, and that its text has some parts.
func wantError(t *testing.T, err error, kind fault.Kind, parts ...string) {
	t.Helper()
	if !fault.Is(err, kind) {
		t.Fatalf("got %v of kind %q, want %s", err, fault.KindOf(err), kind)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q does not have %q", err, part)
		}
	}
}
