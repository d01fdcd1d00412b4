package drift

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
)

// CompareObjectsInput names a cluster.
type CompareObjectsInput struct {
	Ref cluster.Ref `json:"ref"`
	// ControlPlanes are asked for the manifests that Talos renders.
	ControlPlanes []wire.UpgradeTarget `json:"controlPlanes,omitempty"`
}

// CompareObjectsResult says how the objects in a cluster differ from its record.
type CompareObjectsResult struct {
	Differences []driftplan.Difference `json:"differences,omitempty"`
	// Unknown says what could not be compared, and why.
	Unknown []string `json:"unknown,omitempty"`
	// Omitted counts the differences beyond the size limit.
	Omitted int `json:"omitted,omitempty"`
	// OmittedTolerated counts those of them that are tolerated.
	OmittedTolerated int `json:"omittedTolerated,omitempty"`
}

// CompareObjects compares the labels and taints of nodes, the objects of the spec's manifests and of those that Talos
// renders, and the spec's Secrets with the record. It changes nothing: the API server computes what would change. Errors:
// those of the Kubernetes API when it does not answer.
func (d *Drift) CompareObjects(ctx context.Context, in CompareObjectsInput) (CompareObjectsResult, error) {
	defer attempt.Heartbeat(ctx, "comparing objects with the record")()
	api, rec, err := d.Kube.API(ctx, in.Ref)
	if err != nil {
		return CompareObjectsResult{}, err
	}
	nodes, err := d.Kube.List(ctx, wire.KubeTarget{Ref: in.Ref}, api)
	if err != nil {
		return CompareObjectsResult{}, err
	}
	c := &objectComparison{Drift: d, api: api, rec: rec}
	for _, n := range nodes {
		if group := groupOfNode(rec, n.Name); group != "" {
			c.add(driftplan.NodeObjectDrift(n.Name, rec.Spec, group, n.Labels, n.Taints)...)
			c.taints(ctx, group, n)
		}
	}
	for _, m := range rec.Spec.Manifests {
		c.manifest(ctx, m)
	}
	for _, a := range rec.Spec.Addons {
		if !rec.LacksAddon(a.Name) { // that is a difference of its own
			c.addon(ctx, a)
		}
	}
	for _, s := range rec.Spec.Secrets {
		c.secret(ctx, s)
	}
	c.bootstrap(ctx, in)
	return c.out, ctx.Err()
}

// objectComparison compares the objects of a cluster, one manifest after the other. What fails is not known.
type objectComparison struct {
	*Drift
	api activities.KubeAPI
	rec cluster.Record
	out CompareObjectsResult
}

func (c *objectComparison) add(found ...driftplan.Difference) {
	for _, d := range found {
		if len(c.out.Differences) >= wire.MostObjects {
			if c.out.Omitted++; d.Tolerated {
				c.out.OmittedTolerated++
			}
			continue
		}
		d.What = wire.Clip(d.What)
		c.out.Differences = append(c.out.Differences, d)
	}
}

func (c *objectComparison) unknown(what string, err error) {
	c.out.Unknown = append(c.out.Unknown, wire.Clip(what+": "+err.Error()))
}

// taints lists those that a node has again. People may have set them, so they are removed only on request.
func (c *objectComparison) taints(ctx context.Context, group string, n live.KubeNode) {
	switch former, err := c.formerTaints(ctx, c.rec, group, n); {
	case err != nil:
		c.unknown("the taints of node "+n.Name, err)
	case len(former) > 0:
		c.add(driftplan.Difference{
			Where: "node " + n.Name, What: "has the taint " + plan.TaintsText(former) + ", which its group no longer has",
			Remedy: driftplan.RemedyReapply, Tolerated: true, Check: plan.CheckTaints,
		})
	}
}

// manifest compares the objects of a manifest. People and controllers may have changed them for good reasons, so they
// are corrected only on request.
func (c *objectComparison) manifest(ctx context.Context, m cluster.Manifest) {
	name := "manifest " + m.Name
	body, err := manifestact.ReadManifest(ctx, c.Store, c.rec.Ref, m)
	if err != nil {
		c.unknown(name, err)
		return
	}
	changes, err := c.api.DiffManifests(ctx, m.Name, body.Reveal())
	if err != nil {
		c.unknown(name, err)
	}
	c.objects(name+", ", driftplan.Difference{Remedy: driftplan.RemedyReapply, Manifest: m.Name, Check: plan.CheckManifests}, changes)
}

