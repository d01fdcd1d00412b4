package helm

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"time"

	"helm.sh/helm/v4/pkg/action"
	chartcommon "helm.sh/helm/v4/pkg/chart/common"
	helmkube "helm.sh/helm/v4/pkg/kube"
	releases "helm.sh/helm/v4/pkg/release"
	release "helm.sh/helm/v4/pkg/release/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

const (
	// unlimited is the time for a hook. The call ends the child, and the next one goes on waiting for the same hook.
	unlimited = 1000 * time.Hour
	// maxHistory is the default of the command helm.
	maxHistory = 10
	// namespaceManager owns the labels of the namespaces of addons, so that manifests and charts can have the namespace, too.
	namespaceManager = "ichor-addons"
)

// install makes the release what the addon says.
func (s *session) install() error {
	c, err := load(s.Release)
	if err != nil {
		return err
	}
	if s.log.dryRun {
		return s.diff(c)
	}
	earlier := &adoption{Release: s.Release, behind: s.options.Behind, history: s.history, inventory: s.inventory, preview: s.preview}
	if err := earlier.adopt(s.ctx); err != nil {
		return err
	}
	if err := s.applyNamespace(c); err != nil {
		return err
	}
	if err := s.hooks.settle(s.ctx); err != nil {
		return err
	}
	if s.history.isCurrent() && !s.options.Restore {
		return nil
	}
	if err := s.inventory.createCRDs(s.ctx, c); err != nil {
		return err
	}
	if s.options.Prepare {
		return s.prepare(c)
	}
	if needed, err := s.planRepetition(); err != nil || !needed {
		return err
	}
	next, err := s.deploy(c, action.DryRunNone)
	if err != nil {
		return err
	}
	if err := s.history.read(); err != nil || !s.history.isCurrent() { // Helm ignores that it could not store the end of an installation
		return cmp.Or(err, error(fault.New(fault.Unavailable, "store the Helm release", "the Kubernetes API has not taken it")))
	}
	objects, err := s.inventory.objects(next.Manifest)
	return cmp.Or(err, s.inventory.manifests.AwaitKinds(s.ctx, objects))
}

// applyNamespace creates the namespace of the addon, and sets its labels. Those that come with an upgrade wait for its review.
func (s *session) applyNamespace(c loaded) error {
	namespace := namespaceOf(s.Namespace)
	namespace.SetLabels(labels.Merge(c.namespaceLabels, s.NamespaceLabels))
	if len(namespace.GetLabels())+len(c.crds) > 0 {
		if err := s.refuseOthers(); err != nil {
			return err
		}
	}
	if s.history.last != nil && !s.history.isSame() {
		s.namespace = namespace
		return nil
	}
	return s.inventory.manifests.ApplyObject(s.ctx, namespace, namespaceManager)
}

// refuseOthers checks who owns the objects of a release that Ichor has not installed yet, before its namespace and definitions change.
func (s *session) refuseOthers() error {
	if s.history.last != nil && s.history.last.Labels[revisionLabel] != "" {
		return nil
	}
	c, err := load(s.Release) // Helm changes the chart that it is given
	if err != nil {
		return err
	}
	next, err := s.preview(c)
	var answer apierrors.APIStatus
	var broken net.Error
	switch {
	case errors.As(err, &answer), errors.As(err, &broken):
		return err
	case err != nil:
		return nil //nolint:nilerr // the templates may need those definitions, and review checks the objects again
	}
	objects, err := s.inventory.objects(next.Manifest)
	if err == nil {
		_, err = s.inventory.existing(s.ctx, objects)
	}
	return err
}

// deploy runs Helm's upgrade. Until an installation has ended it runs that again: an upgrade would leave out the hooks that are still to run.
// review checks whose the objects are.
func (s *session) deploy(c loaded, dry action.DryRunStrategy) (*release.Release, error) {
	if err := s.setCapabilities(); err != nil {
		return nil, err
	}
	s.cfg.CustomTemplateFuncs, s.rendering = c.functions, s.child.limitRendering()
	defer s.rendering.Stop()
	defer func(was bool) { s.log.dryRun = was }(s.log.dryRun)
	s.log.dryRun = dry != action.DryRunNone
	var out releases.Releaser
	var err error
	if s.history.wasDeployed() && !isUnfinished(s.history.last) {
		u := action.NewUpgrade(s.cfg)
		u.Namespace, u.Labels, u.DryRunStrategy, u.ResetValues, u.MaxHistory = s.Namespace, s.history.labels(), dry, true, maxHistory
		u.ServerSideApply, u.ForceConflicts, u.TakeOwnership, u.WaitStrategy, u.Timeout = "true", true, true, helmkube.HookOnlyStrategy, unlimited
		u.PostRenderer = patches(s.Patches).postRenderer()
		out, err = u.RunWithContext(s.ctx, s.Name, c.chart, c.values)
	} else {
		i := action.NewInstall(s.cfg)
		i.ReleaseName, i.Namespace, i.Labels, i.DryRunStrategy, i.Replace, i.SkipCRDs = s.Name, s.Namespace, s.history.labels(), dry, true, true
		i.IsUpgrade, s.cfg.Releases.MaxHistory = s.history.isUpgrade(), maxHistory
		i.ForceConflicts, i.TakeOwnership, i.WaitStrategy, i.Timeout = true, true, helmkube.HookOnlyStrategy, unlimited
		i.PostRenderer = patches(s.Patches).postRenderer()
		out, err = i.RunWithContext(s.ctx, c.chart, c.values)
	}
	next, _ := out.(*release.Release)
	return next, err
}

