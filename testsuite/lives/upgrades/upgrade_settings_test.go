package upgrades

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/components"
	"github.com/ichor-project/ichor/testsuite/lives"
)

const maskOfNodes = `cluster: {controllerManager: {extraArgs: {node-cidr-mask-size: "25"}}}`

func TestUpgradeByFileAndFlag(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		gates := func(name string) string {
			return "cluster: {apiServer: {extraArgs: {feature-gates: " + name + "=true}}}"
		}
		f, upgrade := l.File, []string{"upgrade", lives.Demo, "--yes", "--kubernetes", lives.KubernetesVersions[1]}
		f.Waits, f.Network = lives.ForApproval, gates("ImageVolumeWithDigest")
		l.Answers(f, lives.ExitInvalid, "which is new in Kubernetes 1.36", "upgrade", lives.Demo)
		l.Disturb()
		l.Forecast = nil
		l.Answers(f, 0, "", append(upgrade, "--detach")...)
		l.Await("it asks", func() bool { return l.Progress().PendingApproval != "" })
		l.LeavesAlone(func() {
			l.Answers(f, lives.ExitConflict, "holds the lock", upgrade...)
			f.Network = gates("InPlacePodVerticalScalingAllocatedStatus")
			l.Answers(f, lives.ExitInvalid, "which Kubernetes 1.36 has removed", upgrade...)
		})
	})
}

// Kubernetes 1.37 has dropped all flags of cAdvisor but one.
func TestFlagsOfCadvisor(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3, Talos: 2, Kubernetes: 1}, func(l *lives.Life) {
		f, upgrade := l.File, []string{"upgrade", lives.Demo, "--kubernetes", "v1.37.4", "--dry-run"}
		f.Network = "machine: {kubelet: {extraArgs: {housekeeping-interval: 30s}}}"
		l.Answers(f, 0, "v1.37.4", upgrade...)
		f.Network = "machine: {kubelet: {extraArgs: {global-housekeeping-interval: 30s}}}"
		l.Answers(f, lives.ExitInvalid, "which Kubernetes 1.37 has removed", upgrade...)
	})
}

func TestLabelsBesideAnUpgradeByFlags(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Disturb()
		l.Ichor("upgrade", lives.Demo, "--kubernetes", lives.KubernetesVersions[1], "--approve", "stage", "--detach")
		l.Await("it asks", func() bool { return l.Progress().PendingApproval != "" })
		l.LeavesAlone(func() {
			spec := strings.Replace(l.File.String(), "{name: demo}", "{name: demo, labels: {env: test}}", 1)
			if a := l.RunWith(spec, "apply", "-f", "-", "--yes"); a.Code != 0 {
				l.T.Fatalf("ichor apply exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
			}
		})
	})
}

// An earlier release has finished an upgrade with a flag on which the controller manager exits.
func TestRecordedSettingThatBreaksIsRemoved(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3, Talos: 2}, func(l *lives.Life) {
		st, ctx := l.World.Observed(), l.T.Context()
		ref, sum, err := st.PutBody(ctx, lives.Demo, secrets.NewValue([]byte(maskOfNodes)))
		l.Must(err)
		var c cluster.Cluster
		l.Must(json.Unmarshal([]byte(l.Run("spec", "publish", "-f", "-").Out), &c))
		c.Spec.ControlPlane.Patches = slices.Insert(c.Spec.ControlPlane.Patches, 0, cluster.Source{Ref: ref, SHA256: sum})
		c = c.Normalise()
		rec, revision, err := st.Record(ctx, lives.Demo)
		l.Must(err)
		rec.Spec, rec.SpecDigest, rec.HealthySettings = c.Spec, c.Digest(), nil
		_, err = st.PutRecord(ctx, rec, revision)
		l.Must(err)
		l.Disturb()
		l.Forecast, l.Poisoned = nil, true

		moved := withPlanePatch(withPlanePatch(l.File.String(), maskOfNodes), "machine: {nodeLabels: {a: b}}")
		if a := l.RunWith(moved, "upgrade", lives.Demo, "-f", "-", "--dry-run"); a.Code != 0 {
			l.T.Fatalf("another patch before it is refused:\n%s%s", a.Out, a.ErrOut)
		}

		l.World.SetExits(components.Exit{Component: upgradeplan.ComponentControllerManager, Setting: l.File.Settings(lives.Planes)[0]})
		l.Pass(time.Minute)
		f := l.File
		f.Sysctl++
		if a := l.RunWith(withPlanePatch(f.String(), maskOfNodes), "apply", "-f", "-", "--yes"); a.Code != lives.ExitConflict {
			l.T.Fatalf("a change that keeps the flag exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
		}
		l.ApplyNow(f)
		l.WantNoExit()
	})
}
