//go:build systems

package realcluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// initFile is what ichor init writes.
const initFile = name + ".yaml"

// TestCreate does what README.md tells a new user to do.
func TestCreate(t *testing.T) {
	c := empty(t)
	c.writeSpec("cloudscale")
	c.ichor("apply", "-f", initFile, "--yes")
	c.wantSystem(talosBuilt, kubernetesNew)
}

// TestFirstBootHangs stops both machines while Talos looks for its config, where it sometimes hangs by itself.
func TestFirstBootHangs(t *testing.T) {
	c := empty(t)
	c.writeSpec("cloudscale")
	apply := c.begin("apply", "-f", initFile, "--yes")
	frozen := map[string]stack.Resource{}
	c.eventually("both machines hang", func(context.Context) error {
		c.must(apply.runs())
		for _, s := range c.servers(name) {
			if _, done := frozen[s.ID]; !done && c.printed(s, "] downloading config") > 0 {
				c.must(vm.Freeze(s.ID))
				frozen[s.ID] = s
				if c.printed(s, "service[apid](Running)") > 0 {
					t.Fatalf("%s was stopped too late: it serves the Talos API", s.Name)
				}
			}
		}
		if len(frozen) < 2 {
			return fmt.Errorf("%d do", len(frozen))
		}
		return nil
	})
	c.must(apply.wait())
	c.wantSystem(talosBuilt, kubernetesNew)
	// A second boot may hang, too, and then the machine is replaced. Its console stays.
	for _, s := range frozen {
		console, err := os.ReadFile(filepath.Join(c.machines.Data, s.ID, "console"))
		c.must(err)
		if boots := strings.Count(string(console), "BdsDxe: starting"); boots != 2 {
			t.Errorf("%s has booted %d times, want 2", s.Name, boots)
		}
	}
}

// TestPrepare replaces the saved cluster, from which the other tests begin.
func TestPrepare(t *testing.T) { newCluster(t).prepare() }

func TestServiceByName(t *testing.T) {
	c := ready(t)
	c.deployWeb()
	c.wantAnswer()
}

// empty returns a system without a cluster.
func empty(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	c.install()
	return c
}

// install starts Ichor with an empty store, in a folder that has the files of testdata.
func (c *cluster) install() {
	c.must(os.CopyFS(c.dir, os.DirFS("testdata")))
	c.start()
	c.ichor("store", "create")
	c.startWorker()
}

// writeSpec runs ichor init, and adds the patches that emulated machines need. The flags name what the machines can have, and the
// worker's address. On the newest Talos, init must choose that version by itself.
func (c *cluster) writeSpec(cloud string, flags ...string) {
	args := append([]string{"init", name, "--yes", "--cloud", cloud, "--admin-cidrs", vm.Gateway.String(), "--kubernetes", kubernetesNew}, flags...)
	if talosBuilt != talosNew {
		args = append(args, "--talos", talosBuilt)
	}
	c.ichor(args...)
	c.edit(initFile, "  talos: {", "  talos: {patches: [{file: offline.yaml}, {file: "+timePatch(chosenMinor)+"}], ")
	c.edit(initFile, "  controlPlane:\n", "  controlPlane:\n    patches: [{file: control-plane-v"+chosenMinor+".yaml}]\n")
	c.logf("%s", c.read(initFile))
}

// prepare creates the cluster of testdata, and saves it.
func (c *cluster) prepare() {
	c.install()
	c.completeSpec(talosOld, timePatch(chosenMinor))
	c.ichor("apply", "-f", "cluster.yaml", "--yes")

	c.wantSystem(talosOld, kubernetesOld)
	worker := c.node(c.server(workers).Name)
	if worker.Labels[workloadLabel] != "batch" || !slices.ContainsFunc(worker.Spec.Taints, func(t corev1.Taint) bool { return t.Key == workloadTaint }) {
		c.t.Errorf("the worker node lacks the label or the taint of its group: %v, %v", worker.Labels, worker.Spec.Taints)
	}
	c.save()
}

// completeSpec fills in the cluster.yaml of testdata.
func (c *cluster) completeSpec(talos, timeFile string) {
	c.copy(filepath.Join(c.root, "examples", "manifests", "cloudscale-ccm.yaml"), c.dir)
	c.edit("cluster.yaml", "TALOS_VERSION", talos)
	c.edit("cluster.yaml", "TIME_PATCH", timeFile)
}

// wantSystem waits until a control plane and a worker node work, and all pods of the system are Ready.
func (c *cluster) wantSystem(talos, kubernetes string) {
	c.connect()
	c.wantNodes(2, talos, kubernetes)
	pods := c.wantPods(metav1.NamespaceSystem)
	for _, want := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kube-flannel", "coredns"} {
		if !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return strings.HasPrefix(p.Name, want) }) {
			c.t.Errorf("there is no pod of %s", want)
		}
	}
}
