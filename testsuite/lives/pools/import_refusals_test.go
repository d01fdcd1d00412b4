package pools

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/importer"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// altered changes what node2 reports.
type altered struct {
	importer.Client
	facts  func(*live.NodeFacts)
	object func(*live.KubeNode)
	etcd   func(*live.EtcdHealth)
	// from is replaced in its config.
	from, to string
	// plane replaces the first line of the section apiServer of node1.
	plane string
	// onlyEndpoint is the one that answers, if it is set. undiscovered switches Talos' discovery off.
	onlyEndpoint string
	undiscovered bool
	// busy has the addresses that have lost a request for their hardware. If it is set, each loses the first.
	busy *sync.Map
}

const addressOfNode2 = "10.0.0.12"

func (a altered) Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error) {
	f, err := a.Client.Facts(ctx, bundle, address)
	if address == addressOfNode2 && a.facts != nil {
		a.facts(&f)
	}
	if address == addressOfNode2 && a.from != "" {
		config, _ := a.Config(ctx, bundle, address)      // it has answered
		f.ConfigSHA256, _ = machineconfig.Digest(config) // an unknown document has none
	}
	return f, err
}

func (a altered) Config(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error) {
	config, err := a.Client.Config(ctx, bundle, address)
	if address == addressOfNode2 {
		config = secrets.NewValue([]byte(strings.Replace(config.RevealString(), a.from, a.to, 1)))
	} else if a.plane != "" {
		config = secrets.NewValue([]byte(strings.Replace(config.RevealString(), "\n    apiServer:\n", a.plane, 1)))
	}
	return config, err
}

func (a altered) Hardware(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error) {
	if a.busy != nil {
		if _, asked := a.busy.LoadOrStore(address, true); !asked {
			return live.Hardware{}, fault.New(fault.Unavailable, "read version", "no answer in time")
		}
	}
	return a.Client.Hardware(ctx, bundle, address)
}

func (a altered) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error) {
	h, err := a.Client.EtcdHealth(ctx, bundle, address)
	if a.etcd != nil {
		a.etcd(&h)
	}
	return h, err
}

func (a altered) Discovered(ctx context.Context, bundle secrets.Value, address string) ([]cluster.DiscoveredNode, error) {
	if a.undiscovered {
		return nil, nil
	}
	return a.Client.Discovered(ctx, bundle, address)
}

func (a altered) KubeNodes(ctx context.Context, bundle secrets.Value, endpoint string) ([]live.KubeNode, error) {
	if !strings.Contains(endpoint, a.onlyEndpoint) {
		return nil, fault.New(fault.Unavailable, "list nodes", "connection refused")
	}
	nodes, err := a.Client.KubeNodes(ctx, bundle, endpoint)
	if a.object != nil {
		a.object(&nodes[1])
	}
	return nodes, err
}

func alter(f *lives.Foreign, a altered) {
	a.Client = f.World.Reader()
	f.Imports = a
}

// follow carries out the remedy for a refusal of the first step, by a function that may return further flags.
func follow(f *lives.Foreign, problem string, r remedy.Remedy, acts func(words []string) string) {
	f.T.Helper()
	flags := ""
	person := f.Person(func() string { return f.First(lives.Demo) + flags })
	person.Types = func(words []string) string {
		flags = acts(words)
		return ""
	}
	advice.Follow(f.T, person, problem, r)
	f.Does(f.First(lives.Demo) + flags)
}

