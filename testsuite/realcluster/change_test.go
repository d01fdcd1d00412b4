//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	talos "github.com/siderolabs/talos/pkg/machinery/client"
	corev1 "k8s.io/api/core/v1"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestChangeConfig edits the file: a kernel parameter for all nodes, and a setting of the kubelet and a label for the
// node group. None of them needs a reboot.
func TestChangeConfig(t *testing.T) {
	c := ready(t)
	worker := c.server(workers)
	boots := map[string]string{}
	for _, s := range c.servers(name) {
		boots[s.Name] = c.node(s.Name).Status.NodeInfo.BootID
	}
	c.edit("offline.yaml", "machine:\n", "machine:\n  sysctls: {fs.aio-max-nr: \"424242\"}\n")
	c.must(os.WriteFile(filepath.Join(c.dir, "work.yaml"), []byte("machine: {kubelet: {extraConfig: {maxPods: 42}}}\n"), 0o600))
	c.edit("cluster.yaml", "      labels: {", "      patches: [{file: work.yaml}]\n      labels: {example.com/changed: \"yes\", ")
	c.ichor("apply", "-f", "cluster.yaml", "--yes")

	c.wantNode(worker.Name, "has the new settings", func(n *corev1.Node) error {
		if pods := n.Status.Capacity.Pods().Value(); pods != 42 || n.Labels["example.com/changed"] != "yes" {
			return fmt.Errorf("%d pods, labels %v", pods, n.Labels)
		}
		return nil
	})
	config := c.talosconfig("talosconfig")
	for _, s := range c.servers(name) {
		c.wantFile(config, s, "/proc/sys/fs/aio-max-nr", "424242")
		c.wantFile(config, s, "/proc/sys/kernel/random/boot_id", boots[s.Name])
	}
	c.ichor("status", name, "--drift")
}

func TestScale(t *testing.T) {
	c := ready(t)
	first := c.server(workers)
	c.deployWeb()
	c.ichor("scale", name+"/work", "--to", "2", "--wait")
	c.wantNodes(3, talosOld, kubernetesOld)
	// The first one has the web server, which the drain moves to the new node.
	c.ichor("scale", name+"/work", "--delete", first.Name, "--wait")
	c.wantNodes(2, talosOld, kubernetesOld)
	if left := c.server(workers); left.ID == first.ID {
		t.Errorf("%s is left", left.Name)
	}
	c.wantAnswer()
}

// edit replaces a text in a file of the spec.
func (c *cluster) edit(file, from, to string) {
	c.t.Helper()
	text := c.read(file)
	if !strings.Contains(text, from) {
		c.t.Fatalf("%s does not have %q", file, from)
	}
	c.must(os.WriteFile(filepath.Join(c.dir, file), []byte(strings.Replace(text, from, to, 1)), 0o600))
}

// read returns a file of the test's folder.
func (c *cluster) read(file string) string {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.dir, file))
	c.must(err)
	return string(text)
}

// talosconfig writes new credentials for the machine API, and returns the path of their file.
func (c *cluster) talosconfig(file string) string {
	c.ichor("talosconfig", name, "--write", file)
	return filepath.Join(c.dir, file)
}

// wantFile checks the content of a file on a node.
func (c *cluster) wantFile(talosconfig string, server stack.Resource, path, want string) {
	c.t.Helper()
	c.eventually(path+" of "+server.Name+" is read", func(ctx context.Context) error {
		got, err := readFile(ctx, talosconfig, server, path)
		if err == nil && got != want {
			c.t.Errorf("%s of %s is %q, want %q", path, server.Name, got, want)
		}
		return err
	})
}

func readFile(ctx context.Context, talosconfig string, server stack.Resource, path string) (text string, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client, err := talos.New(ctx, talos.WithConfigFromFile(talosconfig), talos.WithEndpoints(server.Address))
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	file, err := client.Read(ctx, path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	content, err := io.ReadAll(file)
	return strings.TrimSpace(string(content)), err
}
