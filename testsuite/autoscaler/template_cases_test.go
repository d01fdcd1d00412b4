//go:build systems

package autoscaler

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/autoscaler/proxy"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// flavors returns two of the chosen cloud, by their CPUs.
func flavors() (f struct{ two, four string }) {
	f.two, f.four = "flex-4-2", "flex-8-4"
	if chosen.Name == "aws" {
		f.two, f.four = "m6i.large", "m6i.xlarge"
	}
	return f
}

// templateCases are the decisions of the autoscaler that depend on what it expects of a group's next node.
func templateCases() []scenario {
	two, four, far := flavors().two, flavors().four, chosen.Zones[len(chosen.Zones)-1]
	with := func(name string, edit func(*cluster.NodeGroup)) []cluster.NodeGroup {
		g := newGroup(name, 0, 4)
		g.Flavor = four
		edit(&g)
		return []cluster.NodeGroup{g}
	}
	plain := func(*cluster.NodeGroup) {}
	// On a cloud with one zone, both groups are in it.
	pair := func(name string, second int) []cluster.NodeGroup {
		return slices.Concat(
			with(name+"-a", func(g *cluster.NodeGroup) { g.Min, g.Labels[poolLabel] = 1, name }),
			with(name+"-b", func(g *cluster.NodeGroup) { g.Min, g.Labels[poolLabel], g.Zone = second, name, far }))
	}
	return []scenario{
		{name: "a replacement stays", alone: true, run: replacementStays, groups: slices.Concat(with("web", plain), with("idle", plain))},
		{name: "a disk grows", alone: true, run: diskGrows, groups: with("disk", func(g *cluster.NodeGroup) { g.DiskGiB = 20 })},
		{name: "resources come and go", alone: true, run: resourcesChange, groups: with("named", plain)},
		{name: "a smaller alternative", alone: true, run: smallerAlternative, groups: with("smaller", func(g *cluster.NodeGroup) {
			g.Min, g.Max, g.Alternatives = 1, 1, []cluster.Alternative{{Flavor: two}}
		})},
		{name: "a larger alternative", run: largerAlternative, groups: with("larger", func(g *cluster.NodeGroup) {
			g.Flavor, g.Alternatives = two, []cluster.Alternative{{Flavor: four}}
		})},
		{name: "zones are balanced", alone: true, groups: pair("zoned", 1), run: func(s *system) { balanced(s, "zoned", 3) }},
		{name: "an empty zone is balanced", alone: true, groups: pair("half", 0), run: func(s *system) { balanced(s, "half", 2) }},
		{name: "a volume", run: growsForAVolume, groups: with("db", func(g *cluster.NodeGroup) { g.Zone = far })},
		{name: "huge pages", run: growsForHugePages, groups: with("huge", func(g *cluster.NodeGroup) {
			g.Patches = []cluster.Source{{Inline: `machine: {sysctls: {vm.nr_hugepages: "1024"}}`}}
		})},
		{name: "a device", run: growsForADevice, groups: with("device", func(g *cluster.NodeGroup) { g.Resources = map[string]string{device: "2"} })},
	}
}

// pod creates a pod for the nodes of a group that needs one resource.
func (s *system) pod(name, group string, kind corev1.ResourceName, amount string, edits ...func(*corev1.Pod)) {
	s.t.Helper()
	needs := corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("100Mi")}
	needs[kind] = resource.MustParse(amount)
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}}, Spec: corev1.PodSpec{
		NodeSelector: map[string]string{poolLabel: group},
		Containers:   []corev1.Container{{Name: "pause", Image: "registry.k8s.io/pause:3.10", Resources: corev1.ResourceRequirements{Limits: needs}}},
	}}
	for _, edit := range edits {
		edit(p)
	}
	_, err := s.kube.CoreV1().Pods("default").Create(s.ctx(), p, metav1.CreateOptions{})
	s.must(err)
}

