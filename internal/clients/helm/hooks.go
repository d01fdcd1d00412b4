package helm

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	helmkube "helm.sh/helm/v4/pkg/kube"
	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// hookTracker follows the hooks of a release across attempts: which have run, which still run, and which have failed.
type hookTracker struct {
	history   *history
	inventory *inventory
	log       *changeLog
	helm      *helmkube.Client
	// begun is the time of this machine at the start of the action.
	begun        time.Time
	uninstalling bool
}

// settle ends a revision that an earlier child has left: the Lease proves that it works no more. Errors: NotYet while a hook runs that the
// addon still has.
func (t *hookTracker) settle(ctx context.Context) error {
	last := t.history.last
	if last == nil || !isUnfinished(last) {
		return nil
	}
	if err := t.settleHooks(ctx, t.history.isSame() && last.Info.Status.IsPending()); err != nil {
		return err
	}
	if last.Info.Status == common.StatusUninstalling { // its data is there, so an upgrade follows
		last.SetStatus(common.StatusSuperseded, "Removal taken back")
		return t.history.update(last)
	}
	last.SetStatus(common.StatusFailed, "Interrupted")
	set(last, interruptedLabel)
	return t.history.update(last)
}

// settleUninstall lets an interrupted removal go on without the hooks that have succeeded: what they need may be deleted by now.
func (t *hookTracker) settleUninstall(ctx context.Context) error {
	last := t.history.last
	if !isUnfinished(last) {
		return nil
	}
	if err := t.settleHooks(ctx, last.Info.Status == common.StatusUninstalling); err != nil || last.Info.Status != common.StatusUninstalling {
		return err
	}
	for _, h := range last.Hooks {
		if cluster.RunsOnce(h.Kind) && h.LastRun.Phase == release.HookPhaseSucceeded && !h.LastRun.StartedAt.Before(last.Info.Deleted) {
			done := release.HookPostDelete
			if slices.Contains(h.Events, release.HookPreDelete) {
				done = release.HookPreDelete
			}
			h.Events, h.LastRun = slices.DeleteFunc(h.Events, func(e release.HookEvent) bool { return e == done }), release.HookExecution{}
		}
	}
	return t.history.update(last)
}

// settleHooks stores what has become of the hooks that the last revision had begun, and deletes those that Helm would have deleted.
func (t *hookTracker) settleHooks(ctx context.Context, await bool) error {
	if t.history.last.Info.Status.IsPending() && !has(t.history.last, revisionLabel) {
		return fault.New(fault.Invalid, "change the Helm release",
			"helm has begun its revision %d, which is %s; if that has stopped, run: %s", t.history.last.Version, t.history.last.Info.Status,
			remedy.DropRevision(t.inventory.owner.namespace, t.inventory.owner.name, t.history.last.Version))
	}
	for _, h := range t.history.last.Hooks {
		if h.LastRun.Phase != release.HookPhaseRunning && h.LastRun.Phase != release.HookPhaseUnknown {
			continue
		}
		live, err := t.inventory.manifests.Find(ctx, t.inventory.hookObject(h))
		if err != nil {
			return err
		}
		h.LastRun.Phase = release.HookPhaseFailed
		if live == nil || live.GetDeletionTimestamp() != nil {
			continue
		}
		switch ended, succeeded := kube.Ended(live); {
		case succeeded || !cluster.RunsOnce(h.Kind):
			h.LastRun.Phase = release.HookPhaseSucceeded
		case !ended && await:
			return &fault.Error{Kind: fault.NotYet, Message: t.runs(h)}
		}
	}
	if err := t.history.update(t.history.last); err != nil {
		return err
	}
	for _, h := range t.history.last.Hooks {
		if h.LastRun.Phase == release.HookPhaseSucceeded && isDeletedAfter(h) && !cluster.IsKeptKind(h.Kind) {
			if list, err := t.helm.Build(strings.NewReader(h.Manifest), false); err == nil {
				_, _ = t.helm.Delete(list, metav1.DeletePropagationBackground) // one that stays is in nothing's way
			}
		}
	}
	return nil
}

func isDeletedAfter(h *release.Hook) bool {
	return slices.Contains(h.DeletePolicies, release.HookSucceeded)
}