// setCapabilities lets templates see the APIs of the cluster as it is now, and those that it will have before their objects are applied.
func (s *session) setCapabilities() error {
	discovery, _ := s.api.ToDiscoveryClient() // never fails
	discovery.Invalidate()
	version, err := discovery.ServerVersion()
	if err != nil {
		return kube.Error("read the version of Kubernetes", err)
	}
	apis, err := action.GetVersionSet(discovery) // it leaves out groups whose servers do not answer
	if err != nil {
		return kube.Error("list the APIs", err)
	}
	if s.options.DryRun {
		apis = slices.Concat(apis, s.options.Coming)
	}
	s.cfg.Capabilities = &chartcommon.Capabilities{
		APIVersions: slices.Concat(apis, s.inventory.pending.apis()), HelmVersion: chartcommon.DefaultCapabilities.HelmVersion,
		KubeVersion: chartcommon.KubeVersion{Version: version.GitVersion, Major: version.Major, Minor: version.Minor},
	}
	return nil
}

// preview renders the next revision against the cluster, and changes nothing.
func (s *session) preview(c loaded) (*release.Release, error) {
	return s.deploy(c, action.DryRunServer)
}

// prepare creates the namespaces and definitions among the templates of a chart. Those that exist change only with the release.
func (s *session) prepare(c loaded) error {
	next, err := s.preview(c)
	if err != nil {
		return err
	}
	objects, err := s.inventory.objects(next.Manifest)
	if err != nil {
		return err
	}
	objects = slices.DeleteFunc(objects, func(obj *unstructured.Unstructured) bool { return !isCRD(obj) && !isNamespace(obj) })
	existing, err := s.inventory.existing(s.ctx, objects)
	if err != nil {
		return err
	}
	return s.inventory.apply(s.ctx, without(objects, existing))
}

// diff notes what install would do.
func (s *session) diff(c loaded) error {
	if s.history.isCurrent() || s.history.last == nil && s.Earlier.Same && !s.Earlier.Installing && s.Archive != nil {
		return nil
	}
	if err := s.inventory.createCRDs(s.ctx, c); err != nil {
		return err
	}
	next, err := s.preview(c)
	if err != nil {
		return err
	}
	existing, err := s.inventory.review(s.ctx, next)
	if err != nil {
		return err
	}
	had, err := s.inventory.installed()
	will, readErr := s.inventory.objects(next.Manifest)
	if err := cmp.Or(err, readErr); err != nil {
		return err
	}
	_, err = s.inventory.deletable(s.ctx, slices.DeleteFunc(without(had, will), func(obj *unstructured.Unstructured) bool {
		return s.history.last == nil && (isCRD(obj) || isNamespace(obj) && obj.GetName() == s.Namespace) // adopt leaves these out
	}))
	s.hooks.skipHooks(next, existing)
	s.hooks.noteHooks(next, s.history.events()...)
	return err
}

// uninstall removes a release.
func (s *session) uninstall() error {
	if s.history.last == nil {
		return s.takeLabelsBack()
	}
	objects, err := s.inventory.installed()
	if err != nil {
		return err
	}
	why, err := s.inventory.notOurs(s.ctx, objects)
	if err != nil || why != "" {
		left := live.ReleaseChange(s.Name, s.Namespace, live.ChangeLeft)
		left.Why = why
		s.log.changes = append(s.log.changes, left)
		return err
	}
	// A hook would clean up what the manifests go on with.
	others := s.inventory.others()
	moved := slices.ContainsFunc(objects, func(obj *unstructured.Unstructured) bool {
		return others[kube.KeyOf(obj)] && !cluster.IsKeptKind(obj.GetKind())
	})
	if s.log.dryRun {
		_, err := s.inventory.deletable(s.ctx, objects)
		if !moved {
			s.hooks.noteHooks(s.history.last, release.HookPreDelete, release.HookPostDelete)
		}
		return err
	}
	if err := s.hooks.settleUninstall(s.ctx); err != nil {
		return err
	}
	u := action.NewUninstall(s.cfg)
	u.DisableHooks, u.WaitStrategy, u.Timeout = moved, helmkube.HookOnlyStrategy, unlimited
	if _, err := u.Run(s.Name); err != nil {
		return err
	}
	return s.takeLabelsBack()
}

func (s *session) takeLabelsBack() error {
	if s.log.dryRun || s.SharedNamespace {
		return nil
	}
	return s.inventory.manifests.TakeLabelsBack(s.ctx, s.Namespace, namespaceManager)
}
