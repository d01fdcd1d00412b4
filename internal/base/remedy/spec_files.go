package remedy

import (
	"slices"
	"strings"
)

// InitAgain writes a spec without asking the questions that were answered. The flags have the answers.
func InitAgain(cluster string, flags ...string) Remedy {
	return ichor(slices.Concat([]string{"init", cluster}, flags)...)
}

// CheckSpec shows what a cloud account lacks for a spec. It changes nothing.
func CheckSpec(file string) Remedy { return ichor("doctor", "-f", file) }

// CompareSpec shows what a spec would change in the cluster that has its name. It changes nothing.
func CompareSpec(file string) Remedy { return ichor("plan", "-f", file) }

// CreateCluster creates the cluster of a spec.
func CreateCluster(file string) Remedy { return ichor("apply", "-f", file) }

// PublishSpec stores the documents of a spec, and prints it as an input for Temporal.
func PublishSpec(file string) Remedy { return ichor("spec", "publish", "-f", file) }

// ListPresets shows the addons that a spec can name. It changes nothing.
func ListPresets() Remedy { return ichor("addons", "list") }

// ListClusters shows the names of the clusters in the store. It changes nothing.
func ListClusters() Remedy { return ichor("list") }

// WritePatch replaces settings of a config patch with the document that Talos has for them. The document is YAML on one line.
func WritePatch(document string) Remedy { return "write the patch as " + Remedy(document) }

// WriteOlderSettings replaces a document that a cluster's config contract lacks with the settings that it has for it.
func WriteOlderSettings(settings ...string) Remedy {
	return Remedy("write " + strings.Join(settings, " and "))
}
