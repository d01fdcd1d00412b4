package importer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/derive"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// generated returns a cluster of talosctl with three control planes, in which each node has a host name and a static address.
func generated(nodes int) Cluster {
	in := must(generate.NewInput("home", "https://10.0.0.2:6443", "1.35.2", generate.WithVersionContract(config.TalosVersion1_6),
		generate.WithInstallDisk("/dev/sda"), generate.WithInstallImage("ghcr.io/siderolabs/installer:v1.6.7")))
	c := Cluster{Endpoint: "10.0.0.2"}
	for i := range nodes {
		n := Node{Name: fmt.Sprintf("node%03d", i), Address: fmt.Sprint("10.0.0.", 10+i)}
		patch := must(configpatcher.LoadPatch(fmt.Appendf(nil,
			"machine: {network: {hostname: %s, interfaces: [{interface: eth0, addresses: [%s/24]}]}}", n.Name, n.Address)))
		base := must(in.Config(map[bool]machine.Type{true: machine.TypeControlPlane, false: machine.TypeWorker}[i < 3]))
		n.Config = secrets.NewValue(must(must(configpatcher.Apply(configpatcher.WithConfig(base), []configpatcher.Patch{patch})).Bytes()))
		n.RunningConfig, n.Object.Version = must(talos.ReadRunning(n.Config)), "v1.35.2"
		n.Facts = live.NodeFacts{Version: "v1.13.5", ConfigSHA256: must(machineconfig.Digest(n.Config))}
		n.Hardware = live.Hardware{Platform: "metal", Arch: "amd64", Links: []live.Link{{MAC: fmt.Sprintf("02:00:00:00:00:%02x", i)}}}
		c.Nodes = append(c.Nodes, n)
	}
	c.Bundle, c.Generation = must(talos.BundleOf(c.Nodes[0].Config)), must(derive.ReadGeneration(c.Nodes[0].Config))
	return c
}

// A patch with an image would have to be edited for each upgrade of Kubernetes.
func TestPatchesNameNoImage(t *testing.T) {
	for _, text := range []string{
		"cluster: {apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}}}",
		"cluster: {apiServer: {admissionControl: {$patch: delete}, certSANs: [k8s.example.com]}}",
		"cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {defaults: {enforce: privileged}}}]}}",
		"machine: {kubelet: {extraArgs: {max-pods: '200'}, extraConfig: {serializeImagePulls: false}}}",
	} {
		c := generated(1)
		patches := []configpatcher.Patch{must(configpatcher.LoadPatch([]byte(text)))}
		c.Nodes[0].Config = secrets.NewValue(must(must(configpatcher.Apply(configpatcher.WithBytes(c.Nodes[0].Config.Reveal()), patches)).Bytes()))
		for path, body := range must(Describe("home", c)).Files {
			if strings.Contains(string(body), "image:") {
				t.Errorf("with %s, %s is:\n%s", text, path, body)
			}
		}
	}
}
