package activities

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// DiffUpgradeManifestsInput names the manifests of an upgrade.
type DiffUpgradeManifestsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Stage is the last stage of the upgrade. Before are the manifests of the current spec.
	Stage  PinnedStage        `json:"leg"`
	Before []cluster.Manifest `json:"before,omitempty"`
	// Nodes are the control planes to ask for the manifests that Talos renders.
	Nodes []UpgradeTarget `json:"nodes,omitempty"`
	// ConfigChanged means that machine configs differ in more than versions.
	ConfigChanged bool `json:"configChanged,omitempty"`
}

// DiffUpgradeManifestsResult names objects and fields. It has values of container images only. Its
// size is limited, so that it fits into a history.
type DiffUpgradeManifestsResult struct {
	// Changes are those of the spec's manifests, Bootstrap those of the manifests that Talos
	// renders. Unchanged objects are listed only if another client has set some of their fields.
	Changes   []cluster.ObjectChange `json:"changes,omitempty"`
	Bootstrap []cluster.ObjectChange `json:"bootstrap,omitempty"`
	Unchanged int                    `json:"unchanged,omitempty"`
	// Omitted counts the objects beyond the size limit.
	Omitted int `json:"omitted,omitempty"`
	// Addons are those whose objects are among Changes, and Failing those that would fail.
	Addons  []string       `json:"addons,omitempty"`
	Failing []AddonProblem `json:"failing,omitempty"`
	// Notes describe the basis and the limits of the comparison.
	Notes []string `json:"notes,omitempty"`
}

// Limits of a diff in a history: together at most about 500 KiB, far less in practice.
const (
	mostObjects = 100
	mostFields  = 20
	mostRunes   = 240
)

