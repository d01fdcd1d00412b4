package plancmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// SpecReview is what init, doctor, plan and apply report of a valid spec. They differ only in how they print it, so a new check belongs in
// reviewSpec, or in the worker's CheckAccount.
type SpecReview struct {
	// Lacks is what the account does not have and the cluster needs. NotAsked says why
	// the account was not asked; then it may lack anything. For a ready cluster it says why the numbers
	// of its machines are not known.
	Lacks    []cloud.AccountProblem `json:"lacks,omitempty"`
	NotAsked string                 `json:"notAsked,omitempty"`
	// Warnings prevent nothing.
	Warnings []plan.Refusal `json:"warnings,omitempty"`
}

// ReviewSpec returns what is known without a worker. rec is zero if there is no cluster of this name, and tested is catalog.TestedTalos.
func ReviewSpec(l cli.Loaded, rec cluster.Record, tested []string) SpecReview {
	warnings := append(cli.WarningsOf(l), TalosWarnings("spec.talos.version", l.Cluster.Spec.Talos.Version, rec, tested)...)
	if open := plan.OpenListener(rec, l.Cluster.Spec.Network.Admins()); open != "" && rec.Phase == cluster.PhaseReady {
		warnings = append(warnings, plan.Refusal{Field: "spec.network.adminCIDRs", Reason: open})
	}
	rec.Spec.Network.AllowWorld = l.Cluster.Spec.Network.AllowWorld
	if what, do := plan.OpenEndpoint(rec); what != "" && plan.LacksFilter(rec) { // the spec itself shows the other causes
		warnings = append(warnings, plan.Refusal{Field: "spec.endpoint", Reason: what + "; " + string(do)})
	}
	if rec.Roles.Lacks != "" && rec.Phase == cluster.PhaseReady && rec.Spec.IAM.Roles == l.Cluster.Spec.IAM.Roles {
		warnings = append(warnings, plan.Refusal{
			Field: "spec.iam.roles", Reason: "the account has refused a part of this; if it allows that now, " + plan.RolesNote(rec.Spec.IAM.Roles),
		})
	}
	return SpecReview{Warnings: warnings}
}

// AddAccount adds a worker's answer about the account of a spec, or the error in its place.
func (r *SpecReview) AddAccount(spec cluster.Spec, answer api.CheckAccountResult, err error) {
	r.Lacks, r.Warnings = answer.Lacks, append(r.Warnings, answer.Warnings...)
	switch {
	case Refused(err) && spec.Cloud.HasPool():
		r.Lacks = []cloud.AccountProblem{{Field: cluster.PoolField, Problem: err.Error()}}
	case Refused(err):
		r.Lacks = []cloud.AccountProblem{{Field: "spec.cloud", Problem: err.Error(), Remedy: CredentialsRemedy(spec.Cloud.Credentials)}}
	case err != nil:
		r.NotAsked = err.Error()
	}
}

// CredentialsRemedy says how to give a worker the credentials of a reference.
func CredentialsRemedy(ref string) remedy.Remedy {
	up := remedy.Up()
	if variable, ok := strings.CutPrefix(ref, "env:"); ok {
		up = remedy.SaveVariables(variable)
	}
	return "check that the credential (" + remedy.Remedy(ref) + ") is set where ichor-worker runs and that the cloud accepts it; " +
		"for a local worker, provide it in this shell and run: " + up
}

// UntestedTalos is what messages say of a version that is not tested.
const UntestedTalos = "has not run on real nodes in Ichor's tests"

// IsTested reports whether the minor version of Talos is one of the tested.
func IsTested(version string, tested []string) bool {
	return slices.Contains(tested, cluster.MinorOf(version))
}

// TalosWarnings warns if a cluster is created with an untested minor version of Talos, or moved to one.
func TalosWarnings(field, version string, rec cluster.Record, tested []string) []plan.Refusal {
	minor := cluster.MinorOf(version)
	if minor == "" || IsTested(version, tested) || rec.Phase == cluster.PhaseReady && cluster.MinorOf(rec.Spec.Talos.Version) == minor {
		return nil
	}
	return []plan.Refusal{{Field: field, Reason: fmt.Sprintf("Talos %s %s, which cover %s", minor, UntestedTalos, strings.Join(tested, " and "))}}
}
