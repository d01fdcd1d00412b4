package helm

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"

	helmkube "helm.sh/helm/v4/pkg/kube"
	releases "helm.sh/helm/v4/pkg/release"
	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	"helm.sh/helm/v4/pkg/storage"
	"helm.sh/helm/v4/pkg/storage/driver"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// intercept puts the rules of Ichor between Helm's actions and its clients.
func (s *session) intercept() {
	s.cfg.RESTClientGetter, s.cfg.KubeClient, s.cfg.Releases = s.api, objectClient{s.helm, s}, storage.Init(revisionStore{s.history.store, s})
	s.cfg.HookOutputFunc = func(_, _, _ string) io.Writer { return io.Discard }
}

// revisionStore sees a revision after Helm has rendered it and before anything is changed, and then before each hook.
type revisionStore struct {
	driver.Driver
	s *session
}

func (r revisionStore) Create(key string, rel releases.Releaser) error {
	r.s.rendering.Stop()
	next := rel.(*release.Release) // Helm goes on with this very object
	if r.s.history.continues() {
		if next.Manifest, next.Hooks = r.s.history.last.Manifest, r.s.history.last.Hooks; has(r.s.history.last, appliedLabel) {
			set(next, appliedLabel)
		}
	}
	next.Manifest = cmp.Or(r.s.manifest, next.Manifest)
	existing, err := r.s.inventory.review(r.s.ctx, next)
	if err != nil {
		return err
	}
	if r.s.namespace != nil {
		if err := r.s.inventory.manifests.ApplyObject(r.s.ctx, r.s.namespace, namespaceManager); err != nil {
			return err
		}
	}
	r.s.hooks.skipHooks(next, existing)
	if err := r.Driver.Create(key, rel); err != nil {
		return err
	}
	r.s.history.current = next
	return r.s.inventory.takeOver(r.s.ctx, existing, fieldManager)
}

func (r revisionStore) Update(key string, rel releases.Releaser) error {
	now, current := rel.(*release.Release), r.s.history.current
	switch {
	case isUnfinished(now):
		r.s.history.current = now
		for _, h := range now.Hooks {
			if h.LastRun.Phase == release.HookPhaseRunning && cluster.RunsOnce(h.Kind) {
				r.s.child.report(r.s.hooks.runs(h))
			}
		}
	case now.Info.Status != common.StatusDeployed || current == nil:
	case now.Version != current.Version: // Helm stores it unchanged after a failure, and hookWrites goes by its time
		return nil
	case !has(current, appliedLabel): // Helm applies nothing for an installation without objects
		if _, r.s.cause = (objectClient{r.s.helm, r.s}).apply(nil, func() (*helmkube.Result, error) { return nil, nil }); r.s.cause != nil {
			return r.s.cause
		}
	}
	return r.Driver.Update(key, rel)
}

// Delete keeps a release whose post-delete hook has failed, and a revision that is the last trace of an object. Helm would forget them.
func (r revisionStore) Delete(key string) (releases.Releaser, error) {
	if err := r.s.hooks.failedHook(r.s.ctx); err != nil {
		return nil, err
	}
	if r.s.hooks.uninstalling {
		if err := r.s.removeAll(); err != nil { // Helm deletes nothing if the last revision has no objects
			return nil, err
		}
	} else if needed, err := r.s.inventory.needsRevision(r.s.ctx, key); needed || err != nil {
		return nil, err
	}
	return r.Driver.Delete(key)
}

// objectClient keeps objects that hold data, and stores the results of hooks at once: Helm does that only before the next hook.
type objectClient struct {
	*helmkube.Client
	s *session
}

func (c objectClient) save() error {
	r := c.s.history.current
	if r == nil || !slices.ContainsFunc(r.Hooks, func(h *release.Hook) bool { return h.LastRun.Phase == release.HookPhaseSucceeded }) {
		return nil
	}
	return c.s.history.update(r)
}

// Build reads new objects with validate, and those of earlier revisions without. The API server validates them.
func (c objectClient) Build(from io.Reader, validate bool) (helmkube.ResourceList, error) {
	if c.s.log.dryRun { // the definitions of their kinds are not applied, and review compares them
		return nil, nil
	}
	if validate {
		var err error
		if from, err = c.sendable(from); err != nil {
			c.s.cause = err
			return nil, err
		}
	}
	list, err := c.Client.Build(from, false)
	if !validate && meta.IsNoMatchError(err) && c.s.api.ServesAllGroups() { // the objects went with their kind
		err = nil
	}
	for _, info := range list {
		if obj := objectOf(info); !kube.IsHook(obj) { // a Job without labels gets those of its pods
			c.s.inventory.owner.label(obj)
		}
	}
	if err != nil {
		c.s.cause = err
	}
	return list, err
}

// sendable returns what Helm is to send of a hook or of the next revision. A hook whose kind has a pending definition brings the definitions
// forward. Objects in versions that only a pending definition serves are left to apply, which sends them after it.
func (c objectClient) sendable(from io.Reader) (io.Reader, error) {
	body, _ := io.ReadAll(from) // it is in memory
	isHook, pending := c.s.history.current != nil, c.s.inventory.pending
	switch {
	case isHook:
	case c.s.manifest != "":
		body = []byte(c.s.manifest)
	case c.s.history.continues():
		body = []byte(c.s.history.last.Manifest)
	}
	objects, _ := kube.Decode("of the chart", body) // Helm and review report it
	if isHook && slices.ContainsFunc(objects, pending.define) {
		return bytes.NewReader(body), c.s.inventory.updateCRDs(c.s.ctx)
	}
	mapper, _ := c.s.api.ToRESTMapper() // never fails
	served := slices.DeleteFunc(slices.Clone(objects), func(obj *unstructured.Unstructured) bool {
		kind := obj.GroupVersionKind()
		if _, err := mapper.RESTMapping(kind.GroupKind(), kind.Version); meta.IsNoMatchError(err) && pending.define(obj) {
			c.s.late[kind] = true
		}
		return c.s.late[kind]
	})
	if len(served) < len(objects) {
		body = manifestOf(served)
	}
	return bytes.NewReader(body), nil
}

