package catalog

// TestedTalos returns the minor versions of Talos that have run on real nodes, in testsuite/realcluster. ichor init proposes the newest of
// them, and commands warn of others.
func TestedTalos() []string { return []string{"v1.13", "v1.14"} }
