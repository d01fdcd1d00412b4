package drift

import "github.com/ichor-project/ichor/testsuite/fixture"

// withCore has the activities of this package and of package activities, by their names alone.
type withCore struct {
	*fixture.Activities
	*Drift
}

func activitiesOf(s *fixture.Cluster) withCore {
	u := s.Activities()
	return withCore{u, &Drift{Store: u.Records.Store, Clouds: s, Kube: u.Clients, Secrets: s, Machines: s, Configs: u.Records.Configs}}
}
