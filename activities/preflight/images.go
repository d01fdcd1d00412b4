package preflight

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// sizeTimeout limits reading the size of an installer, so that a registry that only nodes can reach
// does not delay the pre-flight.
const sizeTimeout = 15 * time.Second

// Disk space of images on a node. A pull needs space for the download and the unpacked layers, since
// the download is deleted only when all layers are unpacked.
const (
	// unpacked is the size of an unpacked installer relative to its download, at most: it consists
	// mostly of a kernel and an initramfs, which are compressed.
	unpacked = 2
	// unknownInstaller is the estimated download of an installer whose size cannot be read: without
	// extensions it has between 100 and 200 MiB, and GPU drivers have as much again.
	unknownInstaller = 300 << 20
	// componentImage is the estimated space of one image of Kubernetes, downloaded and unpacked: the
	// API server, the largest that Kubernetes publishes, has about 30 MiB to download and 100
	// unpacked, and the kubelet's image for Talos is larger because of the tools in it.
	componentImage = 256 << 20
)

// Number of images that a node pulls for a Kubernetes version: kubelet and kube-proxy, and those of the
// static pods on control planes.
const (
	workerImages       = 2
	controlPlaneImages = 5
)

// diskReserve is the free part of a disk, in percent, below which a kubelet with its defaults
// deletes unused images and evicts pods. The threshold for images applies also where they share a file system with pods, as on Talos.
//
// Source: imagefs.available in DefaultEvictionHard of Kubernetes' pkg/kubelet/eviction.
const diskReserve = 15

// installer is an installer image that nodes pull during the upgrade.
type installer struct {
	image  string
	groups []string // whose nodes pull it
	nodes  []string // their names
	custom bool     // an entry of the pool names it
	bytes  int64    // to download
	// why is the reason why bytes is an estimate; empty when it comes from the registry.
	why string
}

func (i installer) isFor(t wire.UpgradeTarget) bool { return slices.Contains(i.nodes, t.Node.Name) }

// images checks that the factory has the installers of all stages and groups, and reads their sizes.
func (c *findings) images(ctx context.Context) {
	all := c.pulled()
	for i := range all {
		one := &all[i]
		if one.custom { // the worker calls no registry that a spec names, and a node pulls its installer before its drain
			one.bytes, one.why = unknownInstaller, "it is not from the Image Factory"
			continue
		}
		err := c.Factory.CheckInstaller(ctx, one.image)
		if err == nil {
			one.bytes, one.why = c.sized(ctx, one.image)
			continue
		}
		one.bytes, one.why = unknownInstaller, "there is none"
		whose := ""
		if _, own := c.in.Last.Pinned.OwnImageOf(one.nodes[0]); own {
			whose = " of " + wire.Listed(one.nodes)
		} else if !slices.Contains(one.groups, cluster.ControlPlaneGroup) {
			whose = " of " + strings.Join(one.groups, " and ")
		}
		c.problem("images", "%s%s: %v; check the schematic and the version, and that the Image Factory is reachable", one.image, whose, err)
	}
	c.installers = all
}

// unsigned returns the signed installers with which the operator has to upgrade a node with secure
// boot, in their order; none when it runs the last one.
func (c *findings) unsigned(t wire.UpgradeTarget, f live.NodeFacts) []string {
	var out []string
	if !f.SecureBoot {
		return nil
	}
	for _, i := range c.installers {
		if !i.isFor(t) {
			continue
		}
		out = append(out, strings.Replace(i.image, "-installer/", "-installer-secureboot/", 1))
		if strings.HasSuffix(i.image, "/"+f.Schematic+":"+f.Version) || i.custom && cluster.ParseInstaller(i.image).Installs(f.Version) {
			out = nil // the node runs this one
		}
	}
	return out
}

