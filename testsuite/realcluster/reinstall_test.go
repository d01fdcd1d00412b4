//go:build systems

package realcluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
)

const (
	// fixedWorker is ownWorker by its staticAddress, which DHCP does not hand out.
	fixedWorker vm.Own = 22

	keptFile, keptText = "/var/mnt/data/kept", "written before the reinstallation"
	// replaceAdvice has the arguments of the command.
	replaceAdvice = `ichor (replace ` + name + ` [\w-]+)`
)

// TestReinstall takes a worker node with a fixed address and encrypted volumes through "Reinstall in place" of docs/reference/pool.md.
func TestReinstall(t *testing.T) {
	c := withoutCloud(t, false)
	c.createWithVolume()
	first := c.wantOwnNodes(ownPlane, fixedWorker)
	node := first[1].Name
	c.wantFixedNetwork()
	c.wantEncrypted("data")
	c.writeKeptFile(node)

	c.ichor("replace", name, node)
	second := c.wantReinstalled(first)

	c.edit("pool.yaml", "{file: volume-data.yaml}", "{file: volume-data.yaml}, {file: volume-locked.yaml}")
	c.ichor("apply", "-f", initFile, "--yes")
	c.wantEncrypted("locked")
	consent := c.wantFailure(`lockToState.*ichor (machines allow-reset `+name+` `+node+` --lose u-locked)`, c.replacementOf(node)...)[1]
	c.wantOwnNodes(ownPlane, fixedWorker)
	c.wantOnWorker(second[1].Status.NodeInfo.BootID, "read", "/proc/sys/kernel/random/boot_id")

	c.exchangeSystemDisk()
	third := c.wantReinstalled(second)
	c.eraseLockedVolume()
	c.wantOnWorker(keptText, "read", keptFile)

	// This reset wipes one of the two partitions of the data disk.
	c.ichor(strings.Fields(consent)...)
	c.ichor(c.replacementOf(node)...)
	c.wantReinstalled(third)
	c.wantEncrypted("locked")
	c.eventually("the status is healthy", func(ctx context.Context) error {
		text, err := printedBy(c.stack.Ichor(ctx, "status", name))
		if _, problems, found := strings.Cut(text, "✘"); found { // the exit code does not tell of them
			return fmt.Errorf("it shows:%s", problems)
		}
		return err
	})
	c.wantNoChanges(initFile)
}

// createWithVolume creates a cluster whose worker node has a fixed address, and a volume on its data disk.
func (c *cluster) createWithVolume() {
	c.talosctl("wipe", "disk", "vda", "--insecure", "--nodes", addressOf(ownWorker)) // Talos partitions no disk with a file system
	c.writeOwnSpec()
	c.edit("pool.yaml", "spec:\n", fmt.Sprintf("spec:\n  network: {gateway: %s, nameservers: [%[1]s]}\n", vm.Gateway))
	c.edit("pool.yaml", "flavor: worker\n", "flavor: worker\n      staticAddress: "+addressOf(fixedWorker)+"\n      patches: [{file: volume-data.yaml}]\n")
	c.logf("%s", c.read("pool.yaml"))
	// The status advises a replacement only for a node that is not Ready.
	c.edit("control-plane-v"+chosenMinor+".yaml", "node-monitor-grace-period: 5m", "node-monitor-grace-period: 1m")
	c.ichor("apply", "-f", initFile, "--yes")
	c.connect()
	c.talosconfig("talosconfig")
}

// writeKeptFile has a pod write to the volume. Only the namespace of the system admits a hostPath.
func (c *cluster) writeKeptFile(node string) {
	folder := path.Dir(keptFile)
	pod := shell("echo " + keptText + " >" + keptFile)
	pod.NodeName, pod.HostNetwork, pod.RestartPolicy = node, true, corev1.RestartPolicyNever
	pod.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: folder}}}}
	pod.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: folder}}
	pods := c.kube.CoreV1().Pods(metav1.NamespaceSystem)
	add(c, pods.Create, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "writer"}, Spec: pod})
	c.wantOnWorker(keptText, "read", keptFile)
	c.eventually("the pod is deleted, so that it cannot write the file again", func(ctx context.Context) error {
		return pods.DeleteCollection(ctx, *metav1.NewDeleteOptions(0), metav1.ListOptions{FieldSelector: "metadata.name=writer"})
	})
}

// replacementOf returns the command for a node whose name is refused, since an earlier one has had it.
func (c *cluster) replacementOf(node string) []string {
	c.t.Helper()
	return strings.Fields(c.wantFailure(replaceAdvice, "replace", name, node)[1])
}

// exchangeSystemDisk gives the worker node's machine a blank one, and does what Ichor advises.
func (c *cluster) exchangeSystemDisk() {
	c.must(c.rack.ExchangeSystemDisk(ownWorker, "exchanged"))
	c.logf("the system disk of %s is exchanged", addressOf(ownWorker))
	c.wantMaintenance(ownWorker)
	replace := strings.Fields(c.wantProblem("replace it: " + replaceAdvice)[1])
	disk := c.wantFailure(`(?s)set disk: "([^"]+)" for .*ichor apply -f`, replace...)[1]
	c.edit("pool.yaml", "serial:"+ownWorker.SystemSerial(), disk)
	c.ichor("apply", "-f", initFile, "--yes")
	c.ichor(replace...)
}

