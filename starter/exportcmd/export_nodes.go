package exportcmd

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/derive"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/patchref"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// exportedNode is a node of an export.
type exportedNode struct {
	Name    string       `json:"name"`
	Group   string       `json:"group"`
	Role    cluster.Role `json:"role"`
	Address string       `json:"address,omitempty"`
	// Private is its address in the cluster's network. The firewall admits what control planes forward only from there.
	Private string `json:"private,omitempty"`
	CloudID string `json:"cloudID,omitempty"`
	// Config says whether it runs the config that the record gives it.
	Config string `json:"config"`
	// Installer is that of the system which a node of a pool runs, or else should run.
	Installer string `json:"installer,omitempty"`
}

// Values of exportedNode.Config.
const (
	configConfirmed = "confirmed"
	configDiffers   = "differs"
	configUnknown   = "unknown"
)

// clusterExport reads a cluster for an export.
type clusterExport struct {
	st  *store.Store
	rec cluster.Record
	via cli.Systems
	// bundle is set by files. read has other objects of the store by their keys.
	bundle secrets.Value
	read   map[string]secrets.Value
	// pool is nil until it has been read.
	pool *cluster.Pool
	// secrets has the values of references in patches; nil until learnSecrets has run.
	secrets map[string]secrets.Value

	nodes   []exportedNode
	unknown []string
}

func (e *clusterExport) unconfirmed(format string, args ...any) {
	e.unknown = append(e.unknown, fmt.Sprintf(format, args...))
}

// exportable refuses a record that has no configs, or two versions of a secret.
func exportable(rec cluster.Record) error {
	name := rec.Ref.Name
	op := "export cluster " + name
	switch r := rec.Rotation; {
	case rec.Phase == cluster.PhaseDeleted:
		return fault.New(fault.NotFound, op, "it is deleted")
	case rec.Phase == cluster.PhaseDeleting, len(rec.Pinned.BaseConfig) == 0:
		return fault.New(fault.Conflict, op, "it is in the phase %s; see: %s", rec.Phase, remedy.Status(name))
	case r != nil:
		return fault.New(fault.Conflict, op, "the rotation of the %s has not finished, so its nodes have two versions of it; first run: %s",
			r.Secret, remedy.ContinueRotation(name, string(r.Secret)))
	}
	return nil
}

// checkUnchanged refuses an export during which an operation has changed what configs are made of.
func (e *clusterExport) checkUnchanged(ctx context.Context) error {
	now, err := runs.ReadRecord(ctx, e.st, e.rec.Ref.Name)
	if err != nil {
		return err
	}
	if was := e.rec; now.Ref != was.Ref || now.Phase != was.Phase || now.Epoch != was.Epoch || now.SpecDigest != was.SpecDigest ||
		now.VersionsAhead != was.VersionsAhead || !slices.Equal(now.Pinned.BaseConfig, was.Pinned.BaseConfig) {
		return fault.New(fault.Conflict, "export cluster "+was.Ref.Name, "it was changed meanwhile, and nothing was written; %s", remedy.Repeat())
	}
	return nil
}

// findExportedNodes lists the nodes of the groups that answer, the members of a pool, and otherwise the recorded control planes. It refuses while
// workers run an operation. Of a released cluster it lists the nodes that it had.
func findExportedNodes(ctx context.Context, a *cli.App, e *clusterExport) (err error) {
	for _, n := range e.rec.Released.Nodes {
		e.addNode(exportedNode{Name: n.Name, Group: n.Group, Role: n.Role, Address: n.Address, Private: n.Private, CloudID: n.CloudID})
	}
	if e.rec.Phase.Managed() {
		var t client.Client
		if t, err = a.Temporal.Dial(ctx); err == nil {
			defer t.Close()
			err = askExportedGroups(ctx, a, t, e)
		}
	}
	if fault.Is(err, fault.Conflict) {
		return err
	}
	switch claimed := e.addClaimedNodes(ctx); {
	case err != nil && claimed:
		e.unconfirmed("an operation may be running: %v", err)
	case err != nil:
		e.unconfirmed("the worker nodes are not listed, and an operation may be running: %v", err)
	}
	if !slices.ContainsFunc(e.nodes, func(n exportedNode) bool { return n.Role == cluster.RoleControlPlane }) {
		for _, n := range e.rec.ControlPlanes {
			e.addNode(exportedNode{Name: n.Name, Group: cluster.ControlPlaneGroup, Role: cluster.RoleControlPlane, Address: n.Address, Private: n.Private})
		}
	}
	if e.rec.Phase == cluster.PhaseCreating || e.rec.Phase == cluster.PhaseFailed {
		e.unconfirmed("the creation or recovery of the cluster has not finished")
	} else if left := outdated.UnfinishedChange(e.rec); len(left) > 0 {
		e.unconfirmed("a change has not finished: %s", strings.Join(left, "; "))
	}
	slices.SortFunc(e.nodes, func(a, b exportedNode) int { return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Name, b.Name)) })
	return nil
}

