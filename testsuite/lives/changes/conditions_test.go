package changes

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/testsuite/symptom"
)

// wantOnly requires that one reason, or none, is all that is wrong or unknown in the JSON of status: for the cluster, a group and a node.
func wantOnly(l *lives.Life, reason health.Reason) health.Condition {
	l.T.Helper()
	found, err := symptom.Only(l.Run("status", lives.Demo, "-o", "json").Out, reason)
	l.Must(err)
	return found
}

func TestConditionsOnACloud(t *testing.T) {
	lives.AfterCreation(t, "of what Kubernetes does not show", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		wantOnly(l, "")

		l.Say("The nodes never end their boot. That lasts through the reboot by Talos.")
		l.World.Set(world.AgentWaits, true)
		l.World.Crash(l.Names(lives.Workers)[0])
		time.Sleep(20 * time.Minute)
		l.Says("Talos has not ended its boot; its service ext-qemu-guest-agent", "status", lives.Demo)
		first := wantOnly(l, health.BootIncomplete)
		l.Must(symptom.AgentWaits.Check(first, first.Node))
		if time.Sleep(55 * time.Minute); !wantOnly(l, health.BootIncomplete).Since.Equal(first.Since) {
			l.T.Fatalf("the condition of %s has got another time", first.Since)
		}
		l.World.Heal()
		time.Sleep(5 * time.Minute)
		wantOnly(l, "")

		l.Say("Talos is silent on a node that is Ready.")
		heal := l.World.Fail("Health", l.Names(lives.Workers)[0], errors.New("no route"))
		time.Sleep(15 * time.Minute)
		l.Says("its services and volumes are not known", "status", lives.Demo)
		if rows := l.Run("list", "-o", "json").Out; !strings.Contains(rows, `"unknown"`) {
			l.T.Fatalf("the list has a healthy cluster:\n%s", rows)
		}
		heal()
		time.Sleep(2 * time.Minute)
		wantOnly(l, "")

		l.Say("A volume wants a second disk.")
		l.File.Network = "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: data, " + lives.OnAbsentDisk + "}"
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		l.Slowly("the first node blocks it", func() bool { return strings.Contains(l.Progress().Blocked, "its volume u-data is not usable") })
		wantOnly(l, health.NoDisk)
		l.Cancel()
		l.File.Network = ""
		l.Ichor("apply", "-f", "-", "--yes")
		time.Sleep(5 * time.Minute)
		wantOnly(l, "")
	})
}

func TestMachineThatTheCloudCallsFailed(t *testing.T) {
	const failed = "the cloud reports ERROR: the live migration has failed"
	lives.AfterCreation(t, "the only control plane", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		plane, person := l.Names(lives.Planes)[0], l.Person("status", lives.Demo)
		person.Types = func([]string) string { l.World.HardReboot(plane); return "" }
		l.Ichor("backup", lives.Demo)

		l.World.ShowFailed(plane, false)
		time.Sleep(20 * time.Minute)
		wantOnly(l, health.MachineFailed)
		if out := person.Sees(); strings.Contains(out, "stopped") || strings.Contains(out, string(remedy.Restore(lives.Demo))) {
			l.T.Fatalf("the cluster works, but:\n%s", out)
		}
		advice.Follow(l.T, person, failed+"; its node is Ready", remedy.RebootMachine())
		time.Sleep(5 * time.Minute)
		wantOnly(l, "")

		l.World.ShowFailed(plane, true)
		time.Sleep(20 * time.Minute)
		if out := person.Sees(); strings.Contains(out, "its node is Ready") || !strings.Contains(out, string(remedy.Restore(lives.Demo))) {
			l.T.Fatalf("the control plane is dead, but:\n%s", out)
		}
		if a := l.Run("restore", lives.Demo, "--yes"); a.Code == 0 || !strings.Contains(a.ErrOut, failed) || strings.Contains(a.ErrOut, "it is running") {
			l.T.Fatalf("the restore exits with %d:\n%s", a.Code, a.ErrOut)
		}
		advice.Follow(l.T, person, plane+": "+failed, remedy.RebootMachine())
		l.Await("the cluster is healthy", func() bool { return l.Unhealthy() == "" })
	})
}

// The cluster has never been without the extension, so its removal is no revert.
func TestExtensionThatHoldsTheBootCanBeRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		withAgent := func(f lives.File) string {
			return strings.Replace(f.String(), "contract: v1.13", "contract: v1.13, extensions: [siderolabs/qemu-guest-agent]", 1)
		}
		l.File = lives.File{Planes: 3, Max: 3}
		l.World.Set(world.AgentWaits, true)
		l.Exits(0, "", withAgent(l.File), "apply", "-f", "-", "--yes")
		time.Sleep(20 * time.Minute)
		l.Says("remove it from the spec's extensions", "status", lives.Demo)

		unrelated := l.File
		unrelated.Env++
		l.Exits(4, "is not ready: stage booting", withAgent(unrelated), "apply", "-f", "-", "--yes")

		l.Ichor("apply", "-f", "-", "--yes")
		time.Sleep(5 * time.Minute)
		wantOnly(l, "")
	})
}