func (s *system) runs(pod string) {
	s.t.Helper()
	load{s, pod}.running(1)
}

// emptied deletes a pod, and waits until the autoscaler has removed the node of its group.
func (s *system) emptied(group, pod string) {
	s.t.Helper()
	s.must(s.kube.CoreV1().Pods("default").Delete(s.ctx(), pod, metav1.DeleteOptions{}))
	s.cleaned(group)
}

// turnedDown waits until the autoscaler says that no group has a node for a pod.
func (s *system) turnedDown(pod string) {
	s.t.Helper()
	s.until("the autoscaler turns down "+pod, func() bool {
		list, err := s.kube.CoreV1().Events("default").List(s.ctx(), metav1.ListOptions{FieldSelector: "involvedObject.name=" + pod})
		s.must(err)
		if slices.ContainsFunc(list.Items, func(e corev1.Event) bool { return e.Reason == "TriggeredScaleUp" }) {
			s.t.Fatalf("the autoscaler adds a machine for %s, which does not fit it", pod)
		}
		return slices.ContainsFunc(list.Items, func(e corev1.Event) bool { return e.Reason == "NotTriggerScaleUp" })
	})
}

// modelled waits until the autoscaler has taken the nodes of a pool as its models, which it does a minute after they became ready.
func (s *system) modelled(pool string) {
	s.t.Helper()
	s.until("the nodes of "+pool+" are stable", func() bool {
		return !slices.ContainsFunc(s.nodes(pool), func(n corev1.Node) bool {
			return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return time.Since(c.LastTransitionTime.Time) < time.Minute })
		})
	})
	mark := len(s.proxy.Calls())
	s.until("two more loops", func() bool { return len(s.calls(mark, "Refresh", "")) > 2 })
}

// edited writes the cluster's spec with a change of one group.
func (s *system) edited(group string, edit func(*cluster.NodeGroup)) string {
	s.t.Helper()
	groups := s.spec.Spec.NodeGroups
	edit(&groups[slices.IndexFunc(groups, func(g cluster.NodeGroup) bool { return g.Name == group })])
	file, err := s.WriteSpec(s.spec)
	s.must(err)
	return file
}

// replacementStays holds the drain of a node whose replacement is empty, for longer than the autoscaler leaves an idle node.
func replacementStays(s *system) {
	s.pod("slow", "web", corev1.ResourceCPU, "1200m", func(p *corev1.Pod) {
		p.Finalizers = []string{"example.com/slow"}
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "example.com/v1", Kind: "Database", Name: "slow", UID: "1", Controller: new(true)}}
	})
	s.runs("slow")
	old := s.equipped("web").Name
	file := s.edited("web", func(g *cluster.NodeGroup) { g.Flavor = flavors().two })
	applied := make(chan stack.Result, 1)
	go func() {
		r, err := s.Ichor(s.t.Context(), "apply", "-f", file, "--yes")
		if err != nil {
			r.Code, r.Stderr = -1, err.Error()
		}
		applied <- r
	}()
	s.until("the old node is drained", func() bool {
		if len(applied) > 0 {
			s.t.Fatalf("the apply has ended: %s", <-applied)
		}
		p, err := s.kube.CoreV1().Pods("default").Get(s.ctx(), "slow", metav1.GetOptions{})
		s.must(err)
		return p.DeletionTimestamp != nil
	})
	s.ichor("scale", s.id("idle"), "--to", "1", "--wait") // a younger node that is as idle
	s.cleaned("idle")
	if !slices.ContainsFunc(s.group("web").Members, func(m api.GroupMember) bool { return m.Name != old && m.Phase == api.MemberReady }) {
		s.t.Errorf("the replacement is gone: %+v", s.group("web").Members)
	}
	s.pod("next", "web", corev1.ResourceCPU, "1200m")
	_, err := s.kube.CoreV1().Pods("default").Patch(s.ctx(), "slow", types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{})
	s.must(err)
	if r := <-applied; r.Code != 0 {
		s.t.Errorf("apply: %s", r)
	}
	s.runs("next")
	if created := s.bill("web").Created; created != 2 {
		s.t.Errorf("%d machines were created, want 2", created)
	}
}

