package plan

import (
	"fmt"
	"path"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// OpenRisks returns the risks that a spec does not accept. It cannot accept those that cost nothing to end.
func OpenRisks(found []live.DatabaseRisk, k cluster.Kine) (out []live.DatabaseRisk) {
	for _, r := range found {
		if !k.AllowLostWrites || !needsConsent(r) {
			out = append(out, r)
		}
	}
	return out
}

// needsConsent reports whether a risk loses data, and only the server's administrator can end it.
func needsConsent(r live.DatabaseRisk) bool {
	return r != live.RiskAsyncCommit && r != live.RiskNoDeletions
}

// RefuseRisks returns why no cluster may begin to use an address with some open risks, or nil. Errors: Invalid.
func RefuseRisks(address string, open []live.DatabaseRisk) error {
	i := slices.IndexFunc(open, needsConsent)
	if i < 0 {
		return nil
	}
	what, means, do := DescribeRisk(address, open[i])
	f := fault.New(fault.Invalid, "", "%s: %s. %s To use it, %s", cluster.KineURLField, what, means, do)
	f.Field = cluster.KineURLField
	return f
}

// DescribeRisk returns the texts of a notice about the database or replica at an address.
func DescribeRisk(address string, r live.DatabaseRisk) (what, means string, do remedy.Remedy) {
	const orAccept = "; or accept the loss with spec.kine.allowLostWrites: true"
	switch r {
	case live.RiskAsyncCommit:
		return "the database " + address + " has synchronous_commit off or local",
			"With an older image of ichor-kine, a crash or failover loses confirmed writes.",
			remedy.Remedy(fmt.Sprintf("as its user, run ALTER ROLE CURRENT_USER IN DATABASE %q SET synchronous_commit = on; "+
				"open sessions keep their setting, so also update spec.kine.image", path.Base(address)))
	case live.RiskAsyncStandby:
		return "the database " + address + " has standbys, but waits for none", "A failover loses confirmed writes.",
			"set synchronous_standby_names on its server" + orAccept
	case live.RiskNoFsync:
		return "the database " + address + " runs without fsync", "A crash of its machine loses confirmed writes, and can corrupt it.",
			"set fsync = on on its server" + orAccept
	case live.RiskExpiry:
		return "a lifecycle rule of the bucket expires or archives the objects of " + address,
			"That can destroy the replica, above all while its cluster is down or deleted.", "remove the rule, or limit it to another prefix" + orAccept
	case live.RiskNoDeletions:
		return "the bucket does not delete the old files of " + address,
			"They pile up by tens of thousands a day, and with an older image of ichor-kine also on the control plane's disk.",
			"allow the key in " + cluster.KineURLField + " to delete objects, and remove locks and retention rules from its prefix"
	}
	return address + " has the risk " + string(r), "A newer worker has found it.", "update this command"
}
