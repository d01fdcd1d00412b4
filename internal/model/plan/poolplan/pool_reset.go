package poolplan

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Reset is a node that is about to be reset. Its Candidate has what it reports with its config, and the entry is zero if the pool lacks it.
type Reset struct {
	Candidate
	// Imported says that Ichor has never seen the machine in maintenance mode.
	Imported bool
	// LosesBuild is the result of that function: the group would give the machine another system when it takes it again.
	LosesBuild string
	// Deletion says that its cluster is deleted, and so does not need it again. Rollback says that the cluster has never been ready.
	Deletion, Rollback bool
}

// Check is the check before every reset: no volume is lost without a consent that names it, and Ichor can take the machine again.
func (r Reset) Check() cluster.ResetVerdict {
	out, use := cluster.ResetVerdict{Node: r.Claim.Name}, r.Claim.Use
	wasNode := use.Private != "" || use.Copied
	var allowed, refused, ids, why []string
	for _, v := range r.Hardware.Volumes {
		if v.Locked && v.Open && v.Partition {
			out.Wipe = append(out.Wipe, v.ID)
		}
		switch lost := lossOf(v); {
		case lost == "" || !wasNode || r.Rollback:
		case slices.Contains(use.Consent.Lose, v.ID):
			allowed = append(allowed, lost)
		default:
			refused, ids = append(refused, lost), append(ids, v.ID)
		}
	}
	if len(allowed) > 0 {
		out.Loss = "loses " + strings.Join(allowed, ", and ")
	}
	if len(refused) > 0 {
		keep := "Move the data elsewhere"
		if slices.ContainsFunc(r.Hardware.Volumes, func(v live.Volume) bool { return v.Locked && slices.Contains(ids, v.ID) }) {
			keep = "To keep an encrypted volume, first add a key without lockToState to it, and apply that"
		}
		why = append(why, fmt.Sprintf("it would lose %s. %s; or accept the loss with: %s",
			strings.Join(refused, ", and "), keep, remedy.AllowLoss(use.Cluster.Name, r.Claim.Name, ids...)))
	}
	if wasNode && !r.Deletion && !use.Consent.Retire {
		why = append(why, r.obstacles()...)
	}
	if len(why) > 0 {
		return cluster.ResetVerdict{Node: out.Node, Refusal: "is not reset: " + strings.Join(why, "\nAlso, ")}
	}
	return out
}

// lossOf describes a volume whose data does not outlast a reset; empty for others.
func lossOf(v live.Volume) string {
	switch {
	case v.Swap:
	case v.Directory:
		return "the volume " + v.ID + ", which is a directory on EPHEMERAL"
	case v.Locked:
		return "the volume " + v.ID + ", whose keys need the salt in STATE (lockToState)"
	}
	return ""
}

// obstacles says why Ichor could not find the machine in maintenance mode, or not take it. The version of its Talos is not judged: it may be ahead
// of the record during an upgrade.
func (r Reset) obstacles() (out []string) {
	of, name := r.Claim.Use.Cluster.Name, r.Claim.Name
	unfit := "the pool does not list it"
	if r.Entry.Name != "" {
		c := r.Candidate
		c.Claim.Trusted = "" // it has another certificate after the reset
		unfit = c.Unfit(Requester{Cluster: of, TrustNetwork: true}, time.Time{})
	}
	if unfit != "" {
		return []string{fmt.Sprintf("Ichor could not take it again, since %s. To give the machine up instead, run: %s", unfit, remedy.RetireMachine(of, name))}
	}
	if r.LosesBuild != "" {
		out = append(out, "it "+r.LosesBuild)
	}
	address, _ := netip.ParseAddr(r.Entry.Address) // the pool is valid
	if r.Imported && !r.Claim.Use.Consent.SameAddress && slices.Contains(r.Hardware.Static, address) {
		out = append(out, fmt.Sprintf("Ichor might not find it again, since its address %[1]s is static in the config that a reset wipes. "+
			"In its entry in the pool, set staticAddress to %[1]s and address to the one that DHCP gives it; if that is the same, run: %[2]s",
			address, remedy.ConfirmAddress(of, name)))
	}
	return out
}

// ResetRefusals joins the refusals among some verdicts; empty if there is none.
func ResetRefusals(all []cluster.ResetVerdict) string {
	var out []string
	for _, v := range all {
		if v.Refusal != "" {
			out = append(out, v.Node+" "+v.Refusal)
		}
	}
	return strings.Join(out, "\n")
}