// eraseLockedVolume does what the status advises for the volume whose salt was on the old system disk.
func (c *cluster) eraseLockedVolume() {
	c.wantOnWorker(`(?s).*phase: failed.*`, "get", "volumestatus", "u-locked", "--output", "yaml")
	advised := c.wantProblem(`(?s)volume u-locked is not usable.*?talosctl (-n \S+ get volumestatus u-locked).*?talosctl (-n \S+ wipe disk .*?)DEVICE`)
	device := c.wantFromTalosctl(`/dev/(\w+)`, strings.Fields(advised[1])...)[1]
	c.talosctl(append(strings.Fields(advised[2]), device, "--talosconfig", "talosconfig")...)
	c.wantEncrypted("locked")
}

// wantReinstalled checks that only the worker node is new, and that it has its network and its file. It returns the nodes.
func (c *cluster) wantReinstalled(before []corev1.Node) []corev1.Node {
	c.t.Helper()
	now := c.wantOwnNodes(ownPlane, fixedWorker)
	if now[0].Status.NodeInfo.BootID != before[0].Status.NodeInfo.BootID {
		c.t.Error("the control plane has rebooted")
	}
	// Talos derives the machine ID from an identity in STATE.
	was, is := before[1].Status.NodeInfo, now[1].Status.NodeInfo
	c.logf("%s has the boot ID %s after %s, and the machine ID %s after %s", now[1].Name, is.BootID, was.BootID, is.MachineID, was.MachineID)
	if is.BootID == was.BootID || is.MachineID == was.MachineID {
		c.t.Error("the worker node was not reinstalled")
	}
	c.wantFixedNetwork()
	c.wantEncrypted("data")
	c.wantOnWorker(keptText, "read", keptFile)
	disk, err := os.ReadFile(c.rack.DataDisk(ownWorker))
	c.must(err)
	if bytes.Contains(disk, []byte(keptText)) {
		c.t.Error("the data disk has the file in plain text")
	}
	return now
}

// wantFixedNetwork checks that the worker node has its fixed address and a default route, and no lease.
func (c *cluster) wantFixedNetwork() {
	c.t.Helper()
	fixed := regexp.QuoteMeta(fmt.Sprintf("%s/%d", addressOf(fixedWorker), vm.Public.Bits()))
	if all := c.wantOnWorker(`(?s).*`+fixed+`.*`, "get", "addresses")[0]; strings.Contains(all, addressOf(ownWorker)+"/") {
		c.t.Error("the worker node also has the address from DHCP")
	}
	c.wantOnWorker(`inet4/`+regexp.QuoteMeta(vm.Gateway.String())+`//.*`, "get", "routes")
}

// wantEncrypted waits until the worker node's kernel has mounted a user volume from a LUKS device.
func (c *cluster) wantEncrypted(volume string) {
	c.t.Helper()
	device := c.wantOnWorker(`/dev/(dm-\d+) /var/mnt/`+volume+` \w+`, "read", "/proc/mounts")[1]
	c.wantOnWorker(`CRYPT-LUKS2-.*`, "read", "/sys/block/"+device+"/dm/uuid")
}

// wantOnWorker is wantFromTalosctl at the fixed address.
func (c *cluster) wantOnWorker(pattern string, args ...string) []string {
	c.t.Helper()
	return c.wantFromTalosctl(pattern, append(args, "-e", addressOf(fixedWorker), "-n", addressOf(fixedWorker))...)
}

// wantFromTalosctl repeats a command until its output has a pattern, and returns the submatches.
func (c *cluster) wantFromTalosctl(pattern string, args ...string) (found []string) {
	c.t.Helper()
	c.eventually("talosctl "+strings.Join(args, " ")+" has answered", func(ctx context.Context) error {
		text, err := c.tryTalosctl(ctx, append(args, "--talosconfig", "talosconfig")...)
		if err == nil {
			found, err = submatches(pattern, text)
		}
		return err
	})
	c.logf("  %s", found[0])
	return found
}

// wantProblem waits until ichor status shows a pattern, and returns the submatches.
func (c *cluster) wantProblem(pattern string) (found []string) {
	c.t.Helper()
	c.eventually("the status has advice", func(ctx context.Context) error {
		text, err := printedBy(c.stack.Ichor(ctx, "status", name))
		if err != nil {
			return err
		}
		if found, err = submatches(pattern, text); err == nil {
			c.logf("$ ichor status %s\n%s", name, text)
		}
		return err
	})
	return found
}

// wantFailure runs ichor, which must fail with a pattern in its output, and returns the submatches.
func (c *cluster) wantFailure(pattern string, args ...string) []string {
	c.t.Helper()
	for {
		run := c.begin(args...)
		c.supervise(run)
		found, err := submatches(pattern, run.text)
		if run.wait() == nil {
			err = fmt.Errorf("ichor %s has succeeded", args[0])
		}
		if err == nil {
			c.logf("as expected: %v", run.err)
			return found
		}
		if !c.hold(err) {
			c.t.FailNow() // the next steps need its advice
		}
	}
}

func submatches(pattern, text string) ([]string, error) {
	if found := regexp.MustCompile(pattern).FindStringSubmatch(text); found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("the output lacks %#q", pattern)
}