// skipHooks takes the events from the hooks of a revision that have had their turn in earlier attempts. Those of an installation never
// run twice, unless an upgrade would run them, too. Nor do they run for objects that Ichor has applied without a release.
func (t *hookTracker) skipHooks(next *release.Release, existing []*unstructured.Unstructured) {
	events, installs := t.history.events(), !t.history.isUpgrade()
	adopts := installs && t.history.last == nil && slices.ContainsFunc(existing, func(live *unstructured.Unstructured) bool {
		return kube.AppliedBy(live, kube.FieldManager) && t.inventory.owner.isLabelled(live) && !cluster.IsKeptKind(live.GetKind())
	})
	var before []*release.Hook
	if t.history.continues() || installs && t.history.last != nil && t.history.last.Info.Status == common.StatusFailed {
		before = t.history.last.Hooks
	}
	for n, h := range next.Hooks {
		i := slices.IndexFunc(before, func(o *release.Hook) bool { return o.Kind == h.Kind && o.Name == h.Name && eventsOf(o) == eventsOf(h) })
		if t.history.continues() && !t.log.dryRun {
			i = n
		}
		h.Events = slices.DeleteFunc(slices.Clone(h.Events), func(e release.HookEvent) bool {
			return slices.Contains(events, e) && (adopts || e == events[0] && has(next, appliedLabel) || i >= 0 && t.hasRun(before[i], e))
		})
		h.LastRun = release.HookExecution{}
	}
}

// eventsOf returns the events that the chart gives a hook.
func eventsOf(h *release.Hook) string {
	if objects, _ := kube.Decode("of a hook", []byte(h.Manifest)); len(objects) > 0 {
		return objects[0].GetAnnotations()[cluster.HookAnnotation]
	}
	return ""
}

// hasRun reports whether a hook of the last revision has done its work for an event. What is deleted after it, such as an account, is needed again.
func (t *hookTracker) hasRun(h *release.Hook, e release.HookEvent) bool {
	ofUpgrades := slices.Contains(h.Events, release.HookPreUpgrade) || slices.Contains(h.Events, release.HookPostUpgrade)
	ranBefore := e == t.history.events()[1] && slices.Contains(h.Events, t.history.events()[0]) // the result may be of that event
	ran := !slices.Contains(h.Events, e) || h.LastRun.Phase == release.HookPhaseSucceeded && !ranBefore
	return ran && (cluster.RunsOnce(h.Kind) || !isDeletedAfter(h)) && (t.history.continues() || !ofUpgrades)
}

// noteHooks notes the Jobs and Pods that run for some events.
func (t *hookTracker) noteHooks(r *release.Release, events ...release.HookEvent) {
	for _, e := range events {
		for _, h := range r.Hooks {
			if cluster.RunsOnce(h.Kind) && slices.Contains(h.Events, e) {
				t.log.note(t.inventory.hookObject(h), live.ChangeHook, e.String())
			}
		}
	}
}

// runs says that a hook runs.
func (t *hookTracker) runs(h *release.Hook) string {
	obj := t.inventory.hookObject(h)
	return fmt.Sprintf("hook %s runs (see: %s)", kube.ChangeOf(obj), remedy.Describe(kube.Named(obj)))
}

// failed returns the hook of the current revision that has failed in this action; nil if none has.
func (t *hookTracker) failed() *release.Hook {
	if t.history.current == nil {
		return nil
	}
	for _, h := range t.history.current.Hooks {
		if h.LastRun.Phase == release.HookPhaseFailed && !h.LastRun.StartedAt.Before(t.begun) {
			return h
		}
	}
	return nil
}

// holdsLogs reports whether an object is the Job or Pod of that hook. It stays until the hook runs again, whatever its delete policy.
func (t *hookTracker) holdsLogs(obj *unstructured.Unstructured) bool {
	h := t.failed()
	return h != nil && cluster.RunsOnce(h.Kind) && kube.KeyOf(t.inventory.hookObject(h)) == kube.KeyOf(obj)
}

// failedHook is the error for that hook; nil without one.
func (t *hookTracker) failedHook(ctx context.Context) error {
	h := t.failed()
	if h == nil {
		return nil
	}
	obj, way := t.inventory.hookObject(h), "the next apply runs it again"
	if live, _ := t.inventory.manifests.Find(ctx, obj); live != nil && kube.Failure(live) != "" { // after a deadline it has no pod with logs
		way = "it reports " + kube.Failure(live) + "; " + way
	}
	if t.uninstalling {
		way += fmt.Sprintf("; to go without it, run: %s, which also deletes claims and definitions",
			remedy.UninstallWithoutHooks(t.inventory.owner.namespace, t.inventory.owner.name))
	}
	see := remedy.Describe(kube.Named(obj))
	if cluster.RunsOnce(h.Kind) { // other kinds have no log
		see = remedy.HookLog(remedy.Object{Namespace: obj.GetNamespace(), Type: strings.ToLower(h.Kind), Name: h.Name})
	}
	return fault.New(fault.Invalid, "", "hook %s has failed (see: %s); %s", kube.ChangeOf(obj), see, way)
}
