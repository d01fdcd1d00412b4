package starter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// specReview is what init, doctor, plan and apply report of a valid spec. They differ only in how they print it, so a new check belongs in
// reviewSpec, or in the worker's CheckAccount.
type specReview struct {
	// Lacks is what the account does not have and the cluster needs. NotAsked says why
	// the account was not asked; then it may lack anything. For a ready cluster it says why the numbers
	// of its machines are not known.
	Lacks    []cloud.AccountProblem `json:"lacks,omitempty"`
	NotAsked string                 `json:"notAsked,omitempty"`
	// Warnings prevent nothing.
	Warnings []plan.Refusal `json:"warnings,omitempty"`
}

// reviewSpec returns what is known without a worker. rec is zero if there is no cluster of this name, and tested is catalog.TestedTalos.
func reviewSpec(l loaded, rec cluster.Record, tested []string) specReview {
	return specReview{Warnings: append(warningsOf(l), talosWarnings("spec.talos.version", l.Cluster.Spec.Talos.Version, rec, tested)...)}
}

// addAccount adds a worker's answer about the account of a spec, or the error in its place.
func (r *specReview) addAccount(spec cluster.Spec, answer api.CheckAccountResult, err error) {
	r.Lacks, r.Warnings = answer.Lacks, append(r.Warnings, answer.Warnings...)
	switch {
	case refused(err) && spec.Cloud.HasPool():
		r.Lacks = []cloud.AccountProblem{{Field: cluster.PoolField, Problem: err.Error()}}
	case refused(err):
		r.Lacks = []cloud.AccountProblem{{Field: "spec.cloud", Problem: err.Error(), Remedy: credentialsRemedy(spec.Cloud.Credentials)}}
	case err != nil:
		r.NotAsked = err.Error()
	}
}

// credentialsRemedy says how to give a worker the credentials of a reference.
func credentialsRemedy(ref string) remedy.Remedy {
	up := remedy.Up()
	if variable, ok := strings.CutPrefix(ref, "env:"); ok {
		up = remedy.SaveVariables(variable)
	}
	return "check that the credential (" + remedy.Remedy(ref) + ") is set where ichor-worker runs and that the cloud accepts it; " +
		"for a local worker, provide it in this shell and run: " + up
}

const untestedTalos = "has not run on real nodes in Ichor's tests"

func isTested(version string, tested []string) bool {
	return slices.Contains(tested, cluster.MinorOf(version))
}

// talosWarnings warns if a cluster is created with an untested minor version of Talos, or moved to one.
func talosWarnings(field, version string, rec cluster.Record, tested []string) []plan.Refusal {
	minor := cluster.MinorOf(version)
	if minor == "" || isTested(version, tested) || rec.Phase == cluster.PhaseReady && cluster.MinorOf(rec.Spec.Talos.Version) == minor {
		return nil
	}
	return []plan.Refusal{{Field: field, Reason: fmt.Sprintf("Talos %s %s, which cover %s", minor, untestedTalos, strings.Join(tested, " and "))}}
}