// pulled returns the installers that nodes pull during the upgrade, each once.
func (c *findings) pulled() []installer {
	var out []installer
	add := func(image string, t wire.UpgradeTarget) {
		if image == "" {
			return
		}
		image = c.after().InstallerFor(t.Node.Name, image)
		i := slices.IndexFunc(out, func(o installer) bool { return o.image == image })
		if i < 0 {
			own, _ := c.in.Last.Pinned.OwnImageOf(t.Node.Name)
			i, out = len(out), append(out, installer{image: image, custom: own.Installer != ""})
		}
		if !slices.Contains(out[i].groups, t.Group) {
			out[i].groups = append(out[i].groups, t.Group)
		}
		out[i].nodes = append(out[i].nodes, t.Node.Name)
	}
	for _, s := range c.in.Stages {
		for _, t := range c.in.Nodes {
			if s.Kind == upgradeplan.StageTalos {
				add(c.installerOf(s.To, t), t)
			}
		}
	}
	// A group's own extensions may also change in a stage that changes Kubernetes only.
	for _, t := range c.in.Nodes {
		if last := c.in.Last.Pinned.ForNode(t.Group, t.Node.Name); len(out) > 0 && last.Schematic != c.rec.Pinned.ForNode(t.Group, t.Node.Name).Schematic {
			add(last.InstallerImage, t)
		}
	}
	return out
}

// installerOf returns the installer of a node for the versions of a stage. It is named like the last
// one, since all come from one factory and are for one platform. A group with a schematic of its own
// keeps that until the last stage, and a machine gets its own image in the first.
func (c *findings) installerOf(to plan.Versions, t wire.UpgradeTarget) string {
	last := c.in.Last.Pinned.ForNode(t.Group, t.Node.Name)
	own, hasOwn := c.in.Last.Pinned.OwnImageOf(t.Node.Name)
	name, found := strings.CutSuffix(last.InstallerImage, last.Schematic+":"+last.TalosVersion)
	switch {
	case to.Talos == "" || to.Schematic == "" || to == activities.VersionsOf(c.in.Last.Pinned):
		return last.InstallerImage
	case own.Installer != "":
		return cluster.ParseInstaller(own.Installer).For(to.Talos)
	case !found:
		return last.InstallerImage
	case hasOwn:
		return name + own.Schematic + ":" + to.Talos
	}
	for _, g := range c.rec.Spec.NodeGroups {
		if g.Name == t.Group && g.Image == "" && len(g.Talos().Contents()) > 0 {
			to.Schematic = c.rec.Pinned.ForGroup(t.Group).Schematic
		}
	}
	return name + to.Schematic + ":" + to.Talos
}

// sized returns the download size of an installer; why is as in installer.
func (c *findings) sized(ctx context.Context, image string) (n int64, why string) {
	bounded, cancel := attempt.Within(ctx, sizeTimeout)
	defer cancel()
	n, err := c.Inspect.InstallerBytes(bounded, image)
	if err != nil {
		return unknownInstaller, err.Error()
	}
	return n, ""
}

// need returns the disk space that the images of the upgrade need on a node, and its parts. The
// installers of several stages are added, since Talos does not delete unused images at once.
func (c *findings) need(t wire.UpgradeTarget) (int64, string) {
	var out int64
	var parts []string
	part := func(n int64, what string) {
		out += n
		parts = append(parts, fmt.Sprintf("%d for %s", mebi(n), what))
	}
	for _, i := range c.installers {
		if !i.isFor(t) {
			continue
		}
		_, tag, _ := strings.Cut(i.image[strings.LastIndex(i.image, "/")+1:], ":")
		what := "the installer of " + tag
		if i.why != "" {
			what += ", by estimate"
		}
		part(i.bytes*(1+unpacked), what)
	}
	images := workerImages
	if t.Role == cluster.RoleControlPlane {
		images = controlPlaneImages
	}
	for _, s := range c.in.Stages {
		if s.Kind == upgradeplan.StageKubernetes {
			part(int64(images)*componentImage, fmt.Sprintf("%d images of Kubernetes %s, by estimate", images, s.To.Kubernetes))
		}
	}
	return out, strings.Join(parts, ", ")
}

// room checks that a node has enough disk space for the images of the upgrade.
func (c *findings) room(t wire.UpgradeTarget, free, disk int64) {
	need, parts := c.need(t)
	const do = "free up space (it is shared by images, logs and emptyDir volumes), or give its group a larger disk and replace the node"
	switch {
	case free < 0:
	case free < need:
		c.problem(t.Node.Name, "has %d MiB free for images, but this upgrade needs %d (%s): %s", free>>20, mebi(need), parts, do)
	case free-need < disk/100*diskReserve:
		c.warning(t.Node.Name,
			"has %d MiB free for images; after the %d of this upgrade, less than %d%% of the disk is free, "+
				"which is the kubelet's default eviction threshold: %s",
			free>>20, mebi(need), diskReserve, do)
	}
}

// mebi converts bytes to MiB, rounded up.
func mebi(n int64) int64 { return (n + 1<<20 - 1) >> 20 }
