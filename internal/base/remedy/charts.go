package remedy

// DefineKinds is for a chart that renders objects of kinds that a cluster will lack.
func DefineKinds() Remedy {
	return "turn these objects off in the values, or add an addon or a manifest with their CustomResourceDefinitions"
}

// PinChart makes every cluster of a spec refuse an archive with another digest.
func PinChart(sha256 string) Remedy { return Remedy("pin it with chart: {sha256: " + sha256 + "}") }
