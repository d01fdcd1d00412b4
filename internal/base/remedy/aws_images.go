package remedy

// FreeImageTags makes room for the users of an image that has as many tags as EC2 allows.
func FreeImageTags(id string) Remedy {
	return "remove tags that are not Ichor's from " + Remedy(id) + ", or move clusters that use it to another version of Talos"
}
