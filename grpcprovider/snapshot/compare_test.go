package snapshot

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/workflows/api"
)

// A member differs if any field differs that is shown or by which it is found.
func TestSameMemberSeesEveryField(t *testing.T) {
	// The autoscaler is not shown these fields.
	unseen := map[string]bool{
		"CloudNote": true, "Conditions": true,
		"For": true, "ReplaceFailed": true, "Origin": true, "Replaces": true, "Lease": true, "Group": true, "Role": true,
		"Since": true, "CloudState": true, "NotReady": true, "Address": true, "Private": true, "CreatedWith": true, "Lost": true,
		"KeptForVolumes": true, "Adopted": true, "Survivor": true, "BootNote": true, "Silent": true, "Overdue": true, "NoRestart": true, "Deadline": true,
		"Retakes": true, "InsteadOf": true, "Checking": true, "Holds": true, "Zone": true,
	}
	var try func(v reflect.Value, of api.GroupMember, changed func() api.GroupMember)
	try = func(v reflect.Value, of api.GroupMember, changed func() api.GroupMember) {
		for i := range v.NumField() {
			f, name := v.Field(i), v.Type().Field(i).Name
			if v.Type().Field(i).Anonymous {
				try(f, of, changed)
				continue
			}
			before := reflect.New(f.Type()).Elem()
			before.Set(f)
			switch f.Kind() {
			case reflect.String:
				f.SetString("another")
			case reflect.Bool:
				f.SetBool(!f.Bool())
			case reflect.Int:
				f.SetInt(f.Int() + 1)
			case reflect.Slice:
				f.Set(reflect.Append(f, reflect.Zero(f.Type().Elem())))
			case reflect.Pointer:
				f.Set(reflect.New(f.Type().Elem()))
			case reflect.Struct:
				f.Set(reflect.ValueOf(time.Unix(1, 0)))
			default:
				t.Fatalf("%s is a %s, which this test knows nothing of", name, f.Kind())
			}
			if same := sameMember(of, changed()); same != unseen[name] {
				t.Errorf("members that differ in %s: same is %t", name, same)
			}
			f.Set(before)
		}
	}
	of := api.GroupMember{Instance: "ichor://demo/worker/r-0", Aliases: []string{"a"}, Failure: &api.Failure{Kind: "Quota"}}
	m := of
	try(reflect.ValueOf(&m).Elem(), of, func() api.GroupMember { return m })
	if !sameMember(of, of) {
		t.Error("a member is not the same as itself")
	}
}

// If no instance has changed, the group is published with the same instances. They are still found by
// name and alias, and requests still work.
func TestUnchangedInstancesAreReused(t *testing.T) { synctest.Test(t, testUnchangedInstancesAreReused) }

func testUnchangedInstancesAreReused(t *testing.T) {
	w := newWorld()
	e := w.add(worker, 0, 9, 3)
	e.advance()
	e.advance()
	s := w.start(t)
	before, _ := s.Group(group)
	w.lock(func() { e.lengths[0]++; e.gen += 5 })
	if err := s.Refresh(context.Background()); err != nil {
		t.Fatal(err)
	}
	after, _ := s.Group(group)
	if after.Generation != before.Generation+5 {
		t.Errorf("generation %d after %d and five changes", after.Generation, before.Generation)
	}
	if diff := cmp.Diff(before.Instances, after.Instances); diff != "" {
		t.Errorf("nothing changed, but instances did:\n%s", diff)
	}
	if err := s.IncreaseSize(context.Background(), group, 2); err != nil {
		t.Fatal(err)
	}
	if g, _ := s.Group(group); g.Target != 5 || len(g.Instances) != 5 {
		t.Errorf("target %d with %d instances, want 5", g.Target, len(g.Instances))
	}
	if len(after.Instances) != 3 || after.Target != 3 {
		t.Error("what was published earlier has changed")
	}
	for _, i := range after.Instances {
		if id, ok := s.GroupForNode(provider.NodeRef{ProviderID: i.ID}); !ok || id != group {
			t.Errorf("%s is of %q", i.ID, id)
		}
	}
}

// A deadline that passes changes an instance although its member is the same.
func TestADeadlineOfAnUnchangedMember(t *testing.T) {
	synctest.Test(t, testADeadlineOfAnUnchangedMember)
}

func testADeadlineOfAnUnchangedMember(t *testing.T) {
	w := newWorld()
	e := w.add(worker, 0, 9, 1)
	s := w.start(t)
	if got := lines(t, s, group); got[0] != "ichor://demo/worker/start-0 creating" {
		t.Fatal(got)
	}
	w.lock(func() { w.now = w.now.Add(15 * time.Minute); e.lengths[0]++ })
	if err := s.Refresh(context.Background()); err != nil {
		t.Fatal(err)
	}
	if got := lines(t, s, group); got[0] != "ichor://demo/worker/start-0 creating other/"+codeNotJoined {
		t.Error(got)
	}
}
