package operations

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/workflows/api"
)

func (o *operator) rotate(in api.RotateInput, secrets ...cluster.SecretName) {
	o.T.Helper()
	in.Cluster, in.Secrets = "demo", secrets
	o.start(api.TypeRotateSecrets, in)
}

func advance(role cluster.Role, phase cluster.RotationPhase) string {
	return fmt.Sprintf("AdvanceRotation %q %q", role, phase)
}

var (
	planesUse  = advance(cluster.RoleControlPlane, cluster.RotationUse)
	planesDrop = advance(cluster.RoleControlPlane, cluster.RotationDrop)
)

// withNewestTalos takes every new secret without a reboot.
func withNewestTalos(s *cluster.Spec) { s.Talos.Version, s.Talos.Contract = newestTalos, "v1.14" }

// A phase is recorded before the first node has it, and proven on all nodes before the next one. Control planes change one by one, and so
// does the first worker node. People are told that it has begun, and what it leaves open.
func TestRotationProvesEachPhase(t *testing.T) {
	on(t, 3, 2, func(o *operator) {
		o.rotate(api.RotateInput{}, cluster.TalosCA)
		said := o.ends("done: ", "5 nodes refuse the old one", "ichor talosconfig demo", "back up the store now", "kubernetes-ca (", "etcd-ca (")
		phase := func(nodes int) []string {
			return append([]string{"AdvanceRotation"}, slices.Repeat([]string{"ApplyMachineConfig", "ProveRotation"}, nodes)...)
		}
		want := slices.Concat([]string{"StoreSnapshot"}, slices.Repeat(slices.Concat(phase(3), phase(2)), 3), []string{"FinishRotation", "TakeBackup"})
		o.equal(o.steps("StoreSnapshot", "AdvanceRotation", "ApplyMachineConfig", "ProveRotation", "RestartClients", "FinishRotation", "TakeBackup"), want)
		o.want(!strings.Contains(said, "talos-ca (") && len(result[api.RotateResult](o).Snapshots) == 2, "%s", o.result)
		for _, in := range rig.Inputs[rotate.ProveRotationInput](o.Rig, "ProveRotation") { // an API server may crash after its start
			o.want(in.Stable > 0 == (in.Target.Role == cluster.RoleControlPlane), "%s has to be stable for %s", in.Target.Node.Name, in.Stable)
		}
		o.wantOrder("PublishNotices secrets are being replaced", "PublishNotices talosconfig")
	})
}

// What a secret has made is replaced after all control planes use the new one, and before the old one is dropped. An API server that still
// has the old one would bring it back, so it is revoked last.
func TestRotationReplacesWhatTheOldSecretMade(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		all := []string{"RestartClients", "EvictOldPods", "WaitRollout", "RenewTokens", "EncryptSecrets", "RevokeSecret"}
		// No pod gets a new address before the agents of all nodes can watch the API again.
		restarts := []string{"RestartClients", "EvictOldPods", "WaitRollout", "RestartClients", "WaitRollout", "RestartClients", "WaitRollout"}
		for _, tc := range []struct {
			secret cluster.SecretName
			steps  []string
			nodes  int
		}{
			{cluster.KubernetesCA, slices.Concat(restarts, []string{"RevokeSecret"}), 2},
			{cluster.ServiceAccountKey, slices.Concat(restarts, []string{"RenewTokens"}), 1},
			{cluster.EncryptionKey, []string{"EncryptSecrets"}, 1},
			{cluster.AggregatorCA, []string{"RevokeSecret"}, 1},
			{cluster.BootstrapToken, []string{"RevokeSecret"}, 2},
		} {
			o.mark()
			o.hook("RevokeSecret", edited(func(out *rotate.RevokeSecretResult) { out.OtherTokens = []string{"bootstrap-token-others"} }))
			began := time.Now()
			o.rotate(api.RotateInput{OldTokens: new(cluster.Duration(5 * time.Second))}, tc.secret)
			said := o.ends("done: ", fmt.Sprint(tc.nodes, " nodes refuse"))
			o.equal(o.steps(all...), tc.steps)
			o.equal(len(o.places("ApplyMachineConfig "+o.nodes[0])) > 0, tc.nodes == 2)
			o.equal(strings.Contains(said, "are deleted: bootstrap-token-others"), tc.secret == cluster.BootstrapToken)
			o.want(time.Since(began) < 30*time.Minute, "%s has taken %s", tc.secret, time.Since(began))
			if tc.steps[0] != "RevokeSecret" {
				o.wantOrder(planesUse, tc.steps[0], planesDrop)
			}
			if tc.steps[0] == "RestartClients" {
				o.wantOrder("RestartClients network", "RestartClients dns", "RestartClients others", planesDrop)
			}
			if revoked := o.places("RevokeSecret"); len(revoked) > 0 {
				o.want(slices.Max(o.places("ProveRotation")) < revoked[0], "%s is revoked before the last node has proven to be without it", tc.secret)
			}
		}
	}, withNewestTalos)
}

