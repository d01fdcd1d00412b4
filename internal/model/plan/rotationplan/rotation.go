// Package rotationplan has the phases in which the secrets of a cluster are replaced.
package rotationplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// RotationStep brings the machine configs of a role to a phase.
type RotationStep struct {
	Phase cluster.RotationPhase `json:"phase"`
	Role  cluster.Role          `json:"role"`
}

// RotationSteps returns the steps that replace a secret. Each is finished on all nodes before the next is recorded.
//
// A worker gets its certificate, and the authorities that it accepts, from a control plane at the moment when its config
// changes (trustd). So the control planes change first in each phase of Talos' authority.
//
// A kubelet that accepts only the new authority requests a new certificate. As long as the API servers accept the old
// one, none is refused. So workers are the first to drop Kubernetes' old authority. Which of two authorities they accept
// comes first makes no difference to them, and another order would restart their kubelets.
//
// Configs before contract v1.14 hold one authority of the aggregator, so only the second step changes them. That cuts
// no node off: each API server adds its authority to those that extension API servers accept when it starts.
//
// A bootstrap token is accepted while its Secret exists. Talos creates that of the token in a control plane's config,
// and deletes none. So both are accepted from the first step on, until the old one is revoked after the last.
//
// Control planes accept one machine token. A worker with another keeps the certificate of its machine API for at least twelve hours or until it
// reboots, and asks for a new one without end. So workers get the new token first: control planes can follow at any time, whereas a worker that
// is left with the old one could no longer be reached. The steps before and after these two change nothing, and prove that all nodes answer.
func RotationSteps(secret cluster.SecretName) []RotationStep {
	const planes, workers = cluster.RoleControlPlane, cluster.RoleWorker
	switch secret {
	case cluster.TalosCA:
		return []RotationStep{
			{cluster.RotationAccept, planes},
			{cluster.RotationAccept, workers},
			{cluster.RotationUse, planes},
			{cluster.RotationUse, workers},
			{cluster.RotationDrop, planes},
			{cluster.RotationDrop, workers},
		}
	case cluster.KubernetesCA:
		return []RotationStep{
			{cluster.RotationAccept, planes},
			{cluster.RotationAccept, workers},
			{cluster.RotationUse, planes},
			{cluster.RotationDrop, workers},
			{cluster.RotationDrop, planes},
		}
	case cluster.BootstrapToken:
		return []RotationStep{{cluster.RotationUse, planes}, {cluster.RotationUse, workers}}
	case cluster.MachineToken:
		return []RotationStep{
			{cluster.RotationAccept, planes},
			{cluster.RotationAccept, workers},
			{cluster.RotationUse, workers},
			{cluster.RotationUse, planes},
			{cluster.RotationDrop, workers},
		}
	case cluster.AggregatorCA, cluster.ServiceAccountKey, cluster.EncryptionKey: // only control planes have them
		return []RotationStep{
			{cluster.RotationAccept, planes},
			{cluster.RotationUse, planes},
			{cluster.RotationDrop, planes},
		}
	}
	return nil
}

// rotationOrder has the phases in order; the first is that of a cluster without a rotation.
var rotationOrder = []cluster.RotationPhase{"", cluster.RotationAccept, cluster.RotationUse, cluster.RotationDrop}

// IsRecorded reports whether the record has a step, or a later one of the same role.
func IsRecorded(r cluster.Rotation, s RotationStep) bool {
	return slices.Index(rotationOrder, PhaseOf(r, s.Role)) >= slices.Index(rotationOrder, s.Phase)
}

// PhaseOf returns the phase of a role; empty before its first.
func PhaseOf(r cluster.Rotation, role cluster.Role) cluster.RotationPhase {
	if role == cluster.RoleControlPlane {
		return r.ControlPlanes
	}
	return r.Workers
}

// RemainingRotation returns the steps that are left, beginning with the last recorded one: nothing tells whether all nodes
// have it.
func RemainingRotation(r cluster.Rotation) []RotationStep {
	steps := RotationSteps(r.Secret)
	next := slices.IndexFunc(steps, func(s RotationStep) bool { return !IsRecorded(r, s) })
	if next < 0 {
		next = len(steps)
	}
	return steps[max(0, next-1):]
}

// RecordStep returns a rotation after a step. A step that it has already, and one that would skip another, changes nothing;
// then ok tells which of the two it is.
func RecordStep(r cluster.Rotation, s RotationStep) (next cluster.Rotation, ok bool) {
	if IsRecorded(r, s) {
		return r, true
	}
	steps := RotationSteps(r.Secret)
	if first := slices.IndexFunc(steps, func(o RotationStep) bool { return !IsRecorded(r, o) }); first < 0 || steps[first] != s {
		return r, false
	}
	if s.Role == cluster.RoleControlPlane {
		r.ControlPlanes = s.Phase
	} else {
		r.Workers = s.Phase
	}
	return r, true
}

