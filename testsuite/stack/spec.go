package stack

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

// Spec returns the spec of examples/demo.yaml under another name, with its files
// named absolutely, so that it can be changed and written elsewhere.
func Spec(root, name string) (cluster.Cluster, error) {
	return Example(root, "demo.yaml", name)
}

// Example is Spec for any of the examples, named by its path in their folder.
func Example(root, example, name string) (cluster.Cluster, error) {
	file := filepath.Join(root, "examples", example)
	body, err := os.ReadFile(file)
	if err != nil {
		return cluster.Cluster{}, err
	}
	c, _, err := decode.Cluster(body)
	if err != nil {
		return c, fmt.Errorf("examples/%s: %w", example, err)
	}
	c.Metadata.Name = name
	spellOut(&c.Spec, root)
	c.Spec.Cloud.ShareCredentials = c.Spec.Cloud.Provider == "cloudscale" // the clusters of a stack have one token
	for _, s := range c.Sources() {
		if s.Source.File != "" && !filepath.IsAbs(s.Source.File) {
			s.Source.File = filepath.Join(filepath.Dir(file), s.Source.File)
		}
	}
	return c, nil
}

// olderTalos has a next minor version to upgrade to.
const olderTalos = "v1.13.5"

// spellOut gives tests something to change: the fields that an example leaves to their defaults, a cloud controller manager of its own, and a Talos
// that is not the newest.
func spellOut(s *cluster.Spec, root string) {
	if cluster.MinorOf(s.Talos.Version) != cluster.MinorOf(olderTalos) {
		s.Talos.Version = olderTalos
	}
	name := s.Cloud.Provider + "-ccm"
	file := filepath.Join(root, "examples", "manifests", name+".yaml")
	if _, err := os.Stat(file); err != nil || len(s.Manifests) > 0 {
		return
	}
	k, _ := catalog.Named(s.Cloud.Provider)
	if *s = s.WithDefaults(k.Defaults.Credentials, k.Defaults.CIDR); s.Endpoint == (cluster.Endpoint{}) {
		s.Endpoint.LoadBalancer = &cluster.LoadBalancer{}
	}
	s.Manifests = []cluster.Manifest{{Name: name, Source: cluster.Source{File: file}}}
	if s.Cloud.Provider == "cloudscale" {
		s.Secrets = []cluster.KubeSecret{{Namespace: "kube-system", Name: "cloudscale", Key: "access-token", From: s.Cloud.Credentials}}
	}
}

// Small reduces a spec to one control plane and one group with one worker.
func Small(c cluster.Cluster) cluster.Cluster {
	one := 1
	c.Spec.ControlPlane.Replicas = 1
	c.Spec.NodeGroups = c.Spec.NodeGroups[:1:1]
	c.Spec.NodeGroups[0].Count = &one
	return c
}

// WriteSpec writes a spec for the command line and returns the file's name.
func (s *Stack) WriteSpec(c cluster.Cluster) (string, error) {
	body, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return "", err
	}
	f, err := os.CreateTemp(s.opts.Dir, c.Metadata.Name+"-*.json")
	if err != nil {
		return "", err
	}
	_, err = f.Write(body)
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return f.Name(), err
}