func askExportedGroups(ctx context.Context, a *cli.App, t client.Client, e *clusterExport) error {
	name := e.rec.Ref.Name
	if why := runs.NoWorkers(ctx, t, a.Queue.Name()); why != "" { // no group would answer, and no operation changes anything
		return fault.New(fault.Unavailable, "ask the node groups", "%s", why)
	}
	if err := a.Queue.CheckUnlocked(ctx, t, name); err != nil {
		return err
	}
	groups := runs.GroupsOf(name, e.rec)
	answers, errs := make([]api.GroupStatus, len(groups)), make([]error, len(groups))
	var all sync.WaitGroup
	for i, g := range groups {
		all.Go(func() { answers[i], errs[i] = runs.GroupOf(ctx, t, g.WorkflowID()) })
	}
	all.Wait()
	for i, g := range answers {
		switch {
		case errs[i] != nil:
			e.unconfirmed("group %s does not answer, so its nodes may be missing: %v", groups[i].Group, connect.Message(errs[i]))
		case g.Adopting:
			e.unconfirmed("group %s has not listed its machines yet, so its nodes may be missing", groups[i].Group)
		}
		for _, m := range g.Members {
			if m.CloudID != "" && m.Phase != api.MemberGone {
				e.addNode(exportedNode{Name: m.Name, Group: groups[i].Group, Role: g.Role, Address: m.Address, Private: m.Private, CloudID: m.CloudID})
			}
		}
	}
	return nil
}

