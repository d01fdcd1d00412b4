package live

import "github.com/ichor-project/ichor/internal/model/cluster/input"

// ConfigEffect says what a change of a machine config needs to take effect.
type ConfigEffect string

// Effects of changes of machine configs.
const (
	ConfigAtOnce     ConfigEffect = "now"
	ConfigReboot     ConfigEffect = "reboot"
	ConfigNewMachine ConfigEffect = "new-machine"
	// ConfigFixed is for what a patch cannot change in a cluster that exists.
	ConfigFixed ConfigEffect = "fixed"
)

// ConfigChange is a path in which two machine configs differ. It has no secret.
type ConfigChange struct {
	// Path begins with the kind and the name of its document, unless that is the main one: "VolumeConfig[STATE].encryption.provider".
	Path string `json:"path"`
	// From and To are the values as people may see them; empty when there is none.
	From   string       `json:"from,omitempty"`
	To     string       `json:"to,omitempty"`
	Effect ConfigEffect `json:"effect"`
	// Patch is the field of the spec that causes a refused change, and Refusal says why it is refused and what to do instead.
	Patch   string `json:"patch,omitempty"`
	Refusal string `json:"refusal,omitempty"`
}

// GroupConfig is how the machine config of the control planes or of a node group changes.
type GroupConfig struct {
	Group string `json:"group"`
	// Node is set if this is about one of its nodes, whose machine has patches of its own.
	Node    string         `json:"node,omitempty"`
	Changes []ConfigChange `json:"changes"`
	// Reboots says that its nodes are drained and rebooted.
	Reboots bool `json:"reboots,omitempty"`
	// Trial is set if the change can cut nodes off. It is the first Subject with the same change of network settings: one node
	// of these groups gets it before all others, and before new machines.
	Trial string `json:"trial,omitempty"`
	// Replaces is set if a change needs new machines.
	Replaces *Replacement `json:"replaces,omitempty"`
}

// Subject returns a name that no other group or node has.
func (g GroupConfig) Subject() string {
	if g.Node != "" {
		return "node/" + g.Node
	}
	return g.Group
}

// Replacement says which machines of a group a changed machine config replaces.
type Replacement struct {
	// For is the first change that needs new machines.
	For ConfigChange `json:"for"`
	// Nodes are the names of those that were not seen to have the wanted settings. Exact says that all nodes have answered.
	Nodes []string `json:"nodes,omitempty"`
	Exact bool     `json:"exact,omitempty"`
}

// Any reports whether a machine may have to be replaced. r may be nil.
func (r *Replacement) Any() bool { return r != nil && (len(r.Nodes) > 0 || !r.Exact) }

// RefusedConfigs returns the refused changes of all groups, each once.
func RefusedConfigs(groups []GroupConfig) input.Problems {
	var out input.Problems
	seen := map[string]bool{}
	for _, g := range groups {
		for _, c := range g.Changes {
			if key := c.Patch + c.Refusal; c.Refusal != "" && !seen[key] {
				seen[key] = true
				out = append(out, input.Problem{Field: c.Patch, Reason: c.Refusal})
			}
		}
	}
	return out
}
