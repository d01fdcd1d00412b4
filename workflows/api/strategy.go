package api

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// StrategyMerge says how the strategy of an input is combined with the spec's updates.
type StrategyMerge struct {
	// ReplaceStrategy ignores the spec's updates. Without it, they have the fields that the strategy leaves out.
	ReplaceStrategy bool `json:"replaceStrategy,omitempty"`
	// Cleared is that of upgradeplan.StrategyOverride. The JSON has these fields of the strategy as false, 0 or empty.
	Cleared []string `json:"-"`
}

// Override returns what an input with this strategy says.
func (m StrategyMerge) Override(s upgradeplan.UpgradeStrategy) upgradeplan.StrategyOverride {
	return upgradeplan.StrategyOverride{Strategy: s, Cleared: m.Cleared, Replace: m.ReplaceStrategy}
}

// clearedIn returns StrategyMerge.Cleared for an input. The decoder of the input reports its problems.
func clearedIn(input []byte) []string {
	var in struct {
		Strategy json.RawMessage `json:"strategy"`
	}
	if json.Unmarshal(input, &in) != nil || len(in.Strategy) == 0 {
		return nil
	}
	var s upgradeplan.UpgradeStrategy
	written, _ := decode.Stored(in.Strategy, &s)
	return upgradeplan.ClearedFields(s, written)
}

// SetStrategy is the reverse of Override.
func (in *UpgradeInput) SetStrategy(o upgradeplan.StrategyOverride) {
	in.Strategy, in.StrategyMerge = o.Strategy, StrategyMerge{ReplaceStrategy: o.Replace, Cleared: o.Cleared}
	in.Lose = o.Lose
}

// MarshalJSON also writes the cleared fields of the strategy.
func (in UpgradeInput) MarshalJSON() ([]byte, error) {
	type plain UpgradeInput
	return in.encode(plain(in), in.Strategy)
}

// MarshalJSON also writes the cleared fields of the strategy.
func (in ApplyInput) MarshalJSON() ([]byte, error) {
	type plain ApplyInput
	return in.encode(plain(in), in.Strategy)
}

// clearedValues has the JSON of each field of a strategy, or of its entry for a group, that can turn off the spec's.
var clearedValues = map[string]json.RawMessage{
	"maxUnavailable": []byte(`""`), "approve": []byte(`""`), "failureBudget": []byte("0"), "surge": []byte("0"),
	"canary": []byte("false"), "singleControlPlane": []byte("false"), "force": []byte("false"), "deleteLocalVolumes": []byte("false"),
	"soak": []byte(`"0s"`), "drainTimeout": []byte(`"0s"`), "stable": []byte(`"0s"`), "grace": []byte(`"0s"`),
	"windows": []byte("[]"), "groups": []byte("[]"), "gates": []byte("[]"),
}

// encode returns the JSON of an input with a strategy. Workers that merge take a field that is left out from the spec, and all others
// understand a cleared one, too.
func (m StrategyMerge) encode(input any, s upgradeplan.UpgradeStrategy) ([]byte, error) {
	if len(m.Cleared) == 0 {
		return json.Marshal(input)
	}
	all, strategy, groups := map[string]any{}, m.clearedAt(""), make([]map[string]any, len(s.Groups))
	if err := addFields(strategy, s); err != nil {
		return nil, err
	}
	for i, g := range s.Groups {
		groups[i], strategy["groups"] = m.clearedAt(fmt.Sprintf("groups[%d].", i)), groups
		if err := addFields(groups[i], g); err != nil {
			return nil, err
		}
	}
	if err := addFields(all, input); err != nil {
		return nil, err
	}
	all["strategy"] = strategy
	return json.Marshal(all)
}

// clearedAt returns the cleared fields below a path, with their values.
func (m StrategyMerge) clearedAt(path string) map[string]any {
	out := map[string]any{}
	for field, value := range clearedValues {
		if slices.Contains(m.Cleared, path+field) {
			out[field] = value
		}
	}
	return out
}

// addFields adds the fields that the JSON of a value has.
func addFields(to map[string]any, value any) error {
	var fields map[string]json.RawMessage
	b, err := json.Marshal(value)
	if err == nil {
		err = json.Unmarshal(b, &fields)
	}
	for name, field := range fields {
		to[name] = field
	}
	return err
}
