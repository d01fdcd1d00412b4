package cloudtest

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

func testCapabilities(t *testing.T, w Cloud) {
	c := settings(t, w)
	_, pool := w.Open(t).(cloud.Pool)
	_, stocked := w.(Stocked)
	for name, ok := range map[string]bool{
		"Idempotency":      slices.Contains([]cloud.IdempotencyMode{cloud.NativeToken, cloud.UniqueName, cloud.TagScan}, c.Idempotency),
		"Settle":           c.Settle > 0,
		"AbsenceWindow":    c.AbsenceWindow > 0,
		"CreateTimeout":    c.CreateTimeout > 0,
		"PostWindow":       c.PostWindow > 0,
		"Poll":             c.Poll > 0,
		"UserDataMax":      c.UserDataMax >= 4096 || c.Pool,
		"Pool":             c.Pool == pool && c.Pool == stocked && c.Pool == (c.StartTimeout > 0),
		"ProviderIDPrefix": strings.HasSuffix(c.ProviderIDPrefix, "://") || strings.HasSuffix(c.ProviderIDPrefix, ":///"),
		"TalosPlatform":    c.TalosPlatform != "",
		"ImageFormat":      c.ImageFormat != "",
	} {
		if !ok {
			t.Errorf("%s makes no sense: %+v", name, c)
		}
	}
}

func testFlavors(t *testing.T, w Cloud) {
	fs, err := w.Open(t).Flavors(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !slices.IsSortedFunc(fs, func(a, b cloud.Flavor) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("flavors are not sorted by name")
	}
	want := w.Machine(owner("u1"), "m1").Flavor
	if !slices.ContainsFunc(fs, func(f cloud.Flavor) bool { return f.Name == want }) {
		t.Errorf("flavor %q is not listed", want)
	}
	for _, f := range fs {
		if f.VCPUs <= 0 || f.MemoryMiB < 512 || f.Arch != "amd64" && f.Arch != "arm64" {
			t.Errorf("flavor %+v makes no sense", f)
		}
	}
}

func testAdopt(t *testing.T, w Cloud) {
	spec := w.Machine(owner("u1"), "m1")
	spec.DataGiB = []int{2, 3}
	p := w.Open(t)
	create(t, w, w.Machine(owner("u0"), "m0")) // after this the resources that machines need are visible
	first, err := p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: spec, UserData: w.UserData(), Create: true})
	if err != nil || first.Machine == nil || !first.Created {
		t.Fatalf("first EnsureMachine = %+v, %v", first, err)
	}
	m := *first.Machine
	want := cloud.Machine{
		Ref:  cloud.MachineRef{Owner: spec.Owner, ID: spec.ID, Cloud: m.Ref.Cloud},
		Name: spec.Name, ProviderID: m.ProviderID, Role: spec.Role,
		Zone: spec.Zone, Flavor: spec.Flavor, ImageID: spec.ImageID,
		State: m.State, Public: m.Public, Private: m.Private, CreatedAt: m.CreatedAt,
		Details: cloud.MachineDetails{Known: m.Details.Known, Networks: m.Details.Networks},
	}
	if m.Details.DiskGiB != 0 {
		want.Details.DiskGiB = spec.DiskGiB
	}
	want.Details.DataGiB = m.Details.DataGiB // wantDisk judges it
	if p.Capabilities().Pool {               // the machine had its name before, and may wait for its config
		want.Name, want.Note = m.Name, m.Note
	}
	if diff := cmp.Diff(want, m); diff != "" {
		t.Errorf("machine (-want +got):\n%s", diff)
	}
	if m.Ref.Cloud == "" || m.Name == "" || m.CreatedAt.IsZero() {
		t.Errorf("machine without id, name or time: %+v", m)
	}
	// The cloud may add a part between them, for example the zone.
	if !strings.HasPrefix(m.ProviderID, p.Capabilities().ProviderIDPrefix) || !strings.HasSuffix(m.ProviderID, m.Ref.Cloud) {
		t.Errorf("provider id %q of %q", m.ProviderID, m.Ref.Cloud)
	}
	listed(t, w, spec.Owner, 1)
	again, err := w.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: spec, UserData: w.UserData(), Create: true})
	if err != nil || again.Machine == nil || again.Created || again.Machine.Ref != m.Ref {
		t.Fatalf("second EnsureMachine = %+v, %v; want %s adopted", again, err, m.Ref.Cloud)
	}
	wantCount(t, w, "u1", "machine", 1)
	// A request for another flavor finds the existing machine and does not delete it.
	later := spec
	later.Flavor = "another"
	result, err := w.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: later})
	if err != nil || result.Machine == nil || result.Machine.Ref != m.Ref || result.Removed > 0 {
		t.Errorf("a request for another flavor = %+v, %v; want %s", result, err, m.Ref.Cloud)
	}
	if now := runs(t, w, m.Ref); now.Public+now.Private == "" {
		t.Errorf("a machine runs without an address: %+v", now)
	}
	wantDisk(t, p, spec)
}