// diskGrows changes an empty group whose last node the autoscaler remembers.
func diskGrows(s *system) {
	s.pod("scratch", "disk", corev1.ResourceEphemeralStorage, "10Gi")
	s.runs("scratch")
	s.modelled("disk")
	s.emptied("disk", "scratch")
	s.pod("big-scratch", "disk", corev1.ResourceEphemeralStorage, "50Gi")
	s.turnedDown("big-scratch")
	s.ichor("apply", "--yes", "-f", s.edited("disk", func(g *cluster.NodeGroup) { g.DiskGiB = 100 }))
	s.runs("big-scratch")
}

// resourcesChange applies a change that no node sees, and takes it back.
func resourcesChange(s *system) {
	for _, resources := range []map[string]string{{"example.com/slots": "3"}, nil} {
		s.ichor("apply", "--yes", "-f", s.edited("named", func(g *cluster.NodeGroup) { g.Resources = resources }))
		s.until(fmt.Sprint("the template has ", resources), func() bool {
			_, has := s.template("named").Status.Allocatable["example.com/slots"]
			return has == (resources != nil)
		})
	}
}

// smallerAlternative has a group that got a machine of its alternative while its size was fixed, so it keeps that as those of
// older releases do. Another group cannot get one.
func smallerAlternative(s *system) {
	if got := s.equipped("smaller").Labels[corev1.LabelInstanceTypeStable]; got != flavors().two {
		s.t.Fatalf("the node is a %s", got)
	}
	s.modelled("smaller")
	refused := s.edited("idle", func(g *cluster.NodeGroup) { g.Alternatives = []cluster.Alternative{{Flavor: flavors().two}} })
	s.edited("idle", func(g *cluster.NodeGroup) { g.Alternatives = nil })
	r, err := s.Ichor(s.t.Context(), "apply", "--yes", "-f", refused)
	if err != nil || r.Code == 0 || !strings.Contains(r.String(), "smaller than the group's") {
		s.t.Errorf("a new smaller alternative: %s, %v", r, err)
	}
	r = s.ichor("apply", "--yes", "-f", s.edited("smaller", func(g *cluster.NodeGroup) { g.Min, g.Max = 0, 4 }))
	for _, warning := range []string{" is smaller than ", " is larger than "} {
		if !strings.Contains(r.Stdout, warning) {
			s.t.Errorf("no warning with %q: %s", warning, r)
		}
	}
	s.cleaned("smaller")
	s.pod("three", "smaller", corev1.ResourceCPU, "3")
	s.runs("three")
}

// largerAlternative requires that the autoscaler no longer expects a large node once the last one has gone.
func largerAlternative(s *system) {
	s.fault("larger", "out-of-stock", map[string]any{"count": 1})
	s.pod("small", "larger", corev1.ResourceCPU, "1500m")
	s.runs("small")
	if got := s.equipped("larger").Labels[corev1.LabelInstanceTypeStable]; got != flavors().four {
		s.t.Fatalf("the node is a %s", got)
	}
	s.modelled("larger")
	s.emptied("larger", "small")
	mark := len(s.proxy.Calls())
	s.until("two more loops", func() bool { return len(s.calls(mark, "Refresh", "")) > 2 })
	s.pod("big", "larger", corev1.ResourceCPU, "3")
	s.turnedDown("big")
}