// apply changes the cluster to the current revision: it updates definitions, sends the objects, and deletes those of earlier revisions. If that
// has happened, a hook may have changed the objects since, so only missing ones are sent.
func (c objectClient) apply(list helmkube.ResourceList, send func() (*helmkube.Result, error)) (*helmkube.Result, error) {
	ctx, inv, current, out := c.s.ctx, c.s.inventory, c.s.history.current, &helmkube.Result{}
	objects, err := inv.objects(current.Manifest)
	if err := cmp.Or(err, c.save()); err != nil {
		return out, err
	}
	if err := inv.reviewAgain(ctx, objects); err != nil {
		return out, err
	}
	if err := inv.updateCRDs(ctx); err != nil {
		return out, err
	}
	if has(current, appliedLabel) {
		return out, inv.createMissing(ctx, objects)
	}
	late := slices.DeleteFunc(slices.Clone(objects), func(obj *unstructured.Unstructured) bool { return !c.s.late[obj.GroupVersionKind()] })
	if err := c.s.adjust(slices.Concat(objectsIn(list), late)); err != nil {
		return out, err
	}
	if _, err := send(); err != nil {
		return out, err
	}
	if err := inv.apply(ctx, late); err != nil {
		return out, err
	}
	if err := inv.removeOthersThan(ctx, objects); err != nil {
		return out, err
	}
	set(current, appliedLabel)
	return out, c.s.history.update(current)
}

// adjust makes an upgrade leave the fields of some objects that hooks have written, and remove those that the chart no longer has.
func (s *session) adjust(objects []*unstructured.Unstructured) error {
	if s.history.last == nil {
		return nil
	}
	for _, obj := range objects {
		if err := s.inventory.manifests.DropEarlierOwners(s.ctx, obj, fieldManager); err != nil {
			return err
		}
		if err := s.written.leave(s.ctx, s.inventory.manifests, obj); err != nil {
			return err
		}
	}
	return nil
}

// Create replaces a Job of a hook that Helm would take for its new one.
func (c objectClient) Create(list helmkube.ResourceList, options ...helmkube.ClientCreateOption) (*helmkube.Result, error) {
	if len(list) > 0 && !kube.IsHook(objectOf(list[0])) {
		return c.apply(list, func() (*helmkube.Result, error) { return c.Client.Create(list, options...) })
	}
	for _, info := range list {
		live, err := c.s.inventory.manifests.Find(c.s.ctx, objectOf(info))
		if live != nil && cluster.RunsOnce(live.GetKind()) {
			_, errs := c.Delete(helmkube.ResourceList{info}, metav1.DeletePropagationBackground)
			err = errors.Join(errs...)
		}
		if err != nil {
			return nil, err
		}
	}
	return c.Client.Create(list, helmkube.ClientCreateOptionServerSideApply(true, true))
}

// Update leaves deletions to apply, since Helm knows only one earlier revision.
func (c objectClient) Update(had, next helmkube.ResourceList, options ...helmkube.ClientUpdateOption) (*helmkube.Result, error) {
	return c.apply(next, func() (*helmkube.Result, error) { return c.Client.Update(had.Intersect(next), next, options...) })
}

// Delete deletes a hook, and waits until it is gone: the next one has the same name. For other objects, which Helm deletes only in an
// uninstall, it deletes all that the release has.
func (c objectClient) Delete(list helmkube.ResourceList, policy metav1.DeletionPropagation) (*helmkube.Result, []error) {
	err := c.save()
	switch {
	case err != nil || len(list) == 0:
	case !kube.IsHook(objectOf(list[0])):
		err = c.s.removeAll()
	case !c.s.hooks.holdsLogs(objectOf(list[0])):
		if list = list.Filter(func(info *resource.Info) bool { return !cluster.IsKeptKind(objectOf(info).GetKind()) }); len(list) > 0 {
			_, errs := c.Client.Delete(list, policy)
			err = errors.Join(errs...)
		}
		if err == nil {
			c.s.inventory.awaitGone(c.s.ctx, objectsIn(list), unlimited)
		}
	}
	if err != nil {
		c.s.cause = err
		return nil, []error{err}
	}
	return &helmkube.Result{}, nil
}

// removeAll deletes the objects of a release that is uninstalled, once.
func (s *session) removeAll() (err error) {
	if !s.removed {
		err = s.inventory.removeOthersThan(s.ctx, nil)
		s.removed = err == nil
	}
	return err
}

func objectsIn(list helmkube.ResourceList) (out []*unstructured.Unstructured) {
	for _, info := range list {
		out = append(out, objectOf(info))
	}
	return out
}

// objectOf returns the object of a list from Build, which has no other type.
func objectOf(info *resource.Info) *unstructured.Unstructured {
	return info.Object.(*unstructured.Unstructured)
}
