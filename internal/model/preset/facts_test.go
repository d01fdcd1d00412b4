package preset

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// expanded returns a cluster with presets, and all its documents as one text.
func expanded(t *testing.T, c cluster.Cluster, known Context, presets ...string) (cluster.Cluster, string) {
	t.Helper()
	for _, name := range presets {
		c.Spec.Addons = append(c.Spec.Addons, cluster.Addon{Preset: name})
		if name == "metallb" {
			c.Spec.Addons[len(c.Spec.Addons)-1].Addresses = []string{"10.200.0.240/29"}
		}
	}
	known.Contract = "v1.14"
	if problems := Expand(&c, known); len(problems) > 0 {
		t.Fatal(problems)
	}
	var text strings.Builder
	for _, s := range c.Sources() {
		text.WriteString(s.Source.Inline + "\n")
	}
	return c, text.String()
}

func on(provider string, groups ...cluster.NodeGroup) cluster.Cluster {
	c := testCluster()
	c.Spec.Cloud.Provider, c.Spec.ControlPlane.Replicas, c.Spec.NodeGroups = provider, 1, groups
	if provider == "machines" {
		c.Spec.Cloud.Pool.File = "pool.yaml"
	}
	return c
}

func TestPresetsFitTheirCluster(t *testing.T) {
	general := cluster.NodeGroup{Name: "general", Min: 2}
	database := cluster.NodeGroup{Name: "db", Min: 1, Taints: []cluster.Taint{{Key: "db", Value: "true", Effect: "NoSchedule"}}}
	storage := cluster.NodeGroup{Name: "storage", Min: 2, DataDisks: []cluster.DataDisk{{Name: "longhorn", SizeGiB: 100}}}
	kine := on("aws")
	kine.Spec.Datastore = "kine"
	for name, tc := range map[string]struct {
		cluster             cluster.Cluster
		presets, has, lacks string
	}{
		"a driver on tainted nodes": {on("cloudscale", database), "snapshot-controller csi-cloudscale", "node: {tolerations: [{operator: Exists}]}", ""},
		"volumes in the pod's zone": {on("openstack"), "snapshot-controller csi-cinder", "WaitForFirstConsumer", "isDefault"},
		"one EBS controller":        {on("aws", general), "aws-ebs-csi-driver", "replicaCount: 1|node: {metadata", ""},
		"metrics on a volume":       {on("aws"), "kube-prometheus-stack aws-ebs-csi-driver", "storageSpec|listen-metrics-urls|[2381, 10257, 10259]", ""},
		"no claim without a class":  {kine, "kube-prometheus-stack", "bind-address|NilUsesHelmValues: false", "storageSpec|listen-metrics-urls"},
		"Traefik on each machine":   {on("machines"), "gateway-api traefik", "hostPort: 443|type: ClusterIP|ports: [80, 443]", ""},
		"Traefik behind MetalLB":    {on("machines"), "gateway-api traefik metallb", `addresses: ["10.200.0.240/29"]`, "hostPort|ports: [80, 443]"},
		"Traefik on a cloud":        {on("aws"), "gateway-api traefik", "", "hostPort|NetworkRuleConfig"},
		"Cilium on one node":        {on("machines"), "cilium", "replicas: 1|9962-9965", ""},
		"kubelets on AWS":           {on("aws"), "metrics-server", "kubelet-insecure-tls", "rotate-server-certificates"},
		"kubelets elsewhere":        {on("cloudscale"), "kubelet-csr-approver metrics-server", "rotate-server-certificates", "insecure"},
		"Longhorn on all nodes": {
			on("aws", general, database), "longhorn", `defaultClass: true, defaultClassReplicaCount: 3|volumeType: directory|"db:NoSchedule"`, "",
		},
		"Longhorn on data disks": {
			on("aws", general, storage), "longhorn aws-ebs-csi-driver", "defaultClass: false, defaultClassReplicaCount: 2|LabeledNodes: true", "directory",
		},
		"one default class": {on("machines"), "local-path-provisioner longhorn", "{defaultClass: true, defaultVolumeType|{defaultClass: false, default", ""},
	} {
		_, text := expanded(t, tc.cluster, Context{}, strings.Fields(tc.presets)...)
		for part := range strings.SplitSeq(tc.has, "|") {
			if !strings.Contains(text, part) {
				t.Errorf("%s: %q is not in:\n%s", name, part, text)
			}
		}
		for part := range strings.SplitSeq(tc.lacks, "|") {
			if part != "" && strings.Contains(text, part) {
				t.Errorf("%s: %q is in:\n%s", name, part, text)
			}
		}
	}
}

func TestApproverKnowsTheNamesOfAPool(t *testing.T) {
	_, text := expanded(t, on("machines"), Context{Machines: []string{"node-00a001", "nuc2", "attic"}}, "kubelet-csr-approver")
	names := regexp.MustCompile(regexp.MustCompile(`providerRegex: '(.*)'`).FindStringSubmatch(text)[1])
	for name, want := range map[string]bool{
		"node-00a001": true, "node-ff0002": true, "nuc3": true, "attic": true, "attic.home.arpa": true,
		"localhost": false, "kubernetes.default.svc": false, "attic-2": false,
	} {
		if names.MatchString(name) != want {
			t.Errorf("%s matches %s: %t", names, name, !want)
		}
	}
}

func TestPresetsAddExtensions(t *testing.T) {
	c := on("aws", cluster.NodeGroup{Name: "gpu", Flavor: "g"}, cluster.NodeGroup{Name: "own", Extensions: []string{"siderolabs/zfs"}},
		cluster.NodeGroup{Name: "lts", Flavor: "g", Extensions: []string{"siderolabs/nvidia-container-toolkit-lts"}}, cluster.NodeGroup{Name: "plain"})
	c, _ = expanded(t, c, Context{HasNVIDIA: func(flavor string) bool { return flavor == "g" }}, "gpu-operator", "longhorn")
	for _, g := range c.Spec.NodeGroups {
		has := c.Spec.TalosOf(g.Name).Extensions
		if !slices.Contains(has, "siderolabs/iscsi-tools") || slices.Contains(has, "siderolabs/nvidia-container-toolkit-production") != (g.Name == "gpu") ||
			(g.Labels[cluster.GPULabel] != "") != (g.Flavor == "g") {
			t.Errorf("%s has %v and %v", g.Name, has, g.Labels)
		}
	}
}
