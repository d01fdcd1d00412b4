package helm

import (
	"cmp"
	"maps"
	"text/template"

	"helm.sh/helm/v4/pkg/action"
	chartcommon "helm.sh/helm/v4/pkg/chart/common"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	"helm.sh/helm/v4/pkg/storage"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/kube"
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

// adopt makes the first revision of the objects that an earlier Ichor has applied without a release. Only their metadata changes, and no
// hook runs. The revision is stored last, so that an interrupted adoption begins again.
func (s *session) adopt() error {
	if s.isCurrent() && s.Archive != nil && s.last.Chart.Metadata.Version == renderedVersion {
		return s.giveChart()
	}
	if s.last != nil || s.Earlier.Manifest == nil {
		return nil
	}
	objects, found, err := s.takeOverEarlier()
	if err != nil || !found {
		return err
	}
	c, err := chartOf(s.Release, s.Earlier.Manifest)
	if s.Earlier.Same {
		c, err = load(s.Release)
	}
	if err != nil {
		return err
	}
	first, err := s.deploy(c, action.DryRunServer)
	if err != nil {
		return err
	}
	if first.Manifest = string(manifestOf(objects)); !s.Earlier.Same {
		delete(first.Labels, digestLabel)
	}
	if s.Behind && s.Earlier.Same && !s.Earlier.Installing {
		if err := s.catchUp(c, first); err != nil {
			return err
		}
	}
	first.SetStatus(common.StatusDeployed, "Adopted from an earlier Ichor")
	if s.Earlier.Installing {
		first.Info.Status = common.StatusPendingInstall
		for _, h := range first.Hooks {
			h.LastRun.Phase = release.HookPhaseUnknown // settle looks for them
		}
	}
	if err := storage.Init(s.store).Create(first); err != nil {
		return kube.Error("store the release", err)
	}
	return s.read()
}

// catchUp applies the definitions of a chart and the objects of an adopted revision.
func (s *session) catchUp(c loaded, first *release.Release) error {
	if err := s.applyCRDs(c); err != nil {
		return err
	}
	objects, err := s.objects(first.Manifest)
	return cmp.Or(err, s.apply(objects)) // none with an error
}

// giveChart replaces a chart from chartOf in the last revision, which so gets its values and the hooks of its removal.
func (s *session) giveChart() error {
	c, err := load(s.Release)
	if err != nil {
		return err
	}
	made, err := s.deploy(c, action.DryRunServer)
	if err != nil {
		return err
	}
	s.last.Chart, s.last.Config, s.last.Hooks = made.Chart, made.Config, made.Hooks
	return s.update(s.last)
}

// takeOverEarlier marks the objects of the earlier manifest as Helm's, and returns those that belong in a revision. found is false if the
// cluster has at most what outlives a removal.
func (s *session) takeOverEarlier() (out []*unstructured.Unstructured, found bool, err error) {
	objects, err := kube.Decode("of addon "+s.Name, s.Earlier.Manifest)
	if err != nil {
		return nil, false, err
	}
	keeps := s.api.Manifests.Keeps(s.ctx)
	for _, obj := range objects {
		live, err := s.api.Manifests.Find(s.ctx, obj)
		isOwnNamespace := isNamespace(obj) && obj.GetName() == s.Namespace
		switch ours := live != nil && (s.isLabelled(live) || isNamespace(obj)); {
		case err != nil:
		case kube.IsHook(obj):
			found = found || ours && s.Earlier.Installing
		case ours && isOwnNamespace:
			err = s.takeOverNamespace(obj, live)
		case ours:
			var stays string
			if stays, err = keeps(live); err == nil {
				found, err = found || stays == "", s.takeOver([]*unstructured.Unstructured{live}, fieldManager)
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
func (s *session) takeOverNamespace(obj, live *unstructured.Unstructured) error {
	if !maps.Equal(obj.GetLabels(), s.NamespaceLabels) || len(obj.GetAnnotations()) > 0 {
		return nil
	}
	return s.takeOver([]*unstructured.Unstructured{live}, namespaceManager)
}