// balanced requires that two groups with the same labels grow to the same size. A group that the provider has not read in
// time is shown as full, and the other gets its share. So the autoscaler has only loops in which both were read.
func balanced(s *system, pool string, each int) {
	s.modelled(pool)
	provider := s.dial()
	s.proxy.LoseAnswers(func(c proxy.Call) bool {
		if c.Method != "Refresh" {
			return false
		}
		r, err := provider.NodeGroups(s.t.Context(), &wire.NodeGroupsRequest{})
		return err != nil || slices.ContainsFunc(r.GetNodeGroups(), func(g *wire.NodeGroup) bool {
			return strings.HasPrefix(g.GetId(), s.id(pool+"-")) && g.GetMinSize() == g.GetMaxSize()
		})
	})
	defer s.proxy.LoseAnswers(nil)
	s.pods(pool, int32(2*each)).running(2 * each)
	if a, b := len(s.servers(pool+"-a")), len(s.servers(pool+"-b")); a != each || b != each {
		s.t.Errorf("the groups have %d and %d machines, want %d each", a, b, each)
	}
}

// growsForAVolume has a volume in the group's zone, by the label of the driver. A group over several zones is warned of instead.
func growsForAVolume(s *system) {
	key, zone := "csi.cloudscale.ch/zone", chosen.Zones[len(chosen.Zones)-1]
	if chosen.Name == "aws" {
		key = "topology.ebs.csi.aws.com/zone"
		file, err := s.WriteSpec(s.smallSpec())
		s.must(err)
		if r := s.ichor("validate", "-f", file); !strings.Contains(r.Stdout, "spec.nodeGroups[0].zones: ") {
			s.t.Errorf("no warning of several zones: %s", r)
		}
	}
	size, modes := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}, []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	meta := metav1.ObjectMeta{Name: "data"}
	_, err := s.kube.CoreV1().PersistentVolumes().Create(s.ctx(), &corev1.PersistentVolume{ObjectMeta: meta, Spec: corev1.PersistentVolumeSpec{
		Capacity: size, AccessModes: modes,
		PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "example.com", VolumeHandle: "data"}},
		NodeAffinity: &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
			MatchExpressions: []corev1.NodeSelectorRequirement{{Key: key, Operator: corev1.NodeSelectorOpIn, Values: []string{zone}}},
		}}}},
	}}, metav1.CreateOptions{})
	s.must(err)
	_, err = s.kube.CoreV1().PersistentVolumeClaims("default").Create(s.ctx(), &corev1.PersistentVolumeClaim{
		ObjectMeta: meta,
		Spec:       corev1.PersistentVolumeClaimSpec{AccessModes: modes, VolumeName: "data", Resources: corev1.VolumeResourceRequirements{Requests: size}},
	}, metav1.CreateOptions{})
	s.must(err)
	s.pod("db", "db", corev1.ResourceCPU, "1", func(p *corev1.Pod) {
		p.Spec.Volumes = []corev1.Volume{{
			Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}},
		}}
	})
	s.runs("db")
}

// growsForHugePages has 2 GiB of pages, so a pod that needs all but 1.5 GiB of the flavor's memory does not fit.
func growsForHugePages(s *system) {
	s.pod("memory", "huge", corev1.ResourceMemory, map[string]string{"aws": "14500Mi", "cloudscale": "6500Mi"}[chosen.Name])
	s.turnedDown("memory")
	s.pod("pages", "huge", "hugepages-2Mi", "512Mi")
	s.runs("pages")
}

const device = "example.com/fpga"

// growsForADevice reports the devices of the new node, as a kubelet does for a plugin.
func growsForADevice(s *system) {
	s.pod("device", "device", device, "2")
	patch := fmt.Appendf(nil, `{"status":{"capacity":{%[1]q:"2"},"allocatable":{%[1]q:"2"}}}`, device)
	// Until then the node is empty, so the autoscaler may replace it.
	s.until("the pod runs", func() bool {
		for _, n := range s.nodes("device") {
			if _, err := s.kube.CoreV1().Nodes().PatchStatus(s.ctx(), n.Name, patch); !apierrors.IsNotFound(err) {
				s.must(err)
			}
		}
		return load{s, "device"}.count() == 1
	})
}
