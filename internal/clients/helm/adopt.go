package helm

import (
	"cmp"
	"context"
	"maps"
	"text/template"

	chartcommon "helm.sh/helm/v4/pkg/chart/common"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	"helm.sh/helm/v4/pkg/storage"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// renderedVersion is that of the charts from chartOf.
const renderedVersion = "0.0.0-rendered"

// chartOf makes a chart of a manifest that an earlier Ichor has rendered.
func chartOf(r cluster.Release, manifest []byte) (loaded, error) {
	objects, err := kube.Decode("of addon "+r.Name, manifest)
	out := loaded{values: map[string]any{}, chart: &chart.Chart{
		Metadata:  &chart.Metadata{APIVersion: chart.APIVersionV2, Name: r.Name, Version: renderedVersion},
		Templates: []*chartcommon.File{{Name: "templates/rendered.yaml", Data: []byte("{{ rendered }}")}},
	}}
	var rest []*unstructured.Unstructured
	for _, obj := range objects {
		switch {
		case isCRD(obj):
			out.crds = append(out.crds, obj)
		case isNamespace(obj) && obj.GetName() == r.Namespace:
			out.namespaceLabels = obj.GetLabels()
		default:
			rest = append(rest, obj)
		}
	}
	out.functions = template.FuncMap{"rendered": func() string { return string(manifestOf(rest)) }}
	return out, err
}

// adoption turns an addon that an earlier Ichor has applied as a manifest into a release.
type adoption struct {
	cluster.Release
	// behind is cluster.ReleaseOptions.Behind.
	behind    bool
	history   *history
	inventory *inventory
	// preview renders the next revision without storing it.
	preview func(loaded) (*release.Release, error)
}

// adopt makes the first revision of the objects that an earlier Ichor has applied without a release. Only their metadata changes, and no
// hook runs. The revision is stored last, so that an interrupted adoption begins again.
func (a *adoption) adopt(ctx context.Context) error {
	if a.history.isCurrent() && a.Archive != nil && a.history.last.Chart.Metadata.Version == renderedVersion {
		return a.giveChart()
	}
	if a.history.last != nil || a.Earlier.Manifest == nil {
		return nil
	}
	objects, found, err := a.takeOverEarlier(ctx)
	if err != nil || !found {
		return err
	}
	c, err := chartOf(a.Release, a.Earlier.Manifest)
	if a.Earlier.Same {
		c, err = load(a.Release)
	}
	if err != nil {
		return err
	}
	first, err := a.preview(c)
	if err != nil {
		return err
	}
	if first.Manifest = string(manifestOf(objects)); !a.Earlier.Same {
		delete(first.Labels, digestLabel)
	}
	if a.behind && a.Earlier.Same && !a.Earlier.Installing {
		if err := a.catchUp(ctx, c, first); err != nil {
			return err
		}
	}
	first.SetStatus(common.StatusDeployed, "Adopted from an earlier Ichor")
	if a.Earlier.Installing {
		first.Info.Status = common.StatusPendingInstall
		for _, h := range first.Hooks {
			h.LastRun.Phase = release.HookPhaseUnknown // settle looks for them
		}
	}
	if err := storage.Init(a.history.store).Create(first); err != nil {
		return kube.Error("store the Helm release", err)
	}
	return a.history.read()
}

// catchUp applies the definitions of a chart and the objects of an adopted revision.
func (a *adoption) catchUp(ctx context.Context, c loaded, first *release.Release) error {
	if err := a.inventory.createCRDs(ctx, c); err != nil {
		return err
	}
	if err := a.inventory.updateCRDs(ctx); err != nil {
		return err
	}
	objects, err := a.inventory.objects(first.Manifest)
	return cmp.Or(err, a.inventory.apply(ctx, objects)) // none with an error
}

// giveChart replaces a chart from chartOf in the last revision, which so gets its values and the hooks of its removal.
func (a *adoption) giveChart() error {
	c, err := load(a.Release)
	if err != nil {
		return err
	}
	made, err := a.preview(c)
	if err != nil {
		return err
	}
	a.history.last.Chart, a.history.last.Config, a.history.last.Hooks = made.Chart, made.Config, made.Hooks
	return a.history.update(a.history.last)
}

// takeOverEarlier marks the objects of the earlier manifest as Helm's, and returns those that belong in a revision. found is false if the
// cluster has at most what outlives a removal.
func (a *adoption) takeOverEarlier(ctx context.Context) (out []*unstructured.Unstructured, found bool, err error) {
	objects, err := kube.Decode("of addon "+a.Name, a.Earlier.Manifest)
	if err != nil {
		return nil, false, err
	}
	keeps := a.inventory.manifests.Keeps(ctx)
	for _, obj := range objects {
		live, err := a.inventory.manifests.Find(ctx, obj)
		isOwnNamespace := isNamespace(obj) && obj.GetName() == a.Namespace
		switch ours := live != nil && (a.inventory.owner.isLabelled(live) || isNamespace(obj)); {
		case err != nil:
		case kube.IsHook(obj):
			found = found || ours && a.Earlier.Installing
		case ours && isOwnNamespace:
			err = a.takeOverNamespace(ctx, obj, live)
		case ours:
			var stays string
			if stays, err = keeps(live); err == nil {
				found, err = found || stays == "", a.inventory.takeOver(ctx, []*unstructured.Unstructured{live}, fieldManager)
			}
		case live != nil: // of another addon
			continue
		}
		if err != nil {
			return nil, false, err
		}
		if !kube.IsHook(obj) && !isCRD(obj) && !isOwnNamespace { // a revision has at most 1 MiB, and helm uninstall deletes all of it
			out = append(out, obj)
		}
	}
	return out, found, nil
}

// takeOverNamespace hands the labels of the addon's namespace over, unless the chart has set more, which it would lose.
func (a *adoption) takeOverNamespace(ctx context.Context, obj, live *unstructured.Unstructured) error {
	if !maps.Equal(obj.GetLabels(), a.NamespaceLabels) || len(obj.GetAnnotations()) > 0 {
		return nil
	}
	return a.inventory.takeOver(ctx, []*unstructured.Unstructured{live}, namespaceManager)
}
