//go:build systems

package random

import (
	"context"

	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// cloudCase is what differs between clouds.
type cloudCase struct {
	// cloudFaults are the random faults of a seed, and conditions its settings of the account, which last as long as
	// the system.
	cloudFaults func(seed uint64) faults.Chaos
	conditions  func(ctx context.Context, h *harness.Harness, seed uint64) error
	// settings are further ones of the worker.
	settings map[string]string
	// machineFailures are ways in which one worker of a seed fails, as devcloud calls them.
	machineFailures []string
}

var cloudCases = map[string]cloudCase{
	"cloudscale": {cloudFaults: faults.DefaultChaos, conditions: func(context.Context, *harness.Harness, uint64) error { return nil }},
	"aws": {
		cloudFaults: awsFaults,
		conditions:  awsConditions,
		// Absence is proven by two reads within the window, which is therefore longer than
		// the longest pause between reads, as with the defaults.
		settings:        map[string]string{"ICHOR_RECONCILE_INTERVAL": "3s", "ICHOR_BACKOFF": "100ms", "ICHOR_ABSENCE_WINDOW": "5s"},
		machineFailures: []string{"interrupt", "vanish", "terminate"},
	},
}

// awsFaults are common faults of AWS: throttling, and answers of 5xx with and without
// an effect. Listing the resources of a cluster takes about twenty requests that must all
// succeed, so each one fails less often than on cloudscale.ch.
func awsFaults(seed uint64) faults.Chaos {
	c := faults.DefaultChaos(seed)
	c.Rates = map[string]float64{
		faults.CommitThenDrop: 0.02, faults.CommitThenFail: 0.02, faults.DropBeforeCommit: 0.015, faults.DelayThenCommit: 0.01,
		faults.JSON429: 0.02, faults.Window503: 0.01, faults.BadDelete: 0.03, faults.StaleList: 0.03, faults.TagPatch500: 0.02,
	}
	return c
}

// awsConditions leaves one zone without capacity for workers or for control planes in two
// of three seeds. In every other seed, changes become visible ten times later than usual.
func awsConditions(ctx context.Context, h *harness.Harness, seed uint64) error {
	lacks := map[string]int{}
	switch seed % 3 {
	case 1:
		lacks["m6i.xlarge@eu-central-1a"] = 0
	case 2:
		lacks["m6i.large@eu-central-1b"] = 0
	}
	if err := h.SetAWS(ctx, "capacity", lacks); err != nil || seed%2 == 1 {
		return err
	}
	return h.SetAWS(ctx, "visibility", map[string]string{"*": "10s", "DescribeInstances": "20s"})
}
