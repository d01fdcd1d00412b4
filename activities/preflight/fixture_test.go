package preflight

import "github.com/ichor-project/ichor/testsuite/fixture"

// withCore has the activities of this package and of package activities, by their names alone.
type withCore struct {
	*fixture.Activities
	*Preflight
}

func activitiesOf(s interface{ Activities() *fixture.Activities }) withCore {
	u := s.Activities()
	v := u.Versions
	return withCore{u, &Preflight{
		Store: v.Store, Configs: v.Configs, Machines: u.Manifests.Machines, Kube: u.Clients, Factory: v.Factory, Releases: v.Releases,
		Inspect: fixture.Inspector{Cluster: v.Releases.(*fixture.Cluster)}, Now: u.Records.Now,
	}}
}