// DiffUpgradeManifests returns the changes that the manifests of an upgrade would make, by dry runs
// at the API server. It changes nothing. The manifests of a Talos version are known only when a
// node runs it, so the comparison uses those of a running control plane with the images of the new
// version, and a note says so. Errors that a repetition cannot resolve become notes, too.
func (p *Preflight) DiffUpgradeManifests(ctx context.Context, in DiffUpgradeManifestsInput) (DiffUpgradeManifestsResult, error) {
	defer heartbeat(ctx, "comparing manifests")()
	var out DiffUpgradeManifestsResult
	api, rec, err := p.Kube.api(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	for _, m := range changedManifests(in.Before, in.Stage.Spec.Manifests) {
		body, err := readManifest(ctx, p.Store, in.Ref, m)
		if err != nil {
			return out, err
		}
		changes, err := api.DiffManifests(ctx, m.Name, body.Reveal())
		if err := out.note(err, "manifest "+m.Name+" is not compared"); err != nil {
			return out, err
		}
		out.add(&out.Changes, changes)
	}
	if err := p.diffAddons(ctx, api, rec, in.Stage.Spec, &out); err != nil {
		return out, err
	}
	return out, p.diffBootstrap(ctx, in, api, &out)
}

// diffAddons makes dry runs of the releases that a spec changes or lacks.
func (p *Preflight) diffAddons(ctx context.Context, api KubeAPI, rec cluster.Record, spec cluster.Spec, out *DiffUpgradeManifestsResult) error {
	type action func(context.Context, cluster.Release, cluster.ReleaseOptions, func(string)) ([]cluster.ObjectChange, error)
	diff := func(r cluster.Release, do action) error {
		changes, err := do(ctx, r, cluster.ReleaseOptions{DryRun: true}, nil)
		if fault.Is(err, fault.Invalid) {
			out.Failing = append(out.Failing, FailedAddon(r.Name, fmt.Sprintf("%.1500s", err)))
		}
		if err != nil || len(changes) == 0 && r.Digest == "" { // an earlier Ichor has made no release
			return out.note(err, "addon "+r.Name+" is not compared")
		}
		for i := range changes {
			changes[i].Addon = r.Name
		}
		out.Addons = append(out.Addons, r.Name)
		out.add(&out.Changes, changes)
		return nil
	}
	for _, name := range sorted(append(changedAddons(rec.Spec, spec), DueAddons(rec)...)) {
		a, has := spec.Addon(name)
		r, err := readRelease(ctx, p.Store, rec, spec, a)
		if err == nil && has {
			err = diff(r, api.InstallRelease)
		}
		if err != nil {
			return err
		}
	}
	for _, f := range cluster.FormerAddons(rec, spec) {
		r, err := formerRelease(ctx, p.Store, rec, spec, f)
		if err == nil && r.Namespace != "" {
			err = diff(r, api.UninstallRelease)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// note adds an error to the notes, and returns it instead if a repetition may succeed.
func (r *DiffUpgradeManifestsResult) note(err error, what string) error {
	if err == nil || fault.Retryable(err) && !fault.Is(err, fault.NotYet) {
		return err
	}
	r.Notes = append(r.Notes, cut(what+": "+err.Error()))
	return nil
}

// diffBootstrap compares the manifests that a control plane renders.
func (p *Preflight) diffBootstrap(ctx context.Context, in DiffUpgradeManifestsInput, api KubeAPI, out *DiffUpgradeManifestsResult) error {
	if len(in.Nodes) == 0 {
		return nil
	}
	r, bundle, err := openRenderer(ctx, p.Store, p.Configs, in.Ref, &in.Stage)
	if err != nil {
		return err
	}
	manifest, node, facts, err := p.firstRendering(ctx, bundle, in.Nodes)
	if fault.KindOf(err) != "" { // the rest of the comparison is useful without it
		out.Notes = append(out.Notes, cut("the manifests of Talos are not compared, since no control plane returned them: "+err.Error()))
		return nil
	}
	config, _, err := r.config(ctx, node.Role, node.Group, node.Node.Name, cluster.Components{})
	if err != nil {
		return err
	}
	images, err := p.Configs.BootstrapImages(config, in.Stage.Pinned.TalosVersion)
	if err != nil {
		return err
	}
	changes, err := api.Bootstrap(ctx, manifest.Reveal(), cluster.BootstrapOptions{DryRun: true, Images: byRepository(images)})
	if err := out.note(err, "not all manifests of Talos are compared"); err != nil {
		return err
	}
	out.add(&out.Bootstrap, changes)
	out.Notes = append(out.Notes, bootstrapNotes(node.Node.Name, facts.Version, in, images)...)
	return nil
}

// firstRendering returns the manifests and the facts of the first control plane that answers, or the
// error of the last one.
func (p *Preflight) firstRendering(ctx context.Context, bundle secrets.Value, nodes []UpgradeTarget) (manifest secrets.Value, t UpgradeTarget, f cluster.NodeFacts,
	err error,
) {
	for _, t = range nodes {
		if f, err = facts(ctx, p.Machines, bundle, t); err != nil {
			continue
		}
		if manifest, err = rendered(ctx, p.Machines, bundle, t); err == nil {
			return manifest, t, f, nil
		}
	}
	return manifest, t, f, err
}

// byRepository returns images by their repository, as in cluster.BootstrapOptions.
func byRepository(i cluster.BootstrapImages) map[string]string {
	out := map[string]string{}
	for _, image := range []string{i.Proxy, i.CoreDNS, i.Flannel} {
		if at := strings.LastIndexByte(image, ':'); at > strings.LastIndexByte(image, '/') {
			out[image[:at]] = image
		}
	}
	return out
}

// bootstrapNotes describes the basis of a comparison of Talos' manifests.
func bootstrapNotes(node, runs string, in DiffUpgradeManifestsInput, images cluster.BootstrapImages) []string {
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

// add adds changes to a list up to the size limit, and counts unchanged and omitted objects.
func (r *DiffUpgradeManifestsResult) add(to *[]cluster.ObjectChange, changes []cluster.ObjectChange) {
	for _, c := range changes {
		switch {
		case c.Change == cluster.ChangeUnchanged && len(c.Kept) == 0:
			r.Unchanged++
		case len(r.Changes)+len(r.Bootstrap) >= mostObjects:
			r.Omitted++
		default:
			c.Fields, c.Kept = boundedTexts(c.Fields), boundedTexts(c.Kept)
			*to = append(*to, c)
		}
	}
}

func boundedTexts(list []string) []string {
	list = slices.Clone(firstOf(list, mostFields))
	for i := range list {
		list[i] = cut(list[i])
	}
	return list
}

// cut limits the length of a text from outside.
func cut(s string) string { return fault.ClipRunes(s, mostRunes) }

// changedManifests returns the manifests of now that are new or have another content than before.
func changedManifests(before, now []cluster.Manifest) []cluster.Manifest {
	var out []cluster.Manifest
	for _, m := range now {
		if !slices.ContainsFunc(before, func(b cluster.Manifest) bool { return b.Name == m.Name && b.SHA256 == m.SHA256 }) {
			out = append(out, m)
		}
	}
	return out
}
