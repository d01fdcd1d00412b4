package adapter

import (
	"context"
	"net/netip"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/compare"
)

// Configs implements activities.MachineConfigs with internal/clients/talos.
type Configs struct{ secrets.Resolver }

// NewBundle implements activities.MachineConfigs.
func (Configs) NewBundle(contract string) (secrets.Value, error) {
	return pki.NewBundle(contract, time.Now())
}

// Base implements activities.MachineConfigs.
func (Configs) Base(rec cluster.Record, bundle secrets.Value, role cluster.Role) (secrets.Value, error) {
	req, err := machineconfig.RequestOf(rec, bundle, role)
	if err != nil {
		return secrets.Value{}, err
	}
	return machineconfig.RenderBase(req)
}

// UserData implements activities.MachineConfigs.
func (Configs) UserData(in activities.UserDataRequest) (secrets.Value, string, error) {
	req, err := machineconfig.RequestOf(in.Record, in.Bundle, in.Role)
	if err != nil {
		return secrets.Value{}, "", err
	}
	req.Base, req.Group, req.NodeName, req.First, req.Gzip = in.Base, in.Group, in.Machine, in.First, in.Gzip
	req.Components, req.Patches, req.Secrets, req.Held = in.Components, in.Bodies, in.Secrets, in.Held
	out, err := machineconfig.Render(req)
	return out.UserData, out.SHA256, err
}

// WithAddress implements activities.MachineConfigs.
func (Configs) WithAddress(config secrets.Value, address string) (secrets.Value, error) {
	return machineconfig.WithAddress(config, address)
}

// NamesAddress implements activities.MachineConfigs.
func (Configs) NamesAddress(config secrets.Value, address string) (bool, error) {
	return machineconfig.NamesAddress(config, address)
}

// NodeSettings implements activities.MachineConfigs.
func (Configs) NodeSettings(userData secrets.Value) (plan.NodeSettings, error) {
	return machineconfig.ReadNode(userData)
}

// Rebase implements activities.MachineConfigs.
func (Configs) Rebase(rec cluster.Record, base secrets.Value, role cluster.Role) (secrets.Value, error) {
	moved, err := machineconfig.Rebase(machineconfig.RenderRequest{Base: base, Spec: rec.Spec, Pinned: rec.Pinned, Role: role})
	if err != nil {
		return moved, err
	}
	return machineconfig.ReplaceAdmins(moved, rec.Spec, rec.Former.Admins)
}

// WithAdmins implements activities.MachineConfigs.
func (Configs) WithAdmins(config secrets.Value, spec cluster.Spec, former []string) (secrets.Value, error) {
	return machineconfig.ReplaceAdmins(config, spec, former)
}

// Digest implements activities.MachineConfigs.
func (Configs) Digest(config secrets.Value) (string, error) { return machineconfig.Digest(config) }

// Patches implements activities.MachineConfigs.
func (Configs) Patches(ctx context.Context, rec cluster.Record, want cluster.Spec, from activities.ExistingCluster) ([]live.GroupConfig, error) {
	return compare.Patches(ctx, rec, want, from)
}

// NeedsReboot implements activities.MachineConfigs.
func (Configs) NeedsReboot(from, to secrets.Value, version string) (bool, error) {
	return compare.NeedsReboot(from, to, version)
}

// KeepsAPI implements activities.MachineConfigs.
func (Configs) KeepsAPI(from, to secrets.Value, version string) (bool, error) {
	return compare.KeepsAPI(from, to, version)
}

// ExtensionSettingsDiffer implements activities.MachineConfigs.
func (Configs) ExtensionSettingsDiffer(a, b secrets.Value) (bool, error) {
	return machineconfig.ExtensionSettingsDiffer(a, b)
}

// Fit implements activities.MachineConfigs.
func (Configs) Fit(running, wanted secrets.Value, encrypted map[string]bool) (secrets.Value, []string, error) {
	return compare.Fit(running, wanted, encrypted)
}

// WithNetwork implements activities.MachineConfigs.
func (Configs) WithNetwork(config, of secrets.Value) (secrets.Value, bool, error) {
	return machineconfig.WithNetwork(config, of)
}

// Images implements activities.MachineConfigs.
func (Configs) Images(config secrets.Value) (live.Images, error) {
	return machineconfig.ReadImages(config)
}

// InlineManifests implements activities.MachineConfigs.
func (Configs) InlineManifests(config secrets.Value) (secrets.Value, error) {
	return machineconfig.InlineManifests(config)
}

// UsesDiscovery implements activities.MachineConfigs.
func (Configs) UsesDiscovery(config secrets.Value) (bool, error) {
	return machineconfig.UsesDiscovery(config)
}

// MissingLink implements activities.MachineConfigs.
func (Configs) MissingLink(config secrets.Value, subnet netip.Prefix, links []live.Link, mayRename bool) (string, error) {
	return machineconfig.MissingLink(config, subnet, links, mayRename)
}

// UsesDefaultTime implements activities.MachineConfigs.
func (Configs) UsesDefaultTime(config secrets.Value) (bool, error) {
	return machineconfig.UsesDefaultTime(config)
}

// UnknownTo implements activities.MachineConfigs.
func (Configs) UnknownTo(config secrets.Value, version string) ([]string, error) {
	return machineconfig.UnknownTo(config, version)
}

// BootstrapImages implements activities.MachineConfigs.
func (Configs) BootstrapImages(config secrets.Value, version string) (live.BootstrapImages, error) {
	return machineconfig.PredictBootstrapImages(config, version)
}
