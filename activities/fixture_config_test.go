package activities

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Check is the checker of a fixture: it knows no version below v1.13.
func (s *clusterFixture) Check(_ context.Context, c cluster.Cluster) (cluster.Cluster, string, error) {
	if s.checkErr != nil {
		return cluster.Cluster{}, "", s.checkErr
	}
	n := c.Normalise()
	return n, n.Digest(), nil
}

// fixtureFactory is the Image Factory of a fixture.
type fixtureFactory struct{ *clusterFixture }

func (f fixtureFactory) Pin(_ context.Context, spec cluster.Spec, os cluster.Talos, _ string, _ cloud.Capabilities) (cluster.Pinned, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.frozen++
	schematic := os.Schematic
	if schematic == "" {
		schematic = schematicA
		if len(os.Extensions) != 1 {
			schematic = schematicB
		}
	}
	v := os.Version
	return cluster.Pinned{
		Contract: "v9.9", TalosVersion: v, KubernetesVersion: spec.Kubernetes.Version, Schematic: schematic,
		Image: schematic[:1] + "-" + v, ImageURL: "https://factory/" + schematic[:1] + v, InstallerImage: "factory/fake-installer/" + schematic + ":" + v,
	}, f.resolveErr
}

func (fixtureFactory) BuildImage(context.Context, string) error { return nil }

func (fixtureFactory) ExtensionLabels(context.Context, string, []string) ([]cluster.Tag, error) {
	return nil, nil
}

func (f fixtureFactory) CheckInstaller(_ context.Context, image string) error {
	f.called("installer %s", image)
	if f.installers != nil && !slices.Contains(f.installers, image) {
		return fault.New(fault.Invalid, "look for the installer", "the factory has none")
	}
	return nil
}

func (s *clusterFixture) Rules(context.Context) (plan.VersionRules, error) {
	return plan.VersionRules{Talos: []plan.TalosRule{{Minor: "1.12"}, {Minor: "1.13"}, {Minor: "1.14"}}}, nil
}

// Open opens the one cloud of a fixture.
func (s *clusterFixture) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return &groupFixture{flavors: []cloud.Flavor{{Name: "small"}}, machines: s.machines, listErr: s.cloudErr}, "acc", nil
}

// fixtureConfigs renders configs that contain the names of their sources.
type fixtureConfigs struct{ *clusterFixture }

func (c fixtureConfigs) NewBundle(string) (secrets.Value, error) {
	return secrets.Value{}, errors.New("no new bundle is ever made")
}

func (c fixtureConfigs) Base(cluster.Record, secrets.Value, cluster.Role) (secrets.Value, error) {
	return secrets.Value{}, errors.New("no base is ever made anew")
}

func (c fixtureConfigs) NodeSettings(secrets.Value) (plan.NodeSettings, error) {
	return plan.NodeSettings{Taints: c.registers}, nil
}

func (c fixtureConfigs) UserData(req UserDataRequest) (secrets.Value, string, error) {
	var patches []string
	for _, b := range req.Bodies {
		if strings.Contains(string(b.Body), "bad") || req.First && strings.Contains(string(b.Body), "VolumeConfig") {
			return secrets.Value{}, "", fault.New(fault.Invalid, "render", "%s: does not fit", b.Field)
		}
		patches = append(patches, string(b.Body))
	}
	text := fmt.Sprintf("%s|%s|%s|%+v|%s", req.Base.Reveal(), req.Machine, strings.Join(patches, ","), req.Components, canary)
	return secrets.NewValue([]byte(text)), cluster.Digest([]byte(text)), nil
}

func (c fixtureConfigs) Rebase(rec cluster.Record, base secrets.Value, _ cluster.Role) (secrets.Value, error) {
	kind := strings.Fields(string(base.Reveal()))[1]
	return secrets.NewValue(fmt.Appendf(nil, "%s %s %s %s", canary, kind, rec.Pinned.TalosVersion, rec.Pinned.KubernetesVersion)), nil
}

func (c fixtureConfigs) Digest(config secrets.Value) (string, error) {
	return cluster.Digest(config.Reveal()), nil
}

func (fixtureConfigs) Patches(context.Context, cluster.Record, cluster.Spec, ExistingCluster) ([]cluster.GroupConfig, error) {
	return nil, nil
}

func (fixtureConfigs) NeedsReboot(_, _ secrets.Value, _ string) (bool, error) { return false, nil }

func (fixtureConfigs) Fit(_, wanted secrets.Value, _ map[string]bool) (secrets.Value, []string, error) {
	return wanted, nil, nil
}

// WithFirewall has another firewall while access of administrators is removed, until a node has tried it.
func (c fixtureConfigs) WithFirewall(config, _ secrets.Value) (secrets.Value, bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	const alone = "the new firewall"
	return secrets.NewValue([]byte(alone)), len(c.rec.FormerAdmins) > 0 && string(config.Reveal()) != cluster.Digest([]byte(alone)), nil
}

func (c fixtureConfigs) Images(config secrets.Value) (cluster.Images, error) {
	fields := strings.Fields(strings.SplitN(string(config.Reveal()), "|", 2)[0])
	v := fields[3]
	if strings.Contains(string(config.Reveal()), "pin-kubelet") {
		return cluster.Images{Kubelet: "kubelet:v1.30.0"}, nil
	}
	out := cluster.Images{Kubelet: "kubelet:" + v + "-slim"}
	if fields[1] == "base-cp" {
		out.APIServer, out.ControllerManager, out.Scheduler = "api:"+v, "cm:"+v, "sched:"+v
	}
	return out, nil
}
