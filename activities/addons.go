package activities

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// AddonAPI is the part of KubeAPI for addons.
type AddonAPI interface {
	// InstallRelease installs or upgrades a release unless it is current, and returns what it has deleted or left; a dry run returns all
	// changes. hook, unless nil, is told of each hook that it waits for. Errors: NotYet with what it waits for; Invalid with the way out.
	InstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]cluster.ObjectChange, error)
	// UninstallRelease is the same for the removal of a release. An absent one is success.
	UninstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]cluster.ObjectChange, error)
	// ReleaseManifest returns the objects that the cluster has of a release.
	ReleaseManifest(ctx context.Context, r cluster.Release) ([]byte, error)
	// CompareRelease returns how a release and its objects differ from what Ichor has installed.
	CompareRelease(ctx context.Context, r cluster.Release) ([]cluster.ObjectChange, error)
	// AddonHealth returns the objects of an addon that are not healthy.
	AddonHealth(ctx context.Context, name string, manifest []byte) ([]cluster.ObjectProblem, error)
}

// Addons installs, checks and removes the Helm releases of addons.
type Addons struct {
	Store   Store
	Kube    *KubeClients
	Secrets secrets.Resolver
	// Clouds have the roles of machines, which need policies for some addons. It may be nil in tests of other activities.
	Clouds Clouds
	Timing Timing
}

// AddonProblem is an addon that has failed, or an object of it that is not healthy.
type AddonProblem struct {
	Addon string `json:"addon"`
	// Failed says that its installation, upgrade or removal has not ended.
	Failed bool `json:"failed,omitempty"`
	cluster.ObjectProblem
}

func (p AddonProblem) String() string { return "addon " + p.Addon + ": " + p.ObjectProblem.String() }

// FailedAddon is the problem of an addon that has failed.
func FailedAddon(name, why string) AddonProblem {
	return AddonProblem{Addon: name, Failed: true, ObjectProblem: cluster.ObjectProblem{Problem: why}}
}

// readRelease reads the documents of an addon of a cluster that is to have a spec.
func readRelease(ctx context.Context, store Store, rec cluster.Record, spec cluster.Spec, a cluster.Addon) (cluster.Release, error) {
	out := cluster.Release{Name: a.Name, Namespace: a.Namespace, NamespaceLabels: a.NamespaceLabels, SkipCRDs: a.SkipCRDs, Digest: a.Rendered.From}
	others, err := readManifests(ctx, store, rec.Ref, spec.Manifests)
	read := func(s cluster.Source) []byte {
		if s.Ref == "" || err != nil {
			return nil
		}
		body, readErr := store.Body(ctx, rec.Ref, s.Ref, s.SHA256)
		if readErr != nil {
			err = fault.New(fault.KindOf(readErr), "read the chart and the values", "%v", readErr)
		}
		return body.Reveal()
	}
	out.Archive, out.Manifest, out.Others = read(a.Rendered.Archive), read(a.Rendered.Manifest), append(others, secretObjects(spec.Secrets)...)
	for _, v := range a.Values {
		out.Values = append(out.Values, read(v))
	}
	out.SharedNamespace = slices.ContainsFunc(spec.Addons, func(o cluster.Addon) bool { return o.Namespace == a.Namespace })
	installing := rec.Installing(a)
	out.Earlier = cluster.EarlierAddon{
		Manifest: out.Manifest, Installing: installing, Same: out.Manifest != nil && (out.Archive != nil || installing || !rec.LacksAddon(a.Name)),
	}
	for _, f := range cluster.FormerAddons(rec, spec) {
		if cluster.AddonOf(f.Manifest) == a.Name && f.Ref != "" && !out.Earlier.Same {
			out.Earlier.Manifest = read(f.Source)
		}
	}
	return out, err
}

// WaitAddonsInput names addons that are installed.
type WaitAddonsInput struct {
	Ref   cluster.Ref `json:"ref"`
	Names []string    `json:"names,omitempty"`
}

// WaitAddonsResult lists the objects that are not healthy.
type WaitAddonsResult struct {
	Problems []AddonProblem `json:"problems,omitempty"`
}

// WaitAddons returns when all objects of the addons are healthy. It is no error when the time is over; the result names the
// objects that are not. Errors: those of the record and of the Kubernetes API.
func (k *Addons) WaitAddons(ctx context.Context, in WaitAddonsInput) (WaitAddonsResult, error) {
	var out WaitAddonsResult
	manifests := map[string][]byte{}
	err := poll(ctx, "wait for addons", 2*k.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		api, rec, err := k.Kube.api(ctx, in.Ref)
		if err != nil {
			return false, apiSilent, err
		}
		var found []AddonProblem
		for _, name := range in.Names {
			if a, _ := rec.Spec.Addon(name); manifests[name] == nil {
				if manifests[name], err = k.releaseManifest(ctx, api, rec, a); err != nil {
					return false, apiSilent, err
				}
			}
			objects, err := api.AddonHealth(ctx, name, manifests[name])
			if err != nil {
				return false, apiSilent, err
			}
			for _, o := range objects {
				o.Problem = cut(o.Problem)
				found = append(found, AddonProblem{Addon: name, ObjectProblem: o})
			}
		}
		if out.Problems = found[:min(len(found), mostNames)]; len(found) == 0 {
			return true, "", nil
		}
		return false, found[0].String(), nil
	})
	if fault.Is(err, fault.NotYet) {
		err = nil
	}
	return out, err
}

func (k *Addons) releaseManifest(ctx context.Context, api KubeAPI, rec cluster.Record, a cluster.Addon) ([]byte, error) {
	r, err := readRelease(ctx, k.Store, rec, rec.Spec, a)
	if err != nil {
		return nil, err
	}
	return api.ReleaseManifest(ctx, r)
}

// dueAddon begins the entries of a record's Due that name addons to install or upgrade.
const dueAddon = "addon/"

// DueAddons returns the names of the addons that a record says are to be installed or upgraded.
func DueAddons(rec cluster.Record) []string {
	var out []string
	for _, due := range rec.Due {
		name, ok := strings.CutPrefix(due, dueAddon)
		if _, has := rec.Spec.Addon(name); ok && has {
			out = append(out, name)
		}
	}
	return out
}

// LeftAddons returns those of DueAddons that another spec has as they are.
func LeftAddons(rec cluster.Record, spec cluster.Spec) []string {
	return except(DueAddons(rec), changedAddons(rec.Spec, spec))
}

// changedAddons returns the names of the addons that are new in a spec, or for which the cluster has to change.
//
//workflowcheck:ignore The checker cannot see that reflection only reads the two values.
func changedAddons(was, now cluster.Spec) []string {
	var out []string
	for _, a := range now.Addons {
		o, _ := was.Addon(a.Name)
		if !reflect.DeepEqual(o.Rendered, a.Rendered) || !reflect.DeepEqual(o.NamespaceLabels, a.NamespaceLabels) {
			out = append(out, a.Name)
		}
	}
	return out
}

// DueOf returns the entries of a record's Due for addons.
func DueOf(addons []string) []string {
	var out []string
	for _, name := range addons {
		out = append(out, dueAddon+name)
	}
	return out
}
