package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

type object = map[string]any

// tofuOnOpenStack makes the cluster with OpenTofu, the provider of OpenStack, and talosctl.
type tofuOnOpenStack struct {
	tofu
	spec      cluster.Spec
	schematic string
}

func (s settings) startTofuOnOpenStack(ctx context.Context, sys *system, c cluster.Cluster, tuned bool) (t tofuOnOpenStack, versions string, err error) {
	factory := imagefactory.Factory{URL: sys.FactoryURL}
	t.spec = c.Spec
	if t.schematic, err = factory.EnsureSchematic(ctx, c.Spec.Talos.Extensions); err != nil {
		return t, "", err
	}
	version, workers := c.Spec.Talos.Version, c.Spec.NodeGroups[0]
	t.tofu, versions, err = sys.startTofu(ctx, s.peer.providers, "peer/openstack", tuned, object{
		"name": c.Metadata.Name, "talosctl": filepath.Join(s.bin, "tools", "talosctl"),
		"image":          object{"url": factory.AssetURL(t.schematic, version, peerImage), "schematic": t.schematic, "version": version},
		"public_network": openstack.ExternalNetwork, "network": c.Spec.Network.CIDR, "admins": c.Spec.Network.AdminCIDRs[0],
		"control_planes": c.Spec.ControlPlane.Replicas, "control_plane_flavor": c.Spec.ControlPlane.Flavor,
		"workers": *workers.Count, "worker_flavor": workers.Flavor,
	})
	return t, versions, err
}

// create first generates the machine configs, with names in the place of the addresses that OpenTofu learns later.
func (t tofuOnOpenStack) create(ctx context.Context) error {
	factory, err := url.Parse(t.FactoryURL)
	if err != nil {
		return err
	}
	network := []string{t.spec.Network.CIDR}
	r, err := t.Tool(ctx, nil, "talosctl", "gen", "config", clusterName, "https://endpoint.invalid:6443", "--output", t.dir,
		"--with-docs=false", "--with-examples=false", "--additional-sans", "machine.invalid",
		"--talos-version", t.spec.Talos.Version, "--kubernetes-version", strings.TrimPrefix(t.spec.Kubernetes.Version, "v"),
		"--install-image", fmt.Sprintf("%s/openstack-installer/%s:%s", factory.Host, t.schematic, t.spec.Talos.Version),
		"--config-patch", asJSON(object{
			"machine": object{"kubelet": object{"nodeIP": object{"validSubnets": network}}},
			"cluster": object{"externalCloudProvider": object{"enabled": true}, "network": object{"podSubnets": []string{t.spec.Network.PodCIDR}}},
		}),
		"--config-patch-control-plane", asJSON(object{"cluster": object{"etcd": object{"advertisedSubnets": network}, "inlineManifests": t.controller()}}))
	if err != nil || r.Code != 0 {
		return fmt.Errorf("talosctl gen config: %w\n%s", err, r.Stderr)
	}
	return t.tofu.create(ctx)
}

// controller returns the manifests of the cloud controller manager that Ichor installs, and of its settings.
func (t tofuOnOpenStack) controller() []object {
	config := fmt.Sprintf("[Global]\nauth-url=%sidentity/v3\nregion=%s\napplication-credential-id=%s\napplication-credential-secret=%s\n",
		t.CloudURL, openstack.Region, t.OpenStack.CredentialID, t.OpenStack.CredentialSecret)
	return []object{
		{"name": "cloud-config", "contents": asJSON(object{
			"apiVersion": "v1", "kind": "Secret", "metadata": object{"name": "cloud-config", "namespace": "kube-system"},
			"stringData": object{"cloud.conf": config, "cluster-name": clusterName},
		})},
		{"name": "controller", "contents": string(catalog.OpenStack().Defaults.Controller.For(cluster.MinorOf(t.spec.Kubernetes.Version)))},
	}
}

func asJSON(o object) string {
	text, _ := json.Marshal(o) // strings, numbers and their lists
	return string(text)
}
