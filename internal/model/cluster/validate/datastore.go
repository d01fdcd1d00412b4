package validate

import (
	"regexp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// imageReference is the grammar of distribution/reference, with a required tag or digest.
var imageReference = regexp.MustCompile(
	`^(?:[A-Za-z0-9.-]+(?::[0-9]+)?/)?[a-z0-9]+(?:[._/-]+[a-z0-9]+)*(?::\w[\w.-]{0,127}|(?::\w[\w.-]{0,127})?@sha256:[0-9a-f]{64})$`)

func checkDatastore(s cluster.Spec, p *input.Problems) {
	switch {
	case s.Datastore != "" && s.Datastore != cluster.DefaultDatastore && !s.RunsKine():
		p.Add("spec.datastore", "must be etcd, kine or sqlite; see %s", cluster.DatastoreChoice)
		return
	case !s.RunsKine():
		if s.Kine != (cluster.Kine{}) {
			p.Add("spec.kine", "has no effect with etcd; write datastore: kine or sqlite, or remove it")
		}
		return
	case s.Talos.IsPlain():
		p.Add("spec.datastore", "must be etcd for an imported cluster; see %s", cluster.DatastoreGuide)
	}
	if s.ControlPlane.Replicas > 1 && !s.AddsControlPlanes() {
		p.Add("spec.controlPlane.replicas", "must be 1 with the datastore %s, whose database is on the control plane; see %s", s.Datastore,
			cluster.DatastoreChoice)
	}
	if s.Kine.URL == "" {
		p.Add(cluster.KineURLField, "is required for kine: a reference such as env:DATABASE_URL, never the URL itself")
	}
	if !imageReference.MatchString(s.Kine.Image) {
		p.Add("spec.kine.image", "must be the image ichor-kine in your registry, with a tag or digest, such as registry.example.com/ichor-kine:v1; see %s",
			cluster.DatastoreGuide)
	}
}
