package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The clusters of a fixture.
const (
	shop     = "shop"
	followed = "followed"
	home     = "home"
	edge     = "edge"

	kineImage = "registry.example.com/ichor-kine:v1"
)

// tokenOf is the variable with the cloud's token for a cluster.
func tokenOf(name string) string { return strings.ToUpper(name) + "_TOKEN" }

// single is a cluster of one machine in the cloud.
func (in *installation) single(name string) (cluster.Cluster, error) {
	own := *in.runner
	own.reference = "env:" + tokenOf(name)
	c, _, err := own.gitSpec(name)
	if err != nil {
		return c, err
	}
	c.Spec.Secrets[0].From, c.Spec.Talos.Version, c.Spec.Talos.Extensions, c.Spec.NodeGroups = own.reference, "v1.14.1", nil, nil
	return c, nil
}

// withSpec writes the spec of a cluster into the fixture, and runs a command with it.
func (in *installation) withSpec(ctx context.Context, c cluster.Cluster, args ...string) error {
	file := filepath.Join("specs", c.Metadata.Name+".json")
	if err := in.keepJSON(file, c); err != nil {
		return err
	}
	return in.ichor(ctx, codeOK, append(args, "-f", file)...)
}

// shopSpec has a worker node, and documents of each kind. The first edition has more than the second, and other values.
func (in *installation) shopSpec(edition int) (cluster.Cluster, error) {
	c, err := in.single(shop)
	if err != nil {
		return c, err
	}
	s, values := &c.Spec, fmt.Sprintf("edition: %d", edition)
	s.Talos.Version, s.Kubernetes.Version = "v1.13.9", "v1.35.2"
	s.NodeGroups = []cluster.NodeGroup{{Name: "general", Flavor: []string{"flex-8-4", "flex-8-2"}[edition-1], Min: 1, Max: 3, Count: new(1)}}
	s.Secrets[1].Key = fmt.Sprint("edition-", edition)
	for _, name := range []string{"kept", "removed"}[:3-edition] {
		object := fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, namespace: default}, data: {edition: '%d'}}", name, edition)
		s.Manifests = append(s.Manifests, cluster.Manifest{Name: name, Source: cluster.Source{Inline: object}})
		if !in.knows("addons") {
			continue
		}
		chart := charts.New(name, "1.0.0", map[string]string{
			"templates/own.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: own}, data: {edition: '{{ .Values.edition }}'}}",
		})
		err = errors.Join(err, in.keep(filepath.Join("specs", name+".tgz"), chart.Archive))
		s.Addons = append(s.Addons, cluster.Addon{
			Name: name, Namespace: name, Chart: cluster.Chart{File: name + ".tgz"}, Values: []cluster.Source{{Inline: values}},
		})
	}
	if edition == 1 {
		s.Talos.Version, s.Network.AdminCIDRs = "v1.13.5", append(s.Network.AdminCIDRs, "192.0.2.7/32")
		s.NodeGroups = append(s.NodeGroups, cluster.NodeGroup{Name: "batch", Flavor: "flex-8-4", Max: 1, Count: new(0)})
		if in.knows("deleteEmptyDir") {
			s.Updates = &cluster.UpgradeStrategy{Groups: []cluster.GroupStrategy{{Group: "batch", Force: true}}}
		}
	}
	return c, err
}

func (in *installation) createShop(ctx context.Context) error {
	c, err := in.shopSpec(1)
	if err != nil {
		return err
	}
	return in.withSpec(ctx, c, "provision")
}

// changeShop leaves versions of the record with work that is pending, and with things to remove.
func (in *installation) changeShop(ctx context.Context) error {
	c, err := in.shopSpec(2)
	strategy := filepath.Join(in.dir, "strategy.yaml")
	if err := errors.Join(err, os.WriteFile(strategy, []byte("stable: 1ms\n"), 0o600)); err != nil {
		return err
	}
	return in.withSpec(ctx, c, "apply", "--yes", "--single-control-plane", "--strategy", strategy)
}

// follow has a Git source create a cluster, whose encryption key is then rotated.
func (in *installation) follow(ctx context.Context) error {
	git, err := gitserver.Start(ctx, filepath.Join(in.dir, "git"), in.env["CANARY_ENV"])
	if err != nil {
		return err
	}
	in.undo = append(in.undo, git.Close)
	c, err := in.single(followed)
	if err != nil {
		return err
	}
	body, err := json.Marshal(c)
	if err := errors.Join(err, in.keepJSON(filepath.Join("specs", followed+".json"), c)); err != nil {
		return err
	}
	if _, err := git.Push(ctx, map[string]string{
		"clusters/" + followed + ".yaml": string(body), "waves.yaml": "{apiVersion: " + cluster.APIVersion + ", kind: Waves, waves: [{name: all}]}",
	}); err != nil {
		return err
	}
	add := []string{
		"source", "add", "fleet", "--repository", git.URL, "--login", "env:CANARY_ENV", "--folder", "clusters", "--every", "1m",
		"--allow", c.Spec.Cloud.Credentials + ",env:CANARY_ENV",
	}
	if in.has(ctx, "fleet") {
		add = slices.Concat(add, []string{"--waves", "waves.yaml"})
	}
	return all(ctx,
		in.running(add...), in.following("", 1), in.running("watch", followed),
		func(ctx context.Context) error {
			return in.temporal.ScheduleClient().GetHandle(ctx, cluster.GitSourceID("fleet")).Trigger(ctx, client.ScheduleTriggerOptions{})
		},
		in.following("", 2), in.running("rotate", followed, "encryption-key", "--yes"),
	)
}

// createHome creates a cluster on a pool of one machine, with its objects in PostgreSQL.
func (in *installation) createHome(ctx context.Context) error {
	pool, err := stack.StartMachines(ctx, in.CloudURL, 1, "v1.14.1")
	if err != nil {
		return err
	}
	machines := fmt.Sprintf(`{apiVersion: %s, kind: MachinePool, spec: {machines: [{name: box, flavor: small, address: %s, mac: %q, disk: "serial:BLANK-1"}]}}`,
		cluster.APIVersion, pool.Machines[0].Address, pool.Machines[0].MAC)
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: home}}
	if err := yaml.Unmarshal(fmt.Appendf(nil, `
cloud: {provider: machines, pool: {inline: %q}}
talos: {version: v1.14.1}
kubernetes: {version: v1.36.3}
network: {cidr: %s, adminCIDRs: [127.0.0.1/32]}
endpoint: {vip: %s}
controlPlane: {replicas: 1, flavor: small}
datastore: kine
kine: {url: "env:HOME_URL", ca: "env:HOME_CA", image: %q}
`, machines, pool.Network, pool.VIP, kineImage), &c.Spec); err != nil {
		return err
	}
	return in.withSpec(ctx, c, "apply", "--yes")
}

// createEdge creates a cluster with its objects in SQLite.
func (in *installation) createEdge(ctx context.Context) error {
	if in.s3 == nil {
		return nil
	}
	c, err := in.single(edge)
	if err != nil {
		return err
	}
	c.Spec.Datastore, c.Spec.Kine = cluster.DatastoreSQLite, cluster.Kine{URL: "env:EDGE_URL", CA: "env:EDGE_CA", Image: kineImage}
	return in.withSpec(ctx, c, "apply", "--yes")
}
