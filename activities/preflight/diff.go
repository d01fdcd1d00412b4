package preflight

import (
	"context"
	"fmt"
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
	"github.com/ichor-project/ichor/internal/secrets"
)

// DiffUpgradeManifestsInput names the manifests of an upgrade.
type DiffUpgradeManifestsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Stage is the last stage of the upgrade. Before are the manifests of the current spec.
	Stage  wire.PinnedStage   `json:"leg"`
	Before []cluster.Manifest `json:"before,omitempty"`
	// Nodes are the control planes to ask for the manifests that Talos renders.
	Nodes []wire.UpgradeTarget `json:"nodes,omitempty"`
	// ConfigChanged means that machine configs differ in more than versions.
	ConfigChanged bool `json:"configChanged,omitempty"`
}

// DiffUpgradeManifests returns the changes that the manifests of an upgrade would make, by dry runs
// at the API server. It changes nothing. The manifests of a Talos version are known only when a
// node runs it, so the comparison uses those of a running control plane with the images of the new
// version, and a note says so. Errors that a repetition cannot resolve become notes, too.
func (p *Preflight) DiffUpgradeManifests(ctx context.Context, in DiffUpgradeManifestsInput) (wire.DiffUpgradeManifestsResult, error) {
	defer attempt.Heartbeat(ctx, "comparing manifests")()
	var out wire.DiffUpgradeManifestsResult
	api, rec, err := p.Kube.API(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	runs := &dryRuns{out: &out, in: in, rec: rec}
	for _, m := range activities.ChangedManifests(in.Before, in.Stage.Spec.Manifests) {
		body, err := manifestact.ReadManifest(ctx, p.Store, in.Ref, m)
		if err != nil {
			return out, err
		}
		changes, err := api.DiffManifests(ctx, m.Name, body.Reveal())
		if err := out.Note(err, "manifest "+m.Name+" is not compared in full"); err != nil {
			return out, err
		}
		runs.add("manifest "+m.Name, changes, err)
		out.Add(&out.Changes, changes)
		for _, c := range changes {
			if c.Change == live.ChangeUnchanged && len(out.Same) < wire.MostObjects {
				out.Same = append(out.Same, c.String())
			}
		}
	}
	if err := p.diffAddons(ctx, api, runs); err != nil {
		return out, err
	}
	err = p.diffBootstrap(ctx, in, api, runs)
	runs.judge()
	return out, err
}

// diffAddons makes dry runs of the releases that a spec changes or lacks.
func (p *Preflight) diffAddons(ctx context.Context, api activities.KubeAPI, runs *dryRuns) error {
	type action func(context.Context, cluster.Release, cluster.ReleaseOptions, func(string)) ([]live.ObjectChange, error)
	rec, spec, out := runs.rec, runs.in.Stage.Spec, runs.out
	diff := func(r cluster.Release, do action) error {
		own, _ := spec.Addon(r.Name)
		changes, err := do(ctx, r, cluster.ReleaseOptions{DryRun: true, Coming: addons.APIsOfOthers(runs.addons(), own)}, nil)
		runs.add("addon "+r.Name, changes, err)
		if fault.Is(err, fault.Invalid) {
			out.Failing = append(out.Failing, wire.FailedAddon(r.Name, fmt.Sprintf("%.1500s", err)))
		}
		if err != nil || len(changes) == 0 && r.Digest == "" { // an earlier Ichor has made no release
			return out.Note(err, "addon "+r.Name+" is not compared")
		}
		for i := range changes {
			changes[i].Addon = r.Name
		}
		out.Addons = append(out.Addons, r.Name)
		out.Add(&out.Changes, changes)
		return nil
	}
	for _, a := range runs.addons() {
		r, err := addons.ReadRelease(ctx, p.Store, rec, spec, a)
		if err == nil {
			err = diff(r, api.InstallRelease)
		}
		if err != nil {
			return err
		}
	}
	for _, f := range cluster.FormerAddons(rec, spec) {
		r, err := addons.FormerRelease(ctx, p.Store, rec, spec, f)
		if err == nil && r.Namespace != "" {
			err = diff(r, api.UninstallRelease)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// diffBootstrap compares the manifests that a control plane renders.
func (p *Preflight) diffBootstrap(ctx context.Context, in DiffUpgradeManifestsInput, api activities.KubeAPI, runs *dryRuns) error {
	out := runs.out
	if len(in.Nodes) == 0 {
		return nil
	}
	r, bundle, err := activities.OpenRenderer(ctx, p.Store, p.Configs, in.Ref, &in.Stage)
	if err != nil {
		return err
	}
	manifest, node, facts, err := p.firstRendering(ctx, bundle, in.Nodes)
	if fault.KindOf(err) != "" { // the rest of the comparison is useful without it
		out.Notes = append(out.Notes, wire.Clip("the manifests of Talos are not compared, since no control plane returned them: "+err.Error()))
		return nil
	}
	config, err := r.Outline(ctx, node.Role, node.Group, node.Node.Name)
	if err != nil {
		return err
	}
	if err := out.Note(p.diffDaemonSets(ctx, api, config, runs), "DaemonSets that tolerate control planes are not compared"); err != nil {
		return err
	}
	if in.ConfigChanged {
		if err := p.tryInline(ctx, api, config, runs); err != nil {
			return err
		}
	}
	images, err := p.Configs.BootstrapImages(config, in.Stage.Pinned.TalosVersion)
	if err != nil {
		return err
	}
	changes, err := api.Bootstrap(ctx, manifest.Reveal(), live.BootstrapOptions{DryRun: true, Images: byRepository(images)})
	if err := out.Note(err, "not all manifests of Talos are compared"); err != nil {
		return err
	}
	out.Add(&out.Bootstrap, changes)
	out.Notes = append(out.Notes, bootstrapNotes(node.Node.Name, facts.Version, in, images)...)
	return nil
}

// diffDaemonSets adds the DaemonSets that would have to follow the admission policy, by the config of a control plane.
func (p *Preflight) diffDaemonSets(ctx context.Context, api activities.KubeAPI, config secrets.Value, runs *dryRuns) error {
	spec, out := runs.in.Stage.Spec, runs.out
	if spec.ControlPlane.Namespaces == "" {
		return nil
	}
	security, err := manifestact.ReservedBy(p.Configs, spec, config)
	if err != nil {
		return err
	}
	misplaced, _, err := api.MisplacedDaemonSets(ctx, security)
	for _, set := range misplaced {
		namespace, name, _ := strings.Cut(set, "/")
		out.Add(&out.Changes, []live.ObjectChange{{
			APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: namespace, Name: name, Change: live.ChangeChanged,
			Fields: []string{"spec.template.spec.affinity"},
		}})
	}
	if len(misplaced) > 0 {
		out.Doubts = append(out.Doubts, plan.Refusal{
			Field: "spec.controlPlane.namespaces",
			Reason: wire.Clip("these DaemonSets get another node affinity, which restarts their pods on all nodes, and waits for the maintenance window " +
				"and approval: " + strings.Join(wire.FirstOf(misplaced, wire.MostNames), ", ")),
		})
	}
	return err
}

// tryInline makes a dry run of the inline manifests of a machine config, which no node renders before it has that config.
func (p *Preflight) tryInline(ctx context.Context, api activities.KubeAPI, config secrets.Value, runs *dryRuns) error {
	inline, err := p.Configs.InlineManifests(config)
	if err != nil || len(inline.Reveal()) == 0 {
		return err
	}
	changes, err := api.Bootstrap(ctx, inline.Reveal(), live.BootstrapOptions{DryRun: true})
	if err := runs.out.Note(err, "not all inline manifests are compared"); err != nil {
		return err
	}
	runs.add("inline manifests", changes, err)
	return nil
}

// firstRendering returns the manifests and the facts of the first control plane that answers, or the
// error of the last one.
func (p *Preflight) firstRendering(
	ctx context.Context, bundle secrets.Value, nodes []wire.UpgradeTarget,
) (manifest secrets.Value, t wire.UpgradeTarget, f live.NodeFacts,
	err error,
) {
	for _, t = range nodes {
		if f, err = activities.ReadFacts(ctx, p.Machines, bundle, t); err != nil {
			continue
		}
		if manifest, err = manifestact.RenderedManifests(ctx, p.Machines, bundle, t); err == nil {
			return manifest, t, f, nil
		}
	}
	return manifest, t, f, err
}

// byRepository returns images by their repository, as in live.BootstrapOptions.
func byRepository(i live.BootstrapImages) map[string]string {
	out := map[string]string{}
	for _, image := range []string{i.Proxy, i.CoreDNS, i.Flannel} {
		if at := strings.LastIndexByte(image, ':'); at > strings.LastIndexByte(image, '/') {
			out[image[:at]] = image
		}
	}
	return out
}

// bootstrapNotes describes the basis of a comparison of Talos' manifests.
func bootstrapNotes(node, runs string, in DiffUpgradeManifestsInput, images live.BootstrapImages) []string {
	known := []string{"kube-proxy"}
	if images.CoreDNS != "" {
		known = append(known, "CoreDNS")
	}
	if images.Flannel != "" {
		known = append(known, "flannel")
	}
	out := []string{fmt.Sprintf("The manifests of Talos are those of %s, which runs Talos %s, with the images of %s after this upgrade.",
		node, runs, strings.Join(known, ", "))}
	if to := in.Stage.Pinned.TalosVersion; to != runs {
		text := fmt.Sprintf("Other changes in the manifests of Talos %s are shown only when a control plane runs it", to)
		if images.CoreDNS == "" {
			text += ", including the versions of CoreDNS and flannel"
		}
		out = append(out, text+".")
	}
	if in.ConfigChanged {
		out = append(out, "The changed machine configs may change more in the manifests of Talos; that is not compared.")
	}
	return out
}
