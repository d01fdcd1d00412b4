package account

// Location is where the instances of a cluster run, and their instance profile.
type Location struct {
	VPC, Subnet, Zone string
	// Profile is the name of an instance profile. Without one, the metadata service has no
	// credentials for programs on the instances.
	Profile string
}

// ClusterLocation returns where a running instance of a Kubernetes cluster is: a control plane with an instance profile, or else
// another instance with one that was not created, or else any. It returns false when the cluster has no running instance.
func (a *Account) ClusterLocation(cluster string) (h Location, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, i := range a.instances.all() {
		if _, mine := a.tags[i.ID]["kubernetes.io/cluster/"+cluster]; !mine || i.State != Running {
			continue
		}
		at := a.Instances.shown(i)
		if a.tags[i.ID]["ichor/role"] == "controlplane" && at.Profile != "" {
			return Location{at.VPC, at.Subnet, at.Zone, at.Profile}, true
		}
		if !a.settings.Presumes(at.Profile) {
			at.Profile = ""
		}
		if !ok || h.Profile == "" && at.Profile != "" {
			h, ok = Location{at.VPC, at.Subnet, at.Zone, at.Profile}, true
		}
	}
	return h, ok
}
