//go:build systems

package realcluster

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	ichor "github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestImport does what docs/guides/import.md and leave.md say, with a cluster that talosctl has made.
func TestImport(t *testing.T) {
	const spec, parameter = "described/cluster.yaml", "/proc/sys/fs/aio-max-nr"
	c := withoutCloud(t, true)
	c.createByTalosctl()
	nodes := c.wantOwnNodes(ownMachines...)
	c.wantPods(metav1.NamespaceSystem)
	// wantUnbooted checks that each node is in its first boot, and has a value of the kernel parameter.
	wantUnbooted := func(talosconfig, value string) {
		for i, m := range ownMachines {
			server, config := stack.Resource{Name: nodes[i].Name, Address: addressOf(m)}, filepath.Join(c.dir, talosconfig)
			c.wantValue(config, server, parameter, value)
			c.wantFile(config, server, "/proc/sys/kernel/random/boot_id", nodes[i].Status.NodeInfo.BootID)
		}
	}

	c.ichor("import", name, "--talosconfig", "talosconfig", "--out", "described")
	c.logf("%s", c.read(spec))
	c.ichor("import", "-f", spec, "--talosconfig", "talosconfig")
	c.wantNoChanges(spec)
	c.ichor("status", name, "--drift")
	wantUnbooted("talosconfig", "1048576") // Talos' default

	c.ichor("backup", name)
	c.ichor("backups", name)
	c.addPatch(spec, `machine: {sysctls: {fs.aio-max-nr: "424242"}}`)
	c.ichor("apply", "-f", spec, "--yes")
	wantUnbooted("talosconfig", "424242")

	c.ichor("export", name, "--out", "exported", "--unmanage", "--yes")
	if !strings.Contains(c.ichor("list"), string(ichor.PhaseReleased)) {
		t.Error("the cluster is not listed as released")
	}
	c.edit("exported/patches/all.yaml", "424242", "434343")
	c.runPage("exported")
	for i, m := range ownMachines {
		c.talosctl("apply-config", "--talosconfig", "exported/talosconfig", "--nodes", addressOf(m), "--file", "exported/generated/"+nodes[i].Name+".yaml")
	}
	wantUnbooted("exported/talosconfig", "434343")
	c.connectWith("exported/kubeconfig")
	c.wantOwnNodes(ownMachines...)
}

// createByTalosctl follows Talos' own guide. The configs have the contract of talosctl, v1.13, and name its installer.
func (c *cluster) createByTalosctl() {
	plane := addressOf(ownPlane)
	c.talosctl("gen", "config", name, "https://"+plane+":6443", "--kubernetes-version", kubernetesNew, "--install-disk", "/dev/vdb",
		"--config-patch", "@offline.yaml", "--config-patch", "@"+timePatch(chosenMinor), "--config-patch-control-plane", "@control-plane-v1.13.yaml")
	c.talosctl("config", "endpoint", plane, "--talosconfig", "talosconfig")
	c.talosctl("apply-config", "--insecure", "--nodes", plane, "--file", "controlplane.yaml")
	c.talosctl("apply-config", "--insecure", "--nodes", addressOf(ownWorker), "--file", "worker.yaml")
	c.talosctl("bootstrap", "--talosconfig", "talosconfig", "--nodes", plane)
	c.talosctl("kubeconfig", "kubeconfig", "--merge=false", "--force", "--talosconfig", "talosconfig", "--nodes", plane)
	c.connectWith("kubeconfig")
}

// talosctl repeats a command until it succeeds. A bootstrap whose answer was lost finds the data of etcd.
func (c *cluster) talosctl(args ...string) {
	c.t.Helper()
	c.logf("$ talosctl %s", strings.Join(args, " "))
	c.eventually("talosctl "+args[0]+" has succeeded", func(ctx context.Context) error {
		if _, err := c.tryTalosctl(ctx, args...); err != nil && (args[0] != "bootstrap" || !strings.Contains(err.Error(), "AlreadyExists")) {
			return err
		}
		return nil
	})
}

// wantValue waits until a file on a node has a content. Talos sets kernel parameters after it has accepted a config.
func (c *cluster) wantValue(talosconfig string, server stack.Resource, path, want string) {
	c.t.Helper()
	c.eventually(path+" of "+server.Name+" is "+want, func(ctx context.Context) error {
		got, err := readFile(ctx, talosconfig, server, path)
		if err == nil && got != want {
			err = errors.New("it is " + got)
		}
		return err
	})
}

// addPatch gives all nodes of a spec one more patch.
func (c *cluster) addPatch(file, patch string) {
	c.t.Helper()
	spec, _, err := decode.Cluster([]byte(c.read(file)))
	c.must(err)
	spec.Spec.Talos.Patches = append(spec.Spec.Talos.Patches, ichor.Source{Inline: patch})
	text, err := json.MarshalIndent(spec, "", "  ")
	c.must(err)
	c.must(os.WriteFile(filepath.Join(c.dir, file), text, 0o600))
}

// runPage runs the commands with which the README.md of an export generates the configs.
func (c *cluster) runPage(folder string) {
	c.t.Helper()
	_, script, _ := strings.Cut(c.read(folder+"/README.md"), "```sh\n")
	script, _, found := strings.Cut(script, "```")
	if !found {
		c.t.Fatalf("%s/README.md has no commands", folder)
	}
	cmd := exec.CommandContext(c.t.Context(), "sh", "-exc", script)
	cmd.Dir, cmd.Env = filepath.Join(c.dir, folder), []string{"HOME=" + c.dir, "PATH=" + filepath.Join(c.root, "bin", "tools")}
	cmd.Stdout, cmd.Stderr = c.t.Output(), c.t.Output()
	c.must(proc.Run(cmd))
}
