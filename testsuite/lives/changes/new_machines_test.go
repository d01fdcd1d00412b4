package changes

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// withEncryption returns a file with a patch for all nodes that needs new machines.
func withEncryption(f lives.File) string {
	const patch = "machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}"
	return strings.Replace(f.String(), "contract: v1.13", "contract: v1.13, patches: [{inline: '"+patch+"'}]", 1)
}

func encrypts(config string) bool { return strings.Contains(config, "systemDiskEncryption") }

func tellOfVolumes(t *testing.T, f lives.File, story func(lives.Volumes)) {
	synctest.Test(t, func(t *testing.T) {
		v := lives.Volumes{Life: lives.NewLife(t, nil), Born: map[string]bool{}}
		defer v.LogStory()
		v.File = f
		apply(v, f.String(), 5-lives.When(f.Planes == 1, 2))
		story(v)
	})
}

// watch checks until done that no machine gets another encryption than it was made with.
func watch(v lives.Volumes, done func() bool) {
	v.T.Helper()
	v.Await("the story goes on", func() bool {
		for _, m := range v.World.Machines() {
			if _, known := v.Born[m.Name]; !known {
				v.Born[m.Name] = encrypts(m.Config)
			}
			if is := v.Born[m.Name]; encrypts(m.Config) != is || encrypts(m.NextConfig) != is {
				v.T.Fatalf("%s has got another encryption than it was made with", m.Name)
			}
		}
		return done()
	})
}

// apply applies a file, which has to create a number of machines and leave no drift.
func apply(v lives.Volumes, text string, creates int) {
	v.T.Helper()
	before := len(v.World.Events())
	v.With(text, 0, "apply -f - --yes --detach")
	watch(v, v.Idle)
	v.Succeeds()
	if got := v.EffectsSince(before).Created; got != creates {
		v.T.Fatalf("%d machines were created, want %d", got, creates)
	}
	v.With("", 0, "status demo --drift")
	for _, m := range v.World.Machines() {
		if v.Born[m.Name] != encrypts(text) {
			v.T.Fatalf("%s is left", m.Name)
		}
	}
}

// cancelAfterOne applies a file until a machine has been replaced, and returns how many are made with its encryption in the end.
func cancelAfterOne(v lives.Volumes, text string) (made int) {
	before := len(v.World.Events())
	v.With(text, 0, "apply -f - --yes --detach")
	watch(v, func() bool { return v.EffectsSince(before).Deleted > 0 })
	v.With("", 0, "cancel demo --detach")
	watch(v, v.Idle)
	end := time.Now().Add(15 * time.Minute) // a group finishes its replacement
	watch(v, func() bool { return time.Now().After(end) })
	return len(slices.DeleteFunc(v.World.Machines(), func(m world.Machine) bool { return v.Born[m.Name] != encrypts(text) }))
}

func TestPatchReplacesMachines(t *testing.T) {
	tellOfVolumes(t, lives.File{Planes: 1, Max: 3}, func(v lives.Volumes) {
		text := withEncryption(v.File)
		v.With(text, 0, "plan -f -", "replaces 1 machine: "+v.Machines(lives.Planes)[0].Name, "replaces 2 machines: ", v.Machines(lives.Workers)[1].Name,
			"new machine  machine.systemDiskEncryption.ephemeral.provider", driftplan.DataIsLost)
		v.With(text, 2, "apply -f -", "It replaces machines: "+driftplan.DataIsLost, "--yes")
		v.With(text, 2, "upgrade demo -f -", "replaces 1 machine: ", "replaces 2 machines: ", "It replaces machines: "+driftplan.DataIsLost, "--yes")
		apply(v, text, 3)
		apply(v, text, 0)

		v.Say("The encryption ends, with newer versions and other settings.")
		v.File.Talos, v.File.Kubernetes, v.File.Sysctl = 1, 1, 1
		apply(v, v.File.String(), 3)
	})
}

func TestCancelledPatchReplacesWhatIsLeft(t *testing.T) {
	tellOfVolumes(t, lives.File{Planes: 3, Max: 3}, func(v lives.Volumes) {
		text := withEncryption(v.File)
		made := cancelAfterOne(v, text)
		v.With("", 1, "status demo --drift", "needs a new machine for machine.systemDiskEncryption", string(driftplan.RemedyApply))
		v.With(text, 2, "apply -f -", "It replaces machines")
		v.With("", 0, "rotate demo talos-ca --yes --detach")
		watch(v, v.Idle)
		v.Succeeds()
		apply(v, text, 5-made)

		v.Say("Its end is cancelled, too, and reverted.")
		apply(v, text, cancelAfterOne(v, v.File.String()))
	})
}

// The record of an older release names no group as renewed.
func TestRecordedPatchOfAnOlderReleaseReplacesNothing(t *testing.T) {
	tellOfVolumes(t, lives.File{Planes: 1, Max: 3}, func(v lives.Volumes) {
		cancelAfterOne(v, withEncryption(v.File))
		rec, revision, err := v.World.Observed().Record(v.T.Context(), lives.Demo)
		v.Must(err)
		rec.Pending = activities.WorkBeforeNodes(rec)
		_, err = v.World.Observed().PutRecord(v.T.Context(), rec, revision)
		v.Must(err)

		before := len(v.World.Events())
		v.File.Env++
		v.With(withEncryption(v.File), 0, "apply -f - --yes", "needs a new machine", "ichor replace demo demo-worker-")
		watch(v, v.Idle)
		if did := v.EffectsSince(before); did != (lives.Effects{Rebooted: 2}) {
			v.T.Errorf("the change did %+v", did)
		}
		names := v.Names(lives.Workers)
		node := names[slices.IndexFunc(names, func(n string) bool { return !v.Born[n] })]
		advice.Follow(v.T, v.Consenting("status", lives.Demo, "--drift"), "node "+node, remedy.Renew(lives.Demo, node))
	})
}

func TestFinishedPatchReplacesNoMore(t *testing.T) {
	tellOfVolumes(t, lives.File{Planes: 1, Max: 3}, func(v lives.Volumes) {
		plain, _, err := v.World.Observed().Record(v.T.Context(), lives.Demo)
		v.Must(err)
		v.With(withEncryption(v.File), 0, "upgrade demo -f - --single-control-plane --yes")

		v.Say("The nodes come to differ from the record in such a setting, as after an edit by hand.")
		rec, revision, err := v.World.Observed().Record(v.T.Context(), lives.Demo)
		v.Must(err)
		rec.Spec, rec.SpecDigest = plain.Spec, plain.SpecDigest
		_, err = v.World.Observed().PutRecord(v.T.Context(), rec, revision)
		v.Must(err)

		before := len(v.World.Events())
		v.File.Env++
		v.With(v.File.String(), 0, "apply -f - --yes", "needs a new machine", "ichor replace demo demo-worker-")
		if did := v.EffectsSince(before); did != (lives.Effects{Rebooted: 2}) {
			v.T.Errorf("the change did %+v", did)
		}
	})
}
