package remedy

import "fmt"

// GiveToAddon marks an object as one of a release, which may then overwrite it.
func GiveToAddon(o Object, namespace, release string) Remedy {
	return o.kubectl("annotate", "--overwrite", "meta.helm.sh/release-name="+release, "meta.helm.sh/release-namespace="+namespace)
}

// DropRevision deletes the pending revision that an interrupted helm has left. The objects of the release stay.
func DropRevision(namespace, release string, revision int) Remedy {
	return Object{namespace, "secret", fmt.Sprintf("sh.helm.release.v1.%s.v%d", release, revision)}.kubectl("delete")
}

// UninstallWithoutHooks removes a release whose hook fails. Unlike Ichor, helm also deletes its claims and definitions.
func UninstallWithoutHooks(namespace, release string) Remedy {
	return command("helm", "-n", namespace, "uninstall", release, "--no-hooks")
}

// PackageDependencies makes an archive that has a chart's dependencies. It is typed in the chart's folder.
func PackageDependencies() Remedy { return "helm dependency build && helm package ." }

// ApplyDefinition replaces a CustomResourceDefinition with that of a chart, which lacks some of its fields.
func ApplyDefinition() Remedy { return "apply it with kubectl" }
