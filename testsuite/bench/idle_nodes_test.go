package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/workflows/api"
)

// The product's client finds the nodes of one cluster with the kubeconfig of its group.
func TestNodesOfIdleGroups(t *testing.T) {
	groups := []api.GroupInput{groupInput("a", 0, 1), groupInput("b", 1, 1)}
	server, err := serveNodes(t.TempDir(), groups)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	for i, in := range groups {
		in.State.Members[0] = readyMember(in, i, 0, time.Time{})
		in.State.Members[0].ProviderID = "cloudscale://" + in.Group
	}
	body, err := os.ReadFile(strings.TrimPrefix(groups[1].Standalone.Kube.Kubeconfig, "file:"))
	if err != nil {
		t.Fatal(err)
	}
	c, err := kube.New(secrets.NewValue(body), kube.Options{Timeout: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	want := groups[1].State.Members[0]
	nodes, err := c.NodeObjects.Nodes(t.Context())
	if len(nodes) != 1 || nodes[0].Name != want.Name || nodes[0].ProviderID != want.ProviderID || !nodes[0].Ready {
		t.Errorf("the nodes are %+v (%v)", nodes, err)
	}
}
