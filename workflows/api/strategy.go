package api

import (
	"encoding/json"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// Merging says how the strategy of an input is combined with the spec's updates.
type Merging struct {
	// ReplaceStrategy ignores the spec's updates. Without it, they have the fields that the strategy leaves out.
	ReplaceStrategy bool `json:"replaceStrategy,omitempty"`
	// Cleared is that of plan.StrategyOverride. Decoding sets it.
	Cleared []string `json:"-"`
}

// Override returns what an input with this strategy says.
func (m Merging) Override(s plan.UpgradeStrategy) plan.StrategyOverride {
	return plan.StrategyOverride{Strategy: s, Cleared: m.Cleared, Replace: m.ReplaceStrategy}
}

// clearedIn returns Merging.Cleared for an input. The decoder of the input reports its problems.
func clearedIn(input []byte) []string {
	var in struct {
		Strategy json.RawMessage `json:"strategy"`
	}
	if json.Unmarshal(input, &in) != nil || len(in.Strategy) == 0 {
		return nil
	}
	var s plan.UpgradeStrategy
	written, _ := cluster.DecodeInto(in.Strategy, &s)
	return plan.ClearedFields(s, written)
}
