package e2e

import (
	"os"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// AddGroup adds a group like "general" to a spec, with one machine.
func AddGroup(s *cluster.Spec, name string) {
	one, g := 1, s.NodeGroups[0]
	g.Name, g.Min, g.Max, g.Count = name, 1, 2, &one
	s.NodeGroups = append(s.NodeGroups, g)
}

// RemoveGroup removes a group from a spec.
func RemoveGroup(s *cluster.Spec, name string) {
	s.NodeGroups = slices.DeleteFunc(s.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name })
}

// Spec is the demo's cluster of the chosen cloud in its smallest form.
func (s *System) Spec(name string) cluster.Cluster {
	s.T.Helper()
	c, err := s.Provider.Spec(Root, name)
	if err != nil {
		s.T.Fatal(err)
	}
	return s.Provider.Small(c)
}

// Write writes a spec and returns the name of its file.
func (s *System) Write(c cluster.Cluster) string {
	s.T.Helper()
	file, err := s.WriteSpec(c)
	if err != nil {
		s.T.Fatal(err)
	}
	return file
}

// Published is a file with the output of `ichor spec publish`.
func (s *System) Published(c cluster.Cluster) string {
	s.T.Helper()
	r := s.Ichor(OK, nil, "spec", "publish", "-f", s.Write(c))
	return s.File(r.Stdout)
}

// File writes a file and returns its name.
func (s *System) File(content string) string {
	s.T.Helper()
	f, err := os.CreateTemp(s.Dir(), "input-*.json")
	if err != nil {
		s.T.Fatal(err)
	}
	if _, err := f.WriteString(content); err != nil {
		s.T.Fatal(err)
	}
	if err := f.Close(); err != nil {
		s.T.Fatal(err)
	}
	return f.Name()
}

// Copied is a spec whose groups can be changed without changing those of the other.
func Copied(c cluster.Cluster) cluster.Cluster {
	c.Spec.NodeGroups = slices.Clone(c.Spec.NodeGroups)
	c.Spec.Network.AdminCIDRs = slices.Clone(c.Spec.Network.AdminCIDRs)
	return c
}

// The versions between which the suite upgrades: a minor of Talos with other
// extensions, and a minor of Kubernetes.
const (
	OldTalos      = "v1.13.9"
	NewTalos      = "v1.14.1"
	OldKubernetes = "v1.35.2"
	NewKubernetes = "v1.36.3"
)

// Upgradable is a small cluster on the older versions, without extensions.
func (s *System) Upgradable(name string, workers int) cluster.Cluster {
	s.T.Helper()
	spec := s.Spec(name)
	spec.Spec.Talos.Version, spec.Spec.Kubernetes.Version = OldTalos, OldKubernetes
	spec.Spec.Talos.Extensions = nil
	spec.Spec.NodeGroups[0].Count = &workers
	spec.Spec.NodeGroups[0].Max = workers + 2
	return spec
}

// ConfigMap is a manifest of one object.
func ConfigMap(name string) cluster.Manifest {
	return cluster.Manifest{Name: name, Source: cluster.Source{Inline: "{apiVersion: v1, kind: ConfigMap, metadata: {name: " + name + ", namespace: default}}"}}
}