// ClientPhase is the phase of Ichor's own credentials: the latest that any role has. They may be signed by the new authority
// once a role uses it, since all nodes accept it by then.
func ClientPhase(r cluster.Rotation) cluster.RotationPhase {
	return rotationOrder[max(slices.Index(rotationOrder, r.ControlPlanes), slices.Index(rotationOrder, r.Workers))]
}

// WorkersAhead reports whether worker nodes may have a machine token that control planes refuse. Their machine API may not answer then.
func WorkersAhead(r cluster.Rotation) bool {
	return r.Secret == cluster.MachineToken && r.Workers == cluster.RotationUse
}

// WorkersAheadHarm says what WorkersAhead means for people.
//
// Source: StartAllServices of machined 1.14 waits for the machine API until BootTimeout, and the API renews its certificate after half a day.
const WorkersAheadHarm = "worker nodes lose their machine API after 12 hours; a node that boots has no machine API and reboots every 70 minutes"

// ChangedNothing reports whether no node has anything of a rotation yet, so that another one may take its place.
func ChangedNothing(r cluster.Rotation) bool {
	return r.Secret == cluster.MachineToken && !IsRecorded(r, RotationStep{cluster.RotationUse, cluster.RoleWorker})
}

// SecretVersion tells the two secrets of a rotation apart.
type SecretVersion string

// Versions of a secret.
const (
	OldSecret SecretVersion = "old"
	NewSecret SecretVersion = "new"
)

// SecretsOf returns which secrets a phase has. The first one is used, the others are only accepted.
func SecretsOf(phase cluster.RotationPhase) []SecretVersion {
	switch phase {
	case cluster.RotationAccept:
		return []SecretVersion{OldSecret, NewSecret}
	case cluster.RotationUse:
		return []SecretVersion{NewSecret, OldSecret}
	case cluster.RotationDrop:
		return []SecretVersion{NewSecret}
	}
	return []SecretVersion{OldSecret}
}

// RotationProof is a connection that shows the phase of a server: a client with a certificate of one authority, which
// trusts only some authorities, is accepted or refused.
type RotationProof struct {
	Shows    SecretVersion
	Trusts   []SecretVersion
	Accepted bool
}

// RotationProofs returns what shows that a server has a phase of an authority: it accepts the new one, presents a certificate
// of it once it uses it, and refuses clients of the old one at last.
func RotationProofs(phase cluster.RotationPhase) []RotationProof {
	switch phase {
	case cluster.RotationAccept:
		return []RotationProof{{NewSecret, []SecretVersion{OldSecret, NewSecret}, true}}
	case cluster.RotationUse:
		return []RotationProof{{NewSecret, []SecretVersion{NewSecret}, true}, {OldSecret, []SecretVersion{NewSecret}, true}}
	case cluster.RotationDrop:
		return []RotationProof{{NewSecret, []SecretVersion{NewSecret}, true}, {OldSecret, []SecretVersion{NewSecret}, false}}
	}
	return nil
}

// listsOfKeys is the first config contract whose machine configs have several service account keys and encryption keys.
var listsOfKeys = cluster.Version{Major: 1, Minor: 14}

// tokenAtOnce is the first Talos that takes another machine token without a reboot.
//
// Source: CanApplyImmediate of machined 1.13, which 1.14 no longer has.
var tokenAtOnce = cluster.Version{Major: 1, Minor: 14}

// KeepsMachineToken returns why a node with a version of Talos cannot get another machine token; empty if it can.
func KeepsMachineToken(talos string) string {
	if v, ok := cluster.ParseVersion(cluster.MinorOf(talos)); ok && v.GTE(tokenAtOnce) {
		return ""
	}
	return "Talos " + talos + " needs a reboot to change it; upgrade to v1.14 first"
}

// NotRotatable returns why a secret cannot be replaced with the config contract and the Talos of a cluster; empty if it can.
func NotRotatable(pinned cluster.Pinned, secret cluster.SecretName) string {
	if !slices.Contains(cluster.SecretNames(), secret) {
		return "there is no such secret"
	}
	if secret == cluster.MachineToken {
		return KeepsMachineToken(pinned.TalosVersion)
	}
	contract := pinned.Contract
	v, ok := cluster.ParseVersion(contract)
	if !ok {
		return "the contract " + contract + " of its machine configs is not known"
	}
	if v.GTE(listsOfKeys) {
		return ""
	}
	switch secret {
	case cluster.ServiceAccountKey:
		return "machine configs of contract " + contract + " hold one key, so every token in the cluster would be refused at once"
	case cluster.EncryptionKey:
		return "machine configs of contract " + contract + " hold one key, so no Secret could be read with another one"
	}
	return ""
}