// hostName keeps a machine that people have renamed in the cloud from choosing the path of a file.
var hostName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]*$`)

func (e *clusterExport) addNode(n exportedNode) {
	switch {
	case !hostName.MatchString(n.Name):
		e.unconfirmed("machine %q of group %s is left out: its name is not a host name", n.Name, n.Group)
	case !slices.ContainsFunc(e.nodes, func(o exportedNode) bool { return o.Name == n.Name }):
		n.Config = configUnknown
		e.nodes = append(e.nodes, n)
	}
}

// nodesAtOnce limits the connections of an export. A node that does not answer keeps one for queryTimeout.
const nodesAtOnce = 50

// runningConfigs asks each node for its config.
func (e *clusterExport) runningConfigs(ctx context.Context) ([]secrets.Value, []error) {
	configs, errs := make([]secrets.Value, len(e.nodes)), make([]error, len(e.nodes))
	free := make(chan struct{}, nodesAtOnce)
	var all sync.WaitGroup
	for i, n := range e.nodes {
		if n.Address == "" {
			errs[i] = fault.New(fault.NotYet, "read its config", "its address is not known")
			continue
		}
		free <- struct{}{}
		all.Go(func() {
			defer func() { <-free }()
			ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
			defer cancel()
			if configs[i], errs[i] = e.via.ReadConfig(ctx, e.bundle, n.Address); errs[i] == nil {
				configs[i], _, errs[i] = machineconfig.Texts(configs[i]) // user data may be compressed
			}
			host, _, _ := strings.Cut(derive.ConfiguredHostname(configs[i]), ".")
			if own, _, _ := strings.Cut(n.Name, "."); host != "" && host != own { // addresses are used again
				errs[i] = fault.New(fault.Conflict, "read its config", "node %s answers at its address", host)
			}
			if errs[i] == nil {
				e.nodes[i].Installer = e.runningInstaller(ctx, n)
			}
		})
	}
	all.Wait()
	return configs, errs
}

// configs returns the config of each node: the one that it runs, or else the recorded one. recorded has those that differ, by node.
// Errors: Unavailable when the store does not answer.
func (e *clusterExport) configs(ctx context.Context) (all []derive.ConfiguredNode, recorded map[string]secrets.Value, err error) {
	running, silent := e.runningConfigs(ctx)
	e.learnSecrets(ctx, running)
	recorded = map[string]secrets.Value{}
	for i := range e.nodes {
		n, config := &e.nodes[i], running[i]
		rendered, err := e.render(ctx, n.Role, n.Group, n.Name)
		if err == nil && e.namesAddress(*n, config, silent[i] == nil) {
			rendered, err = machineconfig.WithAddress(rendered, n.Address)
		}
		switch {
		case fault.Is(err, fault.Unavailable):
			return nil, nil, err
		case err != nil && silent[i] != nil:
			e.unconfirmed("node %s has no exported config: %v; %v", n.Name, silent[i], err)
			continue
		case err != nil:
			e.unconfirmed("node %s has the config that it runs, which was not compared with the recorded one: %v", n.Name, err)
		case silent[i] != nil:
			config = rendered
			e.unconfirmed("node %s has the recorded config, and may run another: %v", n.Name, silent[i])
		case sameConfig(config, rendered):
			n.Config = configConfirmed
		default:
			n.Config, recorded[n.Name] = configDiffers, rendered
			e.unconfirmed("node %s has the config that it runs, which differs from recorded/%s.yaml", n.Name, n.Name)
		}
		all = append(all, derive.ConfiguredNode{Name: n.Name, Group: n.Group, Role: n.Role, Config: e.withInstaller(n, config)})
	}
	return all, recorded, nil
}

// namesAddress reports whether the recorded config of a node has its address in machine.certSANs, as activities.Renderer decides it.
// A node that does not answer may need it, and an unneeded name does no harm.
func (e *clusterExport) namesAddress(n exportedNode, running secrets.Value, answers bool) bool {
	switch k, _ := catalog.Named(e.rec.Spec.Cloud.Provider); {
	case !k.Translates:
		return false
	case !answers:
		return n.Address != n.Private
	}
	names, _ := machineconfig.NamesAddress(running, n.Address) // it has been read
	return names
}

func sameConfig(a, b secrets.Value) bool {
	x, errA := machineconfig.Digest(a)
	y, errB := machineconfig.Digest(b)
	return errA == nil && errB == nil && x == y
}

// newNodeConfigs returns for each group the config of one more node. So a group has its patches also if none of its nodes is known.
func (e *clusterExport) newNodeConfigs(ctx context.Context) (all []derive.ConfiguredNode, err error) {
	for _, set := range machineconfig.PatchSets(e.rec.Spec, nil) {
		name := cluster.MachineName(e.rec.Ref.Name, set.Group, "new")
		if slices.ContainsFunc(e.nodes, func(n exportedNode) bool { return n.Name == name }) {
			continue
		}
		switch config, err := e.render(ctx, set.Role, set.Group, name); {
		case fault.Is(err, fault.Unavailable):
			return nil, err
		case err != nil:
			e.unconfirmed("group %s has no config for new nodes: %v", set.Group, err)
		default:
			all = append(all, derive.ConfiguredNode{Name: name, Group: set.Group, Role: set.Role, Config: config})
		}
	}
	return all, nil
}

// learnSecrets takes the values of the references in patches from the configs that nodes run, since only workers can resolve them.
func (e *clusterExport) learnSecrets(ctx context.Context, running []secrets.Value) {
	listed, values := e.rec.Spec.Talos.References, map[string]string{}
	for i, n := range e.nodes {
		if len(values) == len(listed) {
			break
		}
		if outline, err := e.render(ctx, n.Role, n.Group, n.Name); err == nil { // it fails again with the values
			patchref.Learn(values, listed, outline.Reveal(), running[i].Reveal())
		}
	}
	e.secrets = map[string]secrets.Value{}
	for ref, value := range values {
		e.secrets[ref] = secrets.NewValue([]byte(value))
	}
}

// render returns the config that the record gives a node, as activities.Renderer does in a worker.
func (e *clusterExport) render(ctx context.Context, role cluster.Role, group, node string) (secrets.Value, error) {
	req, err := machineconfig.RequestOf(e.rec, e.bundle, role)
	if err != nil {
		return secrets.Value{}, err
	}
	req.Group, req.NodeName, req.Secrets = group, node, e.secrets
	if role == cluster.RoleControlPlane {
		req.Components = e.rec.VersionsAhead
	}
	for _, b := range e.rec.Pinned.BaseConfig {
		if b.Role == role {
			if req.Base, err = e.stored(ctx, cluster.Source{Ref: b.Ref, SHA256: b.SHA256}); err != nil {
				return secrets.Value{}, err
			}
		}
	}
	if install := e.rec.Pinned.InstallPatch(group); install != nil {
		req.Patches = append(req.Patches, cluster.Patch{Field: "the image of group " + group, Body: install})
	}
	for _, p := range e.rec.Spec.PatchesOf(role, group) {
		body, err := e.stored(ctx, *p.Source)
		if err != nil {
			return secrets.Value{}, err
		}
		req.Patches = append(req.Patches, cluster.Patch{Field: p.Field, Body: body.Reveal()})
	}
	own, err := e.ownPatches(ctx, node)
	if err != nil {
		return secrets.Value{}, err
	}
	req.Patches = append(req.Patches, own...)
	out, err := machineconfig.Render(req)
	return out.UserData, err
}

// stored reads an object of the store once, and checks its digest.
func (e *clusterExport) stored(ctx context.Context, src cluster.Source) (secrets.Value, error) {
	if body, ok := e.read[src.Ref]; ok {
		return body, nil
	}
	body, err := e.st.GetBody(ctx, src.Ref, src.SHA256)
	if err == nil {
		e.read[src.Ref] = body
	}
	return body, err
}
