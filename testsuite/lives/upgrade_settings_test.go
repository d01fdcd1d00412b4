package lives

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
)

const maskOfNodes = `cluster: {controllerManager: {extraArgs: {node-cidr-mask-size: "25"}}}`

func TestUpgradeByFileAndFlag(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		gates := func(name string) string {
			return "cluster: {apiServer: {extraArgs: {feature-gates: " + name + "=true}}}"
		}
		f, upgrade := l.file, []string{"upgrade", demo, "--yes", "--kubernetes", kubernetesVersions[1]}
		f.waits, f.network = forApproval, gates("ImageVolumeWithDigest")
		l.answers(f, exitInvalid, "which is new in Kubernetes 1.36", "upgrade", demo)
		l.disturb()
		l.forecast = nil
		l.answers(f, 0, "", append(upgrade, "--detach")...)
		l.await("it asks", func() bool { return l.progress().Asks != "" })
		l.leavesAlone(func() {
			l.answers(f, exitConflict, "holds the lock", upgrade...)
			f.network = gates("InPlacePodVerticalScalingAllocatedStatus")
			l.answers(f, exitInvalid, "which Kubernetes 1.36 has removed", upgrade...)
		})
	})
}

// Kubernetes 1.37 has dropped all flags of cAdvisor but one.
func TestFlagsOfCadvisor(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, talos: 2, kubernetes: 1}, func(l *life) {
		f, upgrade := l.file, []string{"upgrade", demo, "--kubernetes", "v1.37.4", "--dry-run"}
		f.network = "machine: {kubelet: {extraArgs: {housekeeping-interval: 30s}}}"
		l.answers(f, 0, "v1.37.4", upgrade...)
		f.network = "machine: {kubelet: {extraArgs: {global-housekeeping-interval: 30s}}}"
		l.answers(f, exitInvalid, "which Kubernetes 1.37 has removed", upgrade...)
	})
}

func TestLabelsBesideAnUpgradeByFlags(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.disturb()
		l.ichor("upgrade", demo, "--kubernetes", kubernetesVersions[1], "--approve", "stage", "--detach")
		l.await("it asks", func() bool { return l.progress().Asks != "" })
		l.leavesAlone(func() {
			spec := strings.Replace(l.file.String(), "{name: demo}", "{name: demo, labels: {env: test}}", 1)
			if a := l.runWith(spec, "apply", "-f", "-", "--yes"); a.code != 0 {
				l.t.Fatalf("ichor apply exits with %d:\n%s%s", a.code, a.out, a.errOut)
			}
		})
	})
}

// An earlier release has finished an upgrade with a flag on which the controller manager exits.
func TestRecordedSettingThatBreaksIsRemoved(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, talos: 2}, func(l *life) {
		st, ctx := l.world.Observed(), l.t.Context()
		ref, sum, err := st.PutBody(ctx, demo, secrets.NewValue([]byte(maskOfNodes)))
		l.must(err)
		var c cluster.Cluster
		l.must(json.Unmarshal([]byte(l.run("spec", "publish", "-f", "-").out), &c))
		c.Spec.ControlPlane.Patches = slices.Insert(c.Spec.ControlPlane.Patches, 0, cluster.Source{Ref: ref, SHA256: sum})
		c = c.Normalise()
		rec, revision, err := st.Record(ctx, demo)
		l.must(err)
		rec.Spec, rec.SpecDigest, rec.HealthySettings = c.Spec, c.Digest(), nil
		_, err = st.PutRecord(ctx, rec, revision)
		l.must(err)
		l.disturb()
		l.forecast, l.poisoned = nil, true

		moved := withPlanePatch(withPlanePatch(l.file.String(), maskOfNodes), "machine: {nodeLabels: {a: b}}")
		if a := l.runWith(moved, "upgrade", demo, "-f", "-", "--dry-run"); a.code != 0 {
			l.t.Fatalf("another patch before it is refused:\n%s%s", a.out, a.errOut)
		}

		l.world.SetExits(components.Exit{Component: upgradeplan.ComponentControllerManager, Setting: l.file.settings(planes)[0]})
		l.pass(time.Minute)
		f := l.file
		f.sysctl++
		if a := l.runWith(withPlanePatch(f.String(), maskOfNodes), "apply", "-f", "-", "--yes"); a.code != exitConflict {
			l.t.Fatalf("a change that keeps the flag exits with %d:\n%s%s", a.code, a.out, a.errOut)
		}
		l.applyNow(f)
		l.wantNoExit()
	})
}
