package addons

import "github.com/ichor-project/ichor/testsuite/fixture"

// withCore has the activities of this package and of package activities, by their names alone.
type withCore struct {
	*fixture.Activities
	*Addons
}

func activitiesOf(s *fixture.Cluster) withCore {
	u, roles := s.Activities(), fixture.Roles{Cluster: s}
	u.Policies = Policies{Clouds: roles, Store: u.Records.Store}
	return withCore{u, &Addons{Store: u.Records.Store, Kube: u.Clients, Secrets: s, Clouds: roles, Timing: fixture.Quick}}
}