// wantDisk waits until the cloud shows the disks of the only machine of its owner, if it shows any details.
func wantDisk(t *testing.T, p cloud.Provider, spec cloud.MachineSpec) {
	t.Helper()
	until(t, "the cloud shows the size of the disk", func() (bool, error) {
		all, err := p.ListMachines(t.Context(), spec.Owner)
		if sizer, ok := p.(cloud.DiskSizer); ok && err == nil {
			err = sizer.SetDiskSizes(t.Context(), all)
		}
		return len(all) == 1 && (!all[0].Details.Known || all[0].Details.DiskGiB == spec.DiskGiB && all[0].Details.DataGiB == spec.AllDataGiB()), err
	})
}

func testReadOnly(t *testing.T, w Cloud) {
	result, err := w.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: w.Machine(owner("u1"), "m1")})
	if err != nil || result.Machine != nil {
		t.Fatalf("without a machine = %+v, %v", result, err)
	}
	if n := w.WriteRequests(); n != 0 {
		t.Errorf("a read made %d writes", n)
	}
}

func testOneRequest(t *testing.T, w Cloud) {
	for _, e := range among(w, LostReply, Dropped, Maintenance, ServerError, Throttled) {
		w.Inject(t, Fault{On: CreateMachine, Count: -1, Effect: e})
		before := w.WriteRequests()
		_, err := ensureMachine(w.Open(t), w, w.Machine(owner("u1"), "m-"+strings.ReplaceAll(string(e), " ", "-")))(t.Context(), true)
		if err == nil {
			t.Errorf("%s: no error", e)
		}
		if n := w.WriteRequests() - before - prepared(w); n != 1 {
			t.Errorf("%s: %d create requests in one call", e, n)
		}
		w.Heal()
	}
}

func testRepair(t *testing.T, w Cloud) {
	spec := w.Machine(owner("u1"), "m1")
	oldest := create(t, w, spec)
	if settings(t, w).Idempotency == cloud.UniqueName {
		wantRefused(t, w, spec, oldest)
		return
	}
	for n := range 2 {
		w.Inject(t, Fault{On: ListMachines, Count: -1, Effect: Hidden}) // the provider may need several lists
		twin := spec
		twin.Attempt = n + 1 // on a cloud that deduplicates only another attempt creates a second one
		create(t, w, twin)
		w.Heal()
	}
	wantCount(t, w, "u1", "machine", 3)
	listed(t, w, spec.Owner, 3)
	removed := 0
	until(t, "repair", func() (bool, error) {
		result, err := w.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: spec})
		if err == nil && (result.Machine == nil || result.Machine.Ref != oldest.Ref) {
			t.Fatalf("repair kept %+v, want the oldest %s", result.Machine, oldest.Ref.Cloud)
		}
		removed += result.Removed
		return err == nil, err
	})
	if removed < 2 {
		t.Errorf("%d removals reported, want 2", removed)
	}
	wantCount(t, w, "u1", "machine", 1)
}

