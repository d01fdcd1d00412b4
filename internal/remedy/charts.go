package remedy

// DefineKinds is for a chart that renders objects of kinds that a cluster will lack.
func DefineKinds() Remedy {
	return "turn these objects off in the values, or add an addon or a manifest with their CustomResourceDefinitions"
}
