package plan

// Drains reports whether a stage drains each of its nodes. A machine config needs a drain only if Talos says so.
func (s Stage) Drains() bool { return s.Kind == StageTalos || s.Kind == StageMachines }

// DrainedNodes returns the names of the nodes that a plan certainly drains; never nil.
func (p UpgradePlan) DrainedNodes() []string {
	out := []string{}
	for _, s := range p.Stages {
		for i := 0; s.Drains() && i < len(s.Nodes); i++ {
			out = append(out, s.Nodes[i].Name)
		}
	}
	return out
}