// wantRefused checks that a cloud with unique names refuses a second machine, also for a provider
// that does not see the first one.
func wantRefused(t *testing.T, w Cloud, spec cloud.MachineSpec, first cloud.Machine) {
	t.Helper()
	w.Inject(t, Fault{On: ListMachines, Count: -1, Effect: Hidden})
	result, err := w.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: spec, UserData: w.UserData(), Create: true})
	if result.Created || result.Machine != nil && result.Machine.Ref != first.Ref {
		t.Errorf("a second machine of one name: %+v", result)
	}
	if err != nil {
		wantKind(t, err, fault.Conflict)
	}
	w.Heal()
	if again := create(t, w, spec); again.Ref != first.Ref {
		t.Errorf("adopted %+v, want %s", again, first.Ref.Cloud)
	}
	wantCount(t, w, spec.Owner.Cluster.UID, "machine", 1)
}

// testTwice runs several processes at once. They may create several machines if the cloud does not
// deduplicate, but in the end all of them keep the same one.
func testTwice(t *testing.T, w Cloud) {
	spec := w.Machine(owner("u1"), "m1")
	c := settings(t, w)
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			if _, err := drive(t.Context(), c, ensureMachine(w.Open(t), w, spec)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	var first string
	for range 2 {
		m, err := drive(t.Context(), c, ensureMachine(w.Open(t), w, spec))
		if err != nil {
			t.Fatal(err)
		}
		if first != "" && m.Ref.Cloud != first {
			t.Errorf("two processes keep %s and %s", first, m.Ref.Cloud)
		}
		first = m.Ref.Cloud
	}
	wantCount(t, w, "u1", "machine", 1)
}

func testToldApart(t *testing.T, w Cloud) {
	// Two clusters with the same name and machine id, as after a cluster's name was reused.
	one := create(t, w, w.Machine(owner("u1"), "m1"))
	if settings(t, w).Idempotency == cloud.UniqueName {
		// The second machine may be refused. The first one must not change.
		if _, err := ensureMachine(w.Open(t), w, w.Machine(owner("u2"), "m1"))(t.Context(), true); fault.Is(err, fault.Conflict) {
			wantCount(t, w, "u1", "machine", 1)
			return
		}
	}
	two := create(t, w, w.Machine(owner("u2"), "m1"))
	if one.Ref.Cloud == two.Ref.Cloud {
		t.Fatal("the machine of another cluster was adopted")
	}
	p := w.Open(t)
	for uid, want := range map[string]string{"u1": one.Ref.Cloud, "u2": two.Ref.Cloud} {
		if ms := listed(t, w, owner(uid), 1); ms[0].Ref.Cloud != want {
			t.Errorf("machines of %s: %+v", uid, ms)
		}
	}
	remove(t, p, one.Ref)
	wantCount(t, w, "u1", "machine", 0)
	wantCount(t, w, "u2", "machine", 1)
}

func testCreateErrors(t *testing.T, w Cloud) {
	for _, tc := range []struct {
		effect Effect
		want   []fault.Kind
		made   int
	}{
		{LostReply, []fault.Kind{fault.Ambiguous}, 1},
		{Dropped, []fault.Kind{fault.Ambiguous}, 0},
		{Late, []fault.Kind{fault.Ambiguous}, 1},
		{Throttled, []fault.Kind{fault.RateLimited}, 0},
		{ThrottledPage, []fault.Kind{fault.RateLimited}, 0},
		{Maintenance, []fault.Kind{fault.Ambiguous, fault.Unavailable}, 0},
		{ServerError, []fault.Kind{fault.Ambiguous}, 0},
		{Unauthorized, []fault.Kind{fault.Unauthorized}, 0},
		{QuotaFull, []fault.Kind{fault.Quota}, 0},
		{OutOfStock, []fault.Kind{fault.Capacity}, 0},
		{ImageMissing, []fault.Kind{fault.Invalid}, 0},
	} {
		if !possible(w, tc.effect) {
			continue
		}
		word := strings.ReplaceAll(string(tc.effect), " ", "-")
		uid := "u-" + word
		w.Inject(t, Fault{On: CreateMachine, Effect: tc.effect})
		result, err := w.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{
			Spec: w.Machine(owner(uid), "m-"+word), UserData: w.UserData(), Create: true,
		})
		if !fault.Is(err, tc.want...) || result.Machine != nil {
			t.Errorf("%s: %+v, %v of kind %q, want %v", tc.effect, result, err, fault.KindOf(err), tc.want)
		}
		if fault.Is(err, fault.RateLimited) && fault.RetryAfter(err) <= 0 {
			t.Errorf("%s: a rate limit without a delay", tc.effect)
		}
		w.Heal()
		wantCount(t, w, uid, "machine", tc.made)
	}
}

