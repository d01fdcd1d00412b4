package importer

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/secrets"
)

// patched returns nodes with a patch in their configs.
func patched(nodes []Node, text string) []Node {
	nodes = slices.Clone(nodes)
	for i := range nodes {
		n, patches := &nodes[i], []configpatcher.Patch{must(configpatcher.LoadPatch([]byte(text)))}
		n.Config = secrets.NewValue(must(must(configpatcher.Apply(configpatcher.WithBytes(n.Config.Reveal()), patches)).Bytes()))
		n.Facts.ConfigSHA256 = must(machineconfig.Digest(n.Config))
	}
	return nodes
}

// proven describes a cluster, and requires that the files give each node its config, without a warning.
func proven(t *testing.T, c Cluster) Description {
	t.Helper()
	d, err := Describe("home", c)
	if err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{}
	for path, body := range d.Files {
		files[path] = &fstest.MapFile{Data: body}
	}
	if p, err := (Written{Spec: files[SpecFile].Data, Files: files}).Prove(t.Context(), c); err != nil || len(p.Warnings) > 0 {
		t.Fatalf("the proof gives %v, and the warnings %v", err, p.Warnings)
	}
	return d
}

func TestBooleansAndNumbersAreSharedAndNotWithheld(t *testing.T) {
	c := generated(4)
	c.Nodes = patched(c.Nodes, `
machine:
  kubelet: {extraConfig: {maxPods: 250, serializeImagePulls: false}}
  registries: {config: {registry.example.com: {auth: {username: me, password: hunter2}}}}
cluster: {allowSchedulingOnControlPlanes: true}`)
	d := proven(t, c)
	var withheld []string
	for _, w := range d.Withheld {
		withheld = append(withheld, w.Settings...)
	}
	if diff := cmp.Diff([]string{"machine.registries.config"}, withheld); diff != "" {
		t.Errorf("withheld settings (-want +got):\n%s", diff)
	}
	for _, want := range []string{"maxPods: 250", "serializeImagePulls: false", "allowSchedulingOnControlPlanes: true"} {
		if all := string(d.Files["patches/all.yaml"]); !strings.Contains(all, want) {
			t.Errorf("the patch of all nodes lacks %q:\n%s", want, all)
		}
	}
}

func TestOneWorkerHasAnotherEndpoint(t *testing.T) {
	c := generated(5)
	copy(c.Nodes[3:], patched(c.Nodes[3:4], "cluster: {controlPlane: {endpoint: 'https://10.0.0.10:6443'}}"))
	if own := string(proven(t, c).Files["patches/node/node003.yaml"]); !strings.Contains(own, "https://10.0.0.10:6443") {
		t.Errorf("the patch of the worker lacks its endpoint:\n%s", own)
	}
}

func TestNodesKeepTheirRegionAndZone(t *testing.T) {
	c := generated(1)
	c.Nodes = patched(c.Nodes, "machine: {nodeLabels: {topology.kubernetes.io/region: home, topology.kubernetes.io/zone: cellar}}")
	if own := string(proven(t, c).Files["patches/node/node000.yaml"]); !strings.Contains(own, "zone: cellar") {
		t.Errorf("the patch of the node lacks its zone:\n%s", own)
	}
}
