package helm

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	helmkube "helm.sh/helm/v4/pkg/kube"
	releases "helm.sh/helm/v4/pkg/release"
	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	"helm.sh/helm/v4/pkg/storage"
	"helm.sh/helm/v4/pkg/storage/driver"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/kube"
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
	existing, err := r.s.inventory.review(r.s.ctx, next)
	if err != nil {
		return err
	}
	r.s.hooks.skipHooks(next, existing)
	if err := r.Driver.Create(key, rel); err != nil {
		return err
	}
	r.s.history.current = next
	return r.s.inventory.takeOver(r.s.ctx, existing, fieldManager)
}

func (r revisionStore) Update(key string, rel releases.Releaser) error {
	if now := rel.(*release.Release); isUnfinished(now) {
		r.s.history.current = now
		for _, h := range now.Hooks {
			if h.LastRun.Phase == release.HookPhaseRunning && cluster.RunsOnce(h.Kind) {
				r.s.child.report(r.s.hooks.runs(h))
			}
		}
	}
	return r.Driver.Update(key, rel)
}

// Delete keeps a release whose post-delete hook has failed. Helm would forget it.
func (r revisionStore) Delete(key string) (releases.Releaser, error) {
	if err := r.s.hooks.failedHook(); err != nil {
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
	if validate && c.s.history.current == nil && c.s.history.continues() {
		from = strings.NewReader(c.s.history.last.Manifest)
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

// apply sends the objects of the current revision. If that has happened, a hook may have changed them since, so only missing ones are sent.
func (c objectClient) apply(list helmkube.ResourceList, send func() (*helmkube.Result, error)) (*helmkube.Result, error) {
	err := c.save()
	if err != nil || has(c.s.history.current, appliedLabel) {
		for _, info := range list {
			live, findErr := c.s.inventory.manifests.Find(c.s.ctx, objectOf(info))
			if err = cmp.Or(err, findErr); err == nil && live == nil {
				_, err = c.Client.Create(helmkube.ResourceList{info})
			}
		}
		return &helmkube.Result{}, err
	}
	out, err := send()
	if err == nil {
		set(c.s.history.current, appliedLabel)
		err = c.s.history.update(c.s.history.current)
	}
	return out, err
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

func (c objectClient) Update(had, next helmkube.ResourceList, options ...helmkube.ClientUpdateOption) (*helmkube.Result, error) {
	return c.apply(next, func() (*helmkube.Result, error) {
		if last := c.s.history.last; last != nil && last.Info.Status == common.StatusFailed { // Helm forgets what a failed revision has created
			left, _ := c.Client.Build(strings.NewReader(last.Manifest), false)
			had = append(had, left.Difference(had)...)
		}
		gone, err := c.deletable(had.Difference(next))
		if err != nil {
			return &helmkube.Result{}, err
		}
		return c.Client.Update(append(had.Intersect(next), gone...), next, options...)
	})
}

// finalizersWithin is how long the objects of a release may take to go. Their controller may be among them.
const finalizersWithin = time.Minute

// Delete also waits for finalizers: the next hook has the same name, and the next addon may have their controller.
func (c objectClient) Delete(list helmkube.ResourceList, policy metav1.DeletionPropagation) (*helmkube.Result, []error) {
	limit, err := unlimited, c.save()
	if len(list) > 0 && kube.IsHook(objectOf(list[0])) {
		list = list.Filter(func(info *resource.Info) bool { return !cluster.IsKeptKind(objectOf(info).GetKind()) })
	} else if err == nil {
		list, err = c.deletable(list)
		limit = finalizersWithin
	}
	if err == nil && len(list) > 0 {
		_, errs := c.Client.Delete(list, policy)
		err = errors.Join(errs...)
	}
	if err != nil {
		c.s.cause = err
		return nil, []error{err}
	}
	_ = wait.PollUntilContextTimeout(c.s.ctx, 200*time.Millisecond, limit, true, func(ctx context.Context) (bool, error) {
		list = list.Filter(func(info *resource.Info) bool {
			live, err := c.s.inventory.manifests.Find(ctx, objectOf(info))
			return err != nil || live != nil && live.GetDeletionTimestamp() != nil
		})
		return len(list) == 0, nil
	})
	for _, info := range list {
		c.s.log.note(objectOf(info), cluster.ChangeLeft, "it is deleted, and waits for its finalizers")
	}
	return &helmkube.Result{}, nil
}

func (c objectClient) deletable(list helmkube.ResourceList) (helmkube.ResourceList, error) {
	var objects []*unstructured.Unstructured
	for _, info := range list {
		objects = append(objects, objectOf(info))
	}
	objects, err := c.s.inventory.deletable(c.s.ctx, objects)
	return list.Filter(func(info *resource.Info) bool { return slices.Contains(objects, objectOf(info)) }), err
}

// objectOf returns the object of a list from Build, which has no other type.
func objectOf(info *resource.Info) *unstructured.Unstructured {
	return info.Object.(*unstructured.Unstructured)
}
