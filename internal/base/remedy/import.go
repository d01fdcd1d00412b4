package remedy

// TalosconfigFile is the placeholder for the talosconfig of a cluster that Ichor does not manage yet.
const TalosconfigFile = "TALOSCONFIG"

// Import records a running cluster with the spec that the first step of the import has written.
func Import(file, talosconfig string) Remedy {
	return ichor("import", "-f", file, "--talosconfig", talosconfig)
}

// DescribeAgain repeats the first step of an import.
func DescribeAgain(cluster, talosconfig string) Remedy {
	return ichor("import", cluster, "--talosconfig", talosconfig, "--out", "DIR")
}

// UseAdminTalosconfig gives an import the credentials with which machine configs can be read.
func UseAdminTalosconfig() Remedy {
	return "use a talosconfig with the role os:admin, such as the one that was generated with the cluster"
}

// NameNodes gives an import the addresses that it cannot find.
func NameNodes() Remedy { return "add --nodes ADDRESS" }

// NameEndpoint gives an import another way to the Kubernetes API than that of the machine configs.
func NameEndpoint() Remedy { return "add --endpoint HOST" }

// ActivateStaged makes a node run the config that it has saved.
func ActivateStaged(address string) Remedy { return talosctl(address, "reboot") }

// AlignTalos gives a node the system of the others.
func AlignTalos(address, image string) Remedy { return talosctl(address, "upgrade", "--image", image) }

// AlignKubernetes finishes an upgrade of Kubernetes. The address is that of a control plane.
func AlignKubernetes(address, version string) Remedy {
	return talosctl(address, "upgrade-k8s", "--to", version)
}

// DeleteImported deletes a cluster whose machines Ichor has not installed.
func DeleteImported(cluster string) Remedy { return ichor("delete", cluster, "--reset-imported") }