func TestImportIsRefused(t *testing.T) {
	lives.OnForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 1, Patch: lives.PlainPatch}, 2, lives.NewerTalos, func(f *lives.Foreign) {
		const first = "version: v1alpha1"
		for want, a := range map[string]altered{
			"upgrade Talos first":         {facts: func(n *live.NodeFacts) { n.Version = "v1.12.4" }},
			"host name is Node2_":         {facts: func(n *live.NodeFacts) { n.Hostname = "Node2_" }},
			"Cluster API":                 {object: func(n *live.KubeNode) { n.ClusterAPI = true }},
			"node node2: it is not Ready": {object: func(n *live.KubeNode) { n.Ready = false }},
			"etcd on node1":               {etcd: func(h *live.EtcdHealth) { h.Leader = 0 }},
			"there are 2":                 {from: "type: worker", to: "type: controlplane"},
			"machine type init":           {from: "type: worker", to: "type: init"},
			"linked to Omni":              {from: first, to: "apiVersion: v1alpha1\nkind: SideroLinkConfig\napiUrl: https://omni.invalid\n---\n" + first},
			"use a newer Ichor":           {from: first, to: "apiVersion: v1alpha1\nkind: FutureConfig\n---\n" + first},
		} {
			alter(f, a)
			f.Says(false, f.First(lives.Demo), want)
		}
		alter(f, altered{plane: `
    apiServer:
        extraArgs: {egress-selector-config-file: /var/log/audit/kube/kine-egress.yaml}
`})
		f.Says(false, f.First(lives.Demo), "node node1: its API server has an egress selector")
		alter(f, altered{facts: func(n *live.NodeFacts) { n.Hostname = "Node2" }})
		if a := f.Run(strings.Fields(f.First(lives.Demo) + " --nodes " + addressOfNode2)...); strings.Count(a.ErrOut, "\n  node ") != 1 {
			f.T.Fatalf("a host name in upper case is refused with: %s", a.ErrOut)
		}
		followRemediesOfImport(f)

		alter(f, altered{busy: &sync.Map{}})
		f.Does(f.First(lives.Demo))
		alter(f, altered{from: "vm.swappiness", to: "kernel.panic: \"" + password + "\"\n        vm.swappiness"})
		if a := f.Run(strings.Fields(f.Second())...); !strings.Contains(a.ErrOut, "sysctls") || strings.Contains(a.ErrOut, password) {
			f.T.Fatalf("a changed node is refused with: %s", a.ErrOut)
		}
		wantNothingLeft(f)
		advice.Follow(f.T, f.Person(f.Second), "it runs another config", remedy.DescribeAgain(lives.Demo, remedy.TalosconfigFile))
	})
}

func followRemediesOfImport(f *lives.Foreign) {
	by := func(verb string) func([]string) string {
		return func(words []string) string {
			if slices.Contains(words, verb) {
				alter(f, altered{})
			}
			return ""
		}
	}
	alter(f, altered{facts: func(n *live.NodeFacts) { n.NextConfigSHA256 = "staged" }})
	follow(f, "node node2: it has saved another config", remedy.ActivateStaged(addressOfNode2), by("reboot"))
	alter(f, altered{facts: func(n *live.NodeFacts) { n.Version = lives.OlderTalos }})
	image := "factory.talos.dev/metal-installer/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba:" + lives.NewerTalos
	follow(f, "node node2: it runs Talos "+lives.OlderTalos, remedy.AlignTalos(addressOfNode2, image), by("upgrade"))
	alter(f, altered{object: func(n *live.KubeNode) { n.Version = "v1.34.1" }})
	follow(f, "node node2: it has Kubernetes", remedy.AlignKubernetes("10.0.0.11", "v1.35.2"), by("upgrade-k8s"))
	f.LogIn("os:reader")
	follow(f, "has the role os:reader", remedy.UseAdminTalosconfig(), func([]string) string {
		f.LogIn("os:admin")
		return ""
	})
	alter(f, altered{undiscovered: true, object: func(n *live.KubeNode) { n.Address = "10.0.0.99" }})
	follow(f, "node node2: it was not found", remedy.NameNodes(), func(words []string) string { return " " + words[1] + " " + addressOfNode2 })
	alter(f, altered{onlyEndpoint: "10.0.0.11"})
	follow(f, "connection refused", remedy.NameEndpoint(), func(words []string) string { return " " + words[1] + " 10.0.0.11" })
}