// addon is manifest for the release of an addon.
func (c *objectComparison) addon(ctx context.Context, a cluster.Addon) {
	var changes []live.ObjectChange
	r, err := addons.ReadRelease(ctx, c.Store, c.rec, c.rec.Spec, a)
	if err == nil {
		changes, err = c.api.CompareRelease(ctx, r)
	}
	if err != nil {
		c.unknown("addon "+a.Name, err)
	}
	c.objects("addon "+a.Name+", ", driftplan.Difference{Remedy: driftplan.RemedyReapply, Check: plan.CheckAddons}, changes)
}

// objects adds the objects that would be created or changed. Controllers set fields, and delete Jobs and Pods that have ended.
func (c *objectComparison) objects(of string, base driftplan.Difference, changes []live.ObjectChange) {
	for _, o := range changes {
		d := base
		d.Where = of + o.String()
		switch o.Change {
		case live.ChangeCreated:
			d.What, d.Tolerated, d.Manifest = "is missing", cluster.RunsOnce(o.Kind), ""
		case live.ChangeChanged:
			d.What, d.Tolerated = "differs in "+strings.Join(wire.FirstOf(o.Fields, wire.ShownFields), ", "), true
		default:
			continue
		}
		c.add(d)
	}
}

// secret compares one key of a Secret. If its reference cannot be read, only the Secret itself is looked for: the
// reference is needed for a change, not to keep the cluster.
func (c *objectComparison) secret(ctx context.Context, s cluster.KubeSecret) {
	object := map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": map[string]string{"namespace": s.Namespace, "name": s.Name}}
	value, err := activities.SecretValues{Secrets: c.Secrets, Clouds: c.Clouds, Store: c.Store, Ref: c.rec.Ref, Spec: c.rec.Spec}.Of(ctx, s)
	switch {
	case fault.Is(err, fault.Unavailable, fault.RateLimited):
		c.unknown("Secret "+activities.SecretName(s), err)
		return
	case fault.Is(err, fault.NotFound) && fault.ReasonOf(err) == fault.NotIssued:
		c.add(driftplan.Difference{
			Where: "Secret " + s.Namespace + "/" + s.Name, What: "is outdated: " + fault.MessageOf(err),
			Remedy: driftplan.RemedyReapply, Check: plan.CheckSecrets,
		})
		return
	case err == nil:
		object["data"] = map[string][]byte{s.Key: bytes.TrimRight(value.Reveal(), "\r\n")} // as EnsureSecret sets it
	}
	body, err := json.Marshal(object)
	if err != nil {
		c.unknown("Secret "+activities.SecretName(s), fault.New(fault.Internal, "compare", "its value cannot be encoded"))
		return
	}
	changes, err := c.api.DiffManifests(ctx, "secrets", body)
	if err != nil {
		c.unknown("Secret "+activities.SecretName(s), err)
		return
	}
	for _, o := range changes {
		d := driftplan.Difference{Where: "Secret " + s.Namespace + "/" + s.Name, What: "is missing", Remedy: driftplan.RemedyReapply, Check: plan.CheckSecrets}
		if o.Change == live.ChangeChanged {
			d.What, d.Tolerated = "has another value of "+s.Key, true
		}
		// A manifest may have other fields of the same Secret.
		ofKey := slices.ContainsFunc(o.Fields, func(f string) bool { return f == "data" || f == "data."+s.Key || f == "data["+s.Key+"]" })
		if o.Change == live.ChangeCreated || o.Change == live.ChangeChanged && ofKey {
			c.add(d)
		}
	}
}

// bootstrap compares the objects that Talos renders. Every upgrade applies them, and keeps what others have changed.
func (c *objectComparison) bootstrap(ctx context.Context, in CompareObjectsInput) {
	if len(in.ControlPlanes) == 0 {
		return
	}
	const what = "the manifests that Talos renders"
	manifest, node, _, err := manifestact.CurrentBootstrap(ctx, c.Store, c.Configs, c.Machines,
		manifestact.SyncBootstrapInput{Ref: in.Ref, Nodes: in.ControlPlanes})
	if err != nil {
		c.unknown(what, err)
		return
	}
	if node == "" {
		return // the nodes differ, which is listed
	}
	changes, err := c.api.Bootstrap(ctx, manifest.Reveal(), live.BootstrapOptions{DryRun: true})
	if err != nil {
		c.unknown(what, err)
	}
	c.objects("", driftplan.Difference{Remedy: driftplan.RemedyApply, Correctable: true}, changes)
}

// groupOfNode returns the group of a node, empty for nodes of other origin and of groups that the spec lacks.
func groupOfNode(rec cluster.Record, node string) string {
	group := rec.GroupOfNode(node)
	if group == cluster.ControlPlaneGroup || slices.ContainsFunc(rec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == group }) {
		return group
	}
	return ""
}
