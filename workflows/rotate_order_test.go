package workflows

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// An API server that still has the old secret would bring it back, so it is revoked after the last node has proven to be without it.
func TestRotateRevokesLast(t *testing.T) {
	for secret, want := range map[cluster.SecretName][]string{
		cluster.KubernetesCA:  {"prove demo-cp-02", "revoke", "finish"},
		cluster.AggregatorCA:  {"prove demo-cp-02", "revoke", "finish"},
		cluster.EncryptionKey: {"prove demo-cp-01", "prove demo-cp-02", "finish"},
	} {
		r := newRotating()
		if _, err := r.run(t, api.RotateInput{Secrets: []cluster.SecretName{secret}}); err != nil {
			t.Fatal(secret, err)
		}
		got := r.steps("prove", "revoke", "finish")
		if diff := cmp.Diff(want, got[len(got)-len(want):]); diff != "" || len(r.steps("revoke")) > 1 {
			t.Errorf("%s: %s%q", secret, diff, got)
		}
	}
}

// A config that the first worker does not take reaches no other.
func TestRotateBeginsWithOneWorker(t *testing.T) {
	r := newRotating()
	r.fakeFleet = newFleet(1, 12, v14, v14)
	r.breaks, r.spared = "prove", 1
	if _, err := r.run(t, api.RotateInput{Secrets: []cluster.SecretName{cluster.KubernetesCA}}); err == nil {
		t.Fatal("it was not broken")
	}
	if diff := cmp.Diff([]string{"apply demo-cp-00", "apply demo-worker-00"}, r.steps("apply")); diff != "" {
		t.Error(diff)
	}
}

// No pod gets a new address before the agents of all nodes can watch the API again.
func TestRotateRestartsTheNetworkFirst(t *testing.T) {
	r := newRotating()
	out, err := r.run(t, api.RotateInput{Secrets: []cluster.SecretName{cluster.KubernetesCA}})
	if err != nil || len(out.Restarted) != 3 {
		t.Fatalf("restarted %v, %v", out.Restarted, err)
	}
	want := []string{"restart network", "evict network", "rollout network", "restart dns", "rollout dns", "restart others", "rollout others"}
	if diff := cmp.Diff(want, r.steps("restart", "evict", "rollout")); diff != "" {
		t.Error(diff)
	}
}

// The old bootstrap token stays until the machines that boot with it have joined, and all nodes have the new one.
func TestRotateBootstrapToken(t *testing.T) {
	r := newRotating()
	r.boots = "demo-worker-01"
	out, err := r.run(t, api.RotateInput{Secrets: []cluster.SecretName{cluster.BootstrapToken}})
	if err != nil || out.Nodes != 5 || !strings.Contains(out.Message, "are deleted: bootstrap-token-others") {
		t.Errorf("%+v, %v", out, err)
	}
	want := []string{
		"advance controlplane use", "joined demo-worker-01", "prove demo-cp-00", "prove demo-cp-01", "prove demo-cp-02",
		"advance worker use", "prove demo-worker-00", "prove demo-worker-01", "revoke", "finish",
	}
	if diff := cmp.Diff(want, r.steps("advance", "joined", "prove", "revoke", "finish")); diff != "" {
		t.Error(diff)
	}
}

// Verifiers outside the cluster get the new key before it signs. A rotation that continues later than that does not pause again.
func TestRotatePausesBeforeSigning(t *testing.T) {
	r := newRotating()
	r.stuck, r.breaks = true, "renew"
	in := api.RotateInput{Secrets: []cluster.SecretName{cluster.ServiceAccountKey}, PauseBeforeSigning: true}
	if _, err := r.run(t, in); err == nil || !strings.Contains(err.Error(), "service-account-key --pause-before-signing") {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"advance controlplane accept", "resume", "advance controlplane use"}, r.steps("advance", "resume")); diff != "" {
		t.Error(diff)
	}
	if _, err := r.run(t, in); err != nil {
		t.Error(err)
	}
}