func testReadErrors(t *testing.T, w Cloud) {
	m := create(t, w, w.Machine(owner("u1"), "m1"))
	for _, e := range among(w, Dropped, LostReply, Throttled, ThrottledPage, Maintenance, ServerError, Unauthorized) {
		w.Inject(t, Fault{On: ListMachines, Count: -1, Effect: e})
		w.Inject(t, Fault{On: ReadMachine, Count: -1, Effect: e})
		p := w.Open(t)
		if ms, err := p.ListMachines(t.Context(), owner("u1")); err == nil || fault.Is(err, fault.NotFound) {
			t.Errorf("%s: ListMachines = %v, %v", e, ms, err)
		}
		if _, err := p.GetMachine(t.Context(), m.Ref); err == nil || fault.Is(err, fault.NotFound) {
			t.Errorf("%s: GetMachine: %v", e, err)
		}
		if gone, err := p.DeleteMachine(t.Context(), m.Ref); err == nil || gone {
			t.Errorf("%s: DeleteMachine = %t, %v", e, gone, err)
		}
		before := w.WriteRequests()
		if result, err := p.EnsureMachine(t.Context(),
			cloud.EnsureMachineRequest{Spec: w.Machine(owner("u1"), "m2"), UserData: w.UserData(), Create: true}); err == nil {
			t.Errorf("%s: EnsureMachine after failed reads = %+v", e, result)
		}
		if n := w.WriteRequests() - before; n != 0 {
			t.Errorf("%s: %d writes after failed reads", e, n)
		}
		w.Heal()
	}
	wantCount(t, w, "u1", "machine", 1)

	// An outdated list and a failed read do not prove that the machine is gone.
	young := create(t, w, w.Machine(owner("u3"), "m3"))
	w.Inject(t, Fault{On: ListMachines, Effect: Hidden})
	w.Inject(t, Fault{On: ReadMachine, Effect: ServerError})
	if gone, err := w.Open(t).DeleteMachine(t.Context(), young.Ref); gone || err == nil {
		t.Errorf("DeleteMachine without proof = %t, %v", gone, err)
	}
	wantCount(t, w, "u3", "machine", 1)
}

func testList(t *testing.T, w Cloud) {
	var want []string
	for _, id := range []string{"m3", "m1", "m2"} {
		want = append(want, create(t, w, w.Machine(owner("u1"), id)).Name)
	}
	other := owner("u1")
	other.Group = "others"
	want = append(want, create(t, w, w.Machine(other, "m4")).Name)
	slices.Sort(want)
	listed(t, w, cloud.Owner{Cluster: other.Cluster}, len(want))
	names := func(o cloud.Owner) (got []string) {
		ms, err := w.Open(t).ListMachines(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range ms {
			got = append(got, m.Name)
		}
		return got
	}
	if diff := cmp.Diff(want, names(cloud.Owner{Cluster: other.Cluster})); diff != "" {
		t.Errorf("machines of the cluster (-want +got):\n%s", diff)
	}
	if got := names(other); len(got) != 1 {
		t.Errorf("machines of the group: %v", got)
	}
	if got := names(owner("u2")); len(got) != 0 {
		t.Errorf("machines of an unknown cluster: %v", got)
	}
}

func testWrongZone(t *testing.T, w Cloud) {
	if !possible(w, WrongZone) {
		return
	}
	spec := w.Machine(owner("u1"), "m1")
	w.Inject(t, Fault{On: CreateMachine, Effect: WrongZone})
	result, err := w.Open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: spec, UserData: w.UserData(), Create: true})
	if result.Machine != nil {
		t.Fatalf("a machine in zone %s was accepted", result.Machine.Zone)
	}
	wantKind(t, err, fault.Internal, fault.Conflict)
	m, err := drive(t.Context(), settings(t, w), ensureMachine(w.Open(t), w, spec))
	if err != nil || m.Zone != spec.Zone {
		t.Fatalf("after a wrong zone: %+v, %v", m, err)
	}
	wantCount(t, w, "u1", "machine", 1)
}
