package exportcmd

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// addClaimedNodes adds the cluster's members of a pool, and reports whether it has read them. The store knows them without any group.
func (e *clusterExport) addClaimedNodes(ctx context.Context) bool {
	if !e.rec.Spec.Cloud.HasPool() {
		return false
	}
	claims, err := e.st.Claims().All(ctx)
	if err != nil {
		e.unconfirmed("the claims of the pool's machines cannot be read: %v", err)
		return false
	}
	for _, c := range claims {
		if u := c.Use; c.State == cluster.ClaimMember && u.Cluster == e.rec.Ref {
			e.addNode(exportedNode{Name: c.Name, Group: u.Group, Role: u.Role, Address: u.Address, Private: u.Private})
		}
	}
	return true
}

// runningInstaller asks a node of a pool for its system. It is empty on a cloud, and if that is not known.
func (e *clusterExport) runningInstaller(ctx context.Context, n exportedNode) string {
	if !catalog.Of(e.rec.Spec.Cloud).Installs {
		return ""
	}
	h, err := e.via.ReadHardware(ctx, e.bundle, n.Address)
	if err != nil || h.Maintenance {
		return ""
	}
	return live.RunningInstaller(e.rec, n.Group, n.Name, h)
}

// withInstaller returns the config of a pool's node with the installer of its system. The node's own keeps that of its first installation.
func (e *clusterExport) withInstaller(n *exportedNode, config secrets.Value) secrets.Value {
	if !catalog.Of(e.rec.Spec.Cloud).Installs {
		return config
	}
	if n.Installer == "" {
		n.Installer = e.rec.InstallerFor(n.Name, e.rec.Pinned.ForNode(n.Group, n.Name).InstallerImage)
		if record := e.rec.Nodes[n.Name]; record.Imported.CountsAs != "" { // it may still run the system of its import
			h := live.Hardware{Version: e.rec.Pinned.TalosVersion}
			if image := live.RunningInstaller(e.rec, n.Group, n.Name, h); cluster.ParseInstaller(image).IsCustom() {
				n.Installer = image
			}
		}
		if n.Config != configUnknown { // otherwise its silence is reported
			e.unconfirmed("node %s has the recorded installer, and may run another", n.Name)
		}
	}
	named, err := machineconfig.WithInstaller(config, n.Installer)
	if err != nil {
		e.unconfirmed("the config of node %s may name an older installer: %v", n.Name, err)
		return config
	}
	return named
}

// ownPatches returns the patches that the recorded pool has for a machine; none on a cloud.
func (e *clusterExport) ownPatches(ctx context.Context, name string) ([]cluster.Patch, error) {
	if !e.rec.Spec.Cloud.HasPool() {
		return nil, nil
	}
	if e.pool == nil {
		body, err := e.stored(ctx, e.rec.Spec.Cloud.Pool)
		if err != nil {
			return nil, err
		}
		pool, err := decode.StoredPool(body.Reveal())
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, "read the pool", err)
		}
		e.pool = &pool
	}
	machine, _ := e.pool.Named(name)
	return machine.OwnPatches(), nil
}
