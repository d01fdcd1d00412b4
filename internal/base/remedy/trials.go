package remedy

// AddFirstNode gives an empty node group a node that can try new network settings.
func AddFirstNode(cluster, group string) Remedy {
	return ichor("scale", cluster+"/"+group, "--to", "1", "--wait")
}
