package lives

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// withEncryption returns a file with a patch for all nodes that needs new machines.
func withEncryption(f file) string {
	const patch = "machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}"
	return strings.Replace(f.String(), "contract: v1.13", "contract: v1.13, patches: [{inline: '"+patch+"'}]", 1)
}

func encrypts(config string) bool { return strings.Contains(config, "systemDiskEncryption") }

// volumes is a life in which people turn encryption on and off.
type volumes struct {
	*life
	// born says whether each machine was made with encryption.
	born map[string]bool
}

func tellOfVolumes(t *testing.T, f file, story func(volumes)) {
	synctest.Test(t, func(t *testing.T) {
		v := volumes{newLife(t, nil), map[string]bool{}}
		defer func() {
			if t.Failed() {
				t.Log(v.story())
			}
		}()
		v.file = f
		v.apply(f.String(), 5-when(f.planes == 1, 2))
		story(v)
	})
}

// with runs a command with a file, and checks its exit code and its output.
func (v volumes) with(text string, code int, command string, want ...string) {
	v.t.Helper()
	args := strings.Fields(command)
	v.say("  ichor %s", command)
	a := v.runWith(text, args...)
	if a.code != code || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(a.out+a.errOut, w) }) {
		v.t.Fatalf("ichor %s: exit code %d, want %d and %q:\n%s%s", command, a.code, code, want, a.out, a.errOut)
	}
}

// watch checks until done that no machine gets another encryption than it was made with.
func (v volumes) watch(done func() bool) {
	v.t.Helper()
	v.await("the story goes on", func() bool {
		for _, m := range v.world.Machines() {
			if _, known := v.born[m.Name]; !known {
				v.born[m.Name] = encrypts(m.Config)
			}
			if is := v.born[m.Name]; encrypts(m.Config) != is || encrypts(m.NextConfig) != is {
				v.t.Fatalf("%s has got another encryption than it was made with", m.Name)
			}
		}
		return done()
	})
}

// apply applies a file, which has to create a number of machines and leave no drift.
func (v volumes) apply(text string, creates int) {
	v.t.Helper()
	before := len(v.world.Events())
	v.with(text, 0, "apply -f - --yes --detach")
	v.watch(v.idle)
	v.succeeds()
	if got := v.effectsSince(before).Created; got != creates {
		v.t.Fatalf("%d machines were created, want %d", got, creates)
	}
	v.with("", 0, "status demo --drift")
	for _, m := range v.world.Machines() {
		if v.born[m.Name] != encrypts(text) {
			v.t.Fatalf("%s is left", m.Name)
		}
	}
}

// cancelAfterOne applies a file until a machine has been replaced, and returns how many are made with its encryption in the end.
func (v volumes) cancelAfterOne(text string) (made int) {
	before := len(v.world.Events())
	v.with(text, 0, "apply -f - --yes --detach")
	v.watch(func() bool { return v.effectsSince(before).Deleted > 0 })
	v.with("", 0, "cancel demo --detach")
	v.watch(v.idle)
	end := time.Now().Add(15 * time.Minute) // a group finishes its replacement
	v.watch(func() bool { return time.Now().After(end) })
	return len(slices.DeleteFunc(v.world.Machines(), func(m world.Machine) bool { return v.born[m.Name] != encrypts(text) }))
}

func TestPatchReplacesMachines(t *testing.T) {
	tellOfVolumes(t, file{planes: 1, max: 3}, func(v volumes) {
		text := withEncryption(v.file)
		v.with(text, 0, "plan -f -", "replaces 1 machine: "+v.machines(planes)[0].Name, "replaces 2 machines: ", v.machines(workers)[1].Name,
			"new machine  machine.systemDiskEncryption.ephemeral.provider", driftplan.DataIsLost)
		v.with(text, 2, "apply -f -", "It replaces machines: "+driftplan.DataIsLost, "--yes")
		v.with(text, 2, "upgrade demo -f -", "replace machines of the control planes, node group worker", driftplan.DataIsLost, "--yes")
		v.apply(text, 3)
		v.apply(text, 0)

		v.say("The encryption ends, with newer versions and other settings.")
		v.file.talos, v.file.kubernetes, v.file.sysctl = 1, 1, 1
		v.apply(v.file.String(), 3)
	})
}

func TestCancelledPatchReplacesWhatIsLeft(t *testing.T) {
	tellOfVolumes(t, file{planes: 3, max: 3}, func(v volumes) {
		text := withEncryption(v.file)
		made := v.cancelAfterOne(text)
		v.with("", 1, "status demo --drift", "needs a new machine for machine.systemDiskEncryption", string(driftplan.RemedyApply))
		v.with(text, 2, "apply -f -", "It replaces machines")
		v.with("", 0, "rotate demo talos-ca --yes --detach")
		v.watch(v.idle)
		v.succeeds()
		v.apply(text, 5-made)

		v.say("Its end is cancelled, too, and reverted.")
		v.apply(text, v.cancelAfterOne(v.file.String()))
	})
}

// The record of an older release names no group as renewed.
func TestRecordedPatchOfAnOlderReleaseReplacesNothing(t *testing.T) {
	tellOfVolumes(t, file{planes: 1, max: 3}, func(v volumes) {
		v.cancelAfterOne(withEncryption(v.file))
		rec, revision, err := v.world.Observed().Record(v.t.Context(), demo)
		v.must(err)
		rec.Pending = activities.WorkBeforeNodes(rec)
		_, err = v.world.Observed().PutRecord(v.t.Context(), rec, revision)
		v.must(err)

		before := len(v.world.Events())
		v.file.env++
		v.with(withEncryption(v.file), 0, "apply -f - --yes", "needs a new machine", "ichor replace demo demo-worker-")
		v.watch(v.idle)
		if did := v.effectsSince(before); did != (effects{Rebooted: 2}) {
			v.t.Errorf("the change did %+v", did)
		}
		names := v.names(workers)
		node := names[slices.IndexFunc(names, func(n string) bool { return !v.born[n] })]
		advice.Follow(v.t, v.consenting("status", demo, "--drift"), "node "+node, remedy.Renew(demo, node))
	})
}

func TestFinishedPatchReplacesNoMore(t *testing.T) {
	tellOfVolumes(t, file{planes: 1, max: 3}, func(v volumes) {
		plain, _, err := v.world.Observed().Record(v.t.Context(), demo)
		v.must(err)
		v.with(withEncryption(v.file), 0, "upgrade demo -f - --single-control-plane --yes")

		v.say("The nodes come to differ from the record in such a setting, as after an edit by hand.")
		rec, revision, err := v.world.Observed().Record(v.t.Context(), demo)
		v.must(err)
		rec.Spec, rec.SpecDigest = plain.Spec, plain.SpecDigest
		_, err = v.world.Observed().PutRecord(v.t.Context(), rec, revision)
		v.must(err)

		before := len(v.world.Events())
		v.file.env++
		v.with(v.file.String(), 0, "apply -f - --yes", "needs a new machine", "ichor replace demo demo-worker-")
		if did := v.effectsSince(before); did != (effects{Rebooted: 2}) {
			v.t.Errorf("the change did %+v", did)
		}
	})
}
