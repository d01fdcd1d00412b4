package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/workflows/api"
)

// sizedUpgrade is what TestUpgradeAtSize of testsuite/lives reports of one upgrade.
type sizedUpgrade struct {
	Upgrade                 string
	Nodes, Removed, Blocked int
	SpecBytes               int
	// Bytes are those of all histories, by the type of the workflow.
	Bytes         map[string]int
	Runs, Largest int
	// Inputs has the bytes of the largest input, by the type of the activity, and Payload those of the largest event.
	Inputs  map[string]int
	Payload int
}

// perNode returns the kilobytes of history for each node; of all workflows if no type is named.
func (u sizedUpgrade) perNode(types ...string) float64 {
	sum := 0
	for kind, bytes := range u.Bytes {
		if len(types) == 0 || slices.Contains(types, kind) {
			sum += bytes
		}
	}
	return float64(sum) / 1e3 / float64(u.Nodes)
}

func (u sizedUpgrade) largestInput() string {
	largest := ""
	for _, name := range slices.Sorted(maps.Keys(u.Inputs)) {
		if u.Inputs[name] > u.Inputs[largest] {
			largest = name
		}
	}
	return fmt.Sprintf("%.0f KB, `%s`", float64(u.Inputs[largest])/1e3, largest)
}

// upgradesAtSize measures the histories of large upgrades.
func upgradesAtSize(ctx context.Context, s settings) (string, error) {
	var all []sizedUpgrade
	for _, workers := range s.upgraded {
		some, err := simulate[[]sizedUpgrade](ctx, "TestUpgradeAtSize", "WORKERS", workers)
		if err != nil {
			return "", err
		}
		all = append(all, some...)
	}
	return upgradesAtSizeText(s, all), nil
}

func upgradesAtSizeText(s settings, all []sizedUpgrade) string {
	slices.SortStableFunc(all, func(a, b sizedUpgrade) int { return strings.Compare(a.Upgrade, b.Upgrade) })
	t := newTable(all, func(u sizedUpgrade) string {
		return fmt.Sprintf("%s%s, %d workers", strings.ToUpper(u.Upgrade[:1]), u.Upgrade[1:], u.Nodes)
	})
	t.row("**History per node**", func(u sizedUpgrade) string { return fmt.Sprintf("**%.1f KB**", u.perNode()) })
	for _, kind := range []string{api.TypeRollingUpgrade, api.TypeUpgradeNode, api.TypeScaleNodeGroup} {
		t.row("– in `"+kind+"`", func(u sizedUpgrade) string { return fmt.Sprintf("%.1f KB", u.perNode(kind)) })
	}
	if len(s.upgraded) > 1 {
		ratio := func(types ...string) func(sizedUpgrade) string {
			return func(u sizedUpgrade) string {
				first := all[slices.IndexFunc(all, func(o sizedUpgrade) bool { return o.Upgrade == u.Upgrade })]
				return fmt.Sprintf("%.2f", u.perNode(types...)/first.perNode(types...))
			}
		}
		t.row("Ratio to the first size", ratio())
		t.row("– without the node groups", ratio(api.TypeRollingUpgrade, api.TypeUpgradeNode))
	}
	t.row("Runs of the upgrade", func(u sizedUpgrade) string { return strconv.Itoa(u.Runs) })
	t.row("Largest history of a run", func(u sizedUpgrade) string { return fmt.Sprintf("%.1f MB", float64(u.Largest)/1e6) })
	t.row("Largest payload (Temporal's limit is 2 MB)", func(u sizedUpgrade) string { return fmt.Sprintf("%.0f KB", float64(u.Payload)/1e3) })
	t.row("Largest input of an activity", sizedUpgrade.largestInput)
	t.row("Nodes that the autoscaler removed", func(u sizedUpgrade) string { return strconv.Itoa(u.Removed) })
	t.row("Times blocked", func(u sizedUpgrade) string { return strconv.Itoa(u.Blocked) })
	t.row("Recorded spec", func(u sizedUpgrade) string { return fmt.Sprintf("%.1f KB", float64(u.SpecBytes)/1e3) })
	return introduction("Upgrades at size", "-only upgrade-size -upgraded "+listed(s.upgraded), simulatedText,
		`A cluster with three control planes gets the next minor version of Kubernetes, and then that of Talos.
Groups have up to 500 worker nodes, of which 10% are upgraded at a time. Meanwhile, the autoscaler's requests remove about 5% of the nodes.
The figures count the events of all workflows during the upgrade, without compression.`) +
		t.String()
}