// Verifiers outside the cluster get the new key before it signs, and a rotation that continues later does not pause again. Tokens of the
// old key are accepted as long as pods may use them.
func TestRotationOfTheSigningKeyWaits(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		in := api.RotateInput{PauseBeforeSigning: true}
		o.once("RenewTokens", givesUp(fault.Invalid, "not now"))
		o.rotate(in, cluster.ServiceAccountKey)
		o.blocked("give both keys to the verifiers")
		o.wantTimes("AdvanceRotation", 1)
		o.resume()
		o.ends("not now", "service-account-key --pause-before-signing")
		began := time.Now()
		o.rotate(in, cluster.ServiceAccountKey)
		o.ends("done: ")
		o.want(time.Since(began) > 55*time.Minute, "it has taken %s", time.Since(began))
	}, withNewestTalos)
}

// After a failure in any step the same request continues with the secret that was made first, and replaces nothing twice.
func TestRotationContinues(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		o.rotate(api.RotateInput{OldTokens: new(cluster.Duration(-time.Second))})
		o.ends("Invalid: ", "must not be negative")
		for _, step := range []string{"PlanRotation", "StoreSnapshot", "BeginRotation"} {
			o.once(step, givesUp(fault.Invalid, "not now"))
			o.rotate(api.RotateInput{}, cluster.KubernetesCA)
			o.ends("Invalid: ", "not now")
			o.want(o.Record().Rotation == nil, "it has begun")
		}
		o.wantTimes("PublishNotices replaced", 0)

		var ids []string
		for _, step := range []string{"AdvanceRotation", "ApplyMachineConfig", "ProveRotation worker", "RestartClients", "RevokeSecret", "FinishRotation"} {
			o.once(step, givesUp(fault.Invalid, "not now"))
			o.rotate(api.RotateInput{}, cluster.KubernetesCA)
			o.ends("not now", "ichor rotate demo kubernetes-ca")
			if ids = append(ids, o.Record().Rotation.ID); step == "ProveRotation worker" { // what the first does not take reaches no other
				o.wantTimes(`ApplyMachineConfig "worker"`, 1)
			}
		}
		o.equal(len(slices.Compact(ids)), 1)

		o.once("RevokeSecret", before(func() { o.once("RevokeSecret", givesUp(fault.Invalid, "not now")) }))
		o.rotate(api.RotateInput{}, cluster.KubernetesCA, cluster.BootstrapToken)
		said := o.outcome()
		o.want(strings.HasSuffix(said, "to continue: ichor rotate demo bootstrap-token"), "%s", said)
		o.hook("TakeBackup", givesUp(fault.Invalid, "not now"))
		o.rotate(api.RotateInput{}, cluster.BootstrapToken)
		o.ends("done: ")
		o.equal(len(result[api.RotateResult](o).Snapshots), 1)
	})
}

// A machine that boots may have the config of the phase before, so it is awaited and changed, too. One that does not join is left to an operator.
func TestRotationWaitsForMachinesThatBoot(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.Signal(rig.Workers, api.SignalSetTarget, api.ScaleRequest{RequestID: "one", Target: new(1)})
		o.hook("ReadGroup worker", edited(func(out *activities.GroupState) { out.Members[0].Phase = string(api.MemberBooting) }))
		o.rotate(api.RotateInput{}, cluster.BootstrapToken)
		o.blocked("did not join")
		o.wantTimes("ApplyMachineConfig", 0)
		o.Await("people are told", func() bool { return len(o.places("PublishNotices did not join")) > 0 })
		o.heal()
		o.resume()
		o.ends("done: ", "2 nodes refuse")
	})
}

// A node that was joined by hand is not locked out without a word.
func TestRotationWithOtherNodes(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		byHand := []string{"by-hand"}
		others := func(ready []string) {
			o.hook("FindOtherNodes", edited(func(out *rotate.FindOtherNodesResult) { out.Nodes, out.Ready = byHand, ready }))
		}
		var in api.RotateInput
		others(byHand)
		advice.Follow(o.T, advice.Person{
			Sees: func() string {
				o.rotate(in, cluster.BootstrapToken)
				return o.ends("by-hand")
			},
			Types: func(words []string) string {
				o.wantTimes("StoreSnapshot", 0)
				in.LockOutOtherNodes = slices.Contains(words, "--lock-out-other-nodes")
				return ""
			},
		}, "would be locked out", remedy.LockOutOtherNodes())
		o.want(o.result != nil, "it has not succeeded")

		o.rotate(api.RotateInput{}, cluster.AggregatorCA) // only control planes have it
		o.want(!strings.Contains(o.ends("done: "), "by-hand"), "it names the node")

		// One that is not ready holds nothing up, and neither does any once a rotation has begun.
		others(nil)
		o.once("FinishRotation", givesUp(fault.Invalid, "not now"))
		o.rotate(api.RotateInput{}, cluster.BootstrapToken)
		o.ends("not now")
		others(byHand)
		o.rotate(api.RotateInput{}, cluster.BootstrapToken)
		o.ends("done: ", "by-hand")

		// The authority of Talos is replaced without the Kubernetes API, if the list of the nodes would decide nothing.
		o.hook("FindOtherNodes", givesUp(fault.Unavailable, "no answer"))
		o.once("FinishRotation", givesUp(fault.Invalid, "not now"))
		o.rotate(in, cluster.TalosCA)
		o.ends("not now")
		o.rotate(api.RotateInput{}, cluster.TalosCA)
		o.ends("done: ")
	})
}
