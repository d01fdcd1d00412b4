package helm

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"time"

	"helm.sh/helm/v4/pkg/action"
	helmkube "helm.sh/helm/v4/pkg/kube"
	releases "helm.sh/helm/v4/pkg/release"
	release "helm.sh/helm/v4/pkg/release/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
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
	if s.DryRun {
		return s.diff(c)
	}
	if err := s.adopt(); err != nil {
		return err
	}
	namespace := namespaceOf(s.Namespace)
	namespace.SetLabels(labels.Merge(c.namespaceLabels, s.NamespaceLabels))
	if len(namespace.GetLabels())+len(c.crds) > 0 {
		if err := s.refuseOthers(); err != nil {
			return err
		}
	}
	if err := s.api.Manifests.ApplyObject(s.ctx, namespace, namespaceManager); err != nil {
		return err
	}
	if err := s.settle(); err != nil {
		return err
	}
	if s.isCurrent() && !s.Restore {
		return nil
	}
	if err := s.applyCRDs(c); err != nil {
		return err
	}
	switch {
	case s.isCurrent():
		objects, err := s.installed()
		return cmp.Or(err, s.apply(objects)) // none with an error
	case s.Prepare:
		return s.prepare(c)
	}
	next, err := s.deploy(c, action.DryRunNone)
	if err != nil {
		return err
	}
	if err := s.read(); err != nil || !s.isCurrent() { // Helm ignores that it could not store the end of an installation
		return cmp.Or(err, error(fault.New(fault.Unavailable, "store the release", "the Kubernetes API has not taken it")))
	}
	objects, err := s.objects(next.Manifest)
	return cmp.Or(err, s.api.Manifests.AwaitKinds(s.ctx, objects))
}

// refuseOthers checks who owns the objects of a release that Ichor has not installed yet, before its namespace and definitions change.
func (s *session) refuseOthers() error {
	if s.last != nil && s.last.Labels[revisionLabel] != "" {
		return nil
	}
	c, err := load(s.Release) // Helm changes the chart that it is given
	if err != nil {
		return err
	}
	next, err := s.deploy(c, action.DryRunServer)
	var answer apierrors.APIStatus
	var broken net.Error
	switch {
	case errors.As(err, &answer), errors.As(err, &broken):
		return err
	case err != nil:
		return nil //nolint:nilerr // the templates may need those definitions, and review checks the objects again
	}
	objects, err := s.objects(next.Manifest)
	if err == nil {
		_, err = s.existing(objects)
	}
	return err
}

// deploy runs Helm's upgrade. Until an installation has ended it runs that again: an upgrade would leave out the hooks that are still to run.
// review checks whose the objects are.
func (s *session) deploy(c loaded, dry action.DryRunStrategy) (*release.Release, error) {
	s.cfg.Capabilities = nil // Helm would keep those of a dry run before the definitions
	s.cfg.CustomTemplateFuncs, s.rendering = c.functions, s.child.limitRendering()
	defer s.rendering.Stop()
	defer func(was bool) { s.DryRun = was }(s.DryRun)
	s.DryRun = dry != action.DryRunNone
	var out releases.Releaser
	var err error
	if s.wasDeployed() && !isUnfinished(s.last) {
		u := action.NewUpgrade(s.cfg)
		u.Namespace, u.Labels, u.DryRunStrategy, u.ResetValues, u.MaxHistory = s.Namespace, s.labels(), dry, true, maxHistory
		u.ServerSideApply, u.ForceConflicts, u.TakeOwnership, u.WaitStrategy, u.Timeout = "true", true, true, helmkube.HookOnlyStrategy, unlimited
		out, err = u.RunWithContext(s.ctx, s.Name, c.chart, c.values)
	} else {
		i := action.NewInstall(s.cfg)
		i.ReleaseName, i.Namespace, i.Labels, i.DryRunStrategy, i.Replace, i.SkipCRDs = s.Name, s.Namespace, s.labels(), dry, true, true
		i.IsUpgrade, s.cfg.Releases.MaxHistory = s.isUpgrade(), maxHistory
		i.ForceConflicts, i.TakeOwnership, i.WaitStrategy, i.Timeout = true, true, helmkube.HookOnlyStrategy, unlimited
		out, err = i.RunWithContext(s.ctx, c.chart, c.values)
	}
	next, _ := out.(*release.Release)
	return next, err
}

// prepare applies the namespaces and definitions among the templates of a chart.
func (s *session) prepare(c loaded) error {
	next, err := s.deploy(c, action.DryRunServer)
	if err != nil {
		return err
	}
	objects, err := s.objects(next.Manifest)
	if err != nil {
		return err
	}
	objects = slices.DeleteFunc(objects, func(obj *unstructured.Unstructured) bool { return !isCRD(obj) && !isNamespace(obj) })
	existing, err := s.existing(objects)
	if err == nil {
		err = s.takeOver(existing, fieldManager)
	}
	if err != nil {
		return err
	}
	return s.apply(objects)
}

// diff notes what install would do.
func (s *session) diff(c loaded) error {
	if s.isCurrent() || s.last == nil && s.Earlier.Same && !s.Earlier.Installing && s.Archive != nil {
		return nil
	}
	if err := s.applyCRDs(c); err != nil {
		return err
	}
	next, err := s.deploy(c, action.DryRunServer)
	if err != nil {
		return err
	}
	existing, err := s.review(next)
	if err != nil {
		return err
	}
	had, err := s.installed()
	will, readErr := s.objects(next.Manifest)
	if err := cmp.Or(err, readErr); err != nil {
		return err
	}
	stays := keysOf(will)
	_, err = s.deletable(slices.DeleteFunc(had, func(obj *unstructured.Unstructured) bool {
		return stays[kube.KeyOf(obj)] || s.last == nil && (isCRD(obj) || isNamespace(obj) && obj.GetName() == s.Namespace) // adopt leaves these out
	}))
	s.skipHooks(next, existing)
	s.noteHooks(next, s.events()...)
	return err
}

// uninstall removes a release.
func (s *session) uninstall() error {
	if s.last == nil {
		return s.takeLabelsBack()
	}
	objects, err := s.installed()
	if err != nil {
		return err
	}
	why, err := s.notOurs(objects)
	if err != nil || why != "" {
		left := cluster.ReleaseChange(s.Name, s.Namespace, cluster.ChangeLeft)
		left.Why = why
		s.changes = append(s.changes, left)
		return err
	}
	// A hook would clean up what the manifests go on with.
	others := s.others()
	moved := slices.ContainsFunc(objects, func(obj *unstructured.Unstructured) bool {
		return others[kube.KeyOf(obj)] && !cluster.IsKeptKind(obj.GetKind())
	})
	if s.DryRun {
		_, err := s.deletable(objects)
		if !moved {
			s.noteHooks(s.last, release.HookPreDelete, release.HookPostDelete)
		}
		return err
	}
	if err := s.settleUninstall(); err != nil {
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
	if s.DryRun || s.SharedNamespace {
		return nil
	}
	return s.api.Manifests.TakeLabelsBack(s.ctx, s.Namespace, namespaceManager)
}
