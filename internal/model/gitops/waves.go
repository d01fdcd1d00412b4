package gitops

import "github.com/ichor-project/ichor/internal/model/cluster"

// Waves is the file that says in which order a Git source changes its clusters.
type Waves struct {
	// APIVersion is "ichor.dev/v1alpha1".
	APIVersion string `json:"apiVersion" jsonschema:"enum=ichor.dev/v1alpha1"`
	// Kind is "Waves".
	Kind string `json:"kind" jsonschema:"enum=Waves"`
	// Waves are in order. A cluster belongs to the first whose labels it has. The last has no labels.
	Waves []Wave `json:"waves"`
	// Gates must hold for a cluster before its change begins, and while it soaks.
	Gates []cluster.Gate `json:"gates,omitempty"`
}

// Wave is a group of clusters that get a change together.
type Wave struct {
	// Name is a DNS label.
	Name string `json:"name"`
	// Labels select the clusters that have all of them.
	Labels map[string]string `json:"labels,omitempty"`
	// Soak is how long the gates of a changed cluster must hold before later waves begin; default "30m".
	Soak *cluster.Duration `json:"soak,omitempty" jsonschema:"type=string"`
	// Approve demands an operator's approval before the wave begins.
	Approve bool `json:"approve,omitempty"`
	// MaxParallel is how many clusters are changed at once: a number, or a percentage of the wave, rounded down but at
	// least one; default "1".
	MaxParallel string `json:"maxParallel,omitempty"`
	// FailureBudget is how many clusters may fail before the fleet rollout halts.
	FailureBudget int `json:"failureBudget,omitempty" jsonschema:"minimum=0"`
}
