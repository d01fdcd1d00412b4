package helm

import (
	"fmt"
	"slices"
	"strings"

	"helm.sh/helm/v4/pkg/release/common"
	release "helm.sh/helm/v4/pkg/release/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/kube"
)

// settle ends a revision that an earlier child has left: the Lease proves that it works no more. Errors: NotYet while a hook runs that the
// addon still has.
func (s *session) settle() error {
	last := s.last
	if last == nil || !isUnfinished(last) {
		return nil
	}
	if err := s.settleHooks(s.isSame() && last.Info.Status.IsPending()); err != nil {
		return err
	}
	if last.Info.Status == common.StatusUninstalling { // its data is there, so an upgrade follows
		last.SetStatus(common.StatusSuperseded, "Removal taken back")
		return s.update(last)
	}
	last.SetStatus(common.StatusFailed, "Interrupted")
	set(last, interruptedLabel)
	return s.update(last)
}

// settleUninstall lets an interrupted removal go on without the hooks that have succeeded: what they need may be deleted by now.
func (s *session) settleUninstall() error {
	last := s.last
	if !isUnfinished(last) {
		return nil
	}
	if err := s.settleHooks(last.Info.Status == common.StatusUninstalling); err != nil || last.Info.Status != common.StatusUninstalling {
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
	return s.update(last)
}

// settleHooks stores what has become of the hooks that the last revision had begun, and deletes those that Helm would have deleted.
func (s *session) settleHooks(await bool) error {
	if s.last.Info.Status.IsPending() && !has(s.last, revisionLabel) {
		return fault.New(fault.Invalid, "change the release",
			"helm has begun its revision %d, which is %s; if that has stopped, run: kubectl -n %s delete secret sh.helm.release.v1.%s.v%[1]d",
			s.last.Version, s.last.Info.Status, s.Namespace, s.Name)
	}
	for _, h := range s.last.Hooks {
		if h.LastRun.Phase != release.HookPhaseRunning && h.LastRun.Phase != release.HookPhaseUnknown {
			continue
		}
		live, err := s.api.Manifests.Find(s.ctx, s.hookObject(h))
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
			return &fault.Error{Kind: fault.NotYet, Message: s.runs(h)}
		}
	}
	if err := s.update(s.last); err != nil {
		return err
	}
	for _, h := range s.last.Hooks {
		if h.LastRun.Phase == release.HookPhaseSucceeded && isDeletedAfter(h) && !cluster.IsKeptKind(h.Kind) {
			if list, err := s.helm.Build(strings.NewReader(h.Manifest), false); err == nil {
				_, _ = s.helm.Delete(list, metav1.DeletePropagationBackground) // one that stays is in nothing's way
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
func (s *session) skipHooks(next *release.Release, existing []*unstructured.Unstructured) {
	events, installs := s.events(), !s.isUpgrade()
	adopts := installs && s.last == nil && slices.ContainsFunc(existing, func(live *unstructured.Unstructured) bool {
		return kube.AppliedBy(live, kube.FieldManager) && s.isLabelled(live) && !cluster.IsKeptKind(live.GetKind())
	})
	var before []*release.Hook
	if s.continues() || installs && s.last != nil && s.last.Info.Status == common.StatusFailed {
		before = s.last.Hooks
	}
	for n, h := range next.Hooks {
		i := slices.IndexFunc(before, func(o *release.Hook) bool { return o.Kind == h.Kind && o.Name == h.Name && eventsOf(o) == eventsOf(h) })
		if s.continues() && !s.DryRun {
			i = n
		}
		h.Events = slices.DeleteFunc(slices.Clone(h.Events), func(e release.HookEvent) bool {
			return slices.Contains(events, e) && (adopts || e == events[0] && has(next, appliedLabel) || i >= 0 && s.hasRun(before[i], e))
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
func (s *session) hasRun(h *release.Hook, e release.HookEvent) bool {
	ofUpgrades := slices.Contains(h.Events, release.HookPreUpgrade) || slices.Contains(h.Events, release.HookPostUpgrade)
	ranBefore := e == s.events()[1] && slices.Contains(h.Events, s.events()[0]) // the result may be of that event
	ran := !slices.Contains(h.Events, e) || h.LastRun.Phase == release.HookPhaseSucceeded && !ranBefore
	return ran && (cluster.RunsOnce(h.Kind) || !isDeletedAfter(h)) && (s.continues() || !ofUpgrades)
}

// noteHooks notes the Jobs and Pods that run for some events.
func (s *session) noteHooks(r *release.Release, events ...release.HookEvent) {
	for _, e := range events {
		for _, h := range r.Hooks {
			if cluster.RunsOnce(h.Kind) && slices.Contains(h.Events, e) {
				s.note(s.hookObject(h), cluster.ChangeHook, e.String())
			}
		}
	}
}

// runs says that a hook runs.
func (s *session) runs(h *release.Hook) string {
	obj := s.hookObject(h)
	return fmt.Sprintf("hook %s runs (see: %s)", kube.ChangeOf(obj), kube.Command("describe", obj))
}

// failedHook is the error for a hook of the current revision that has failed; nil if none has.
func (s *session) failedHook() error {
	if s.current == nil {
		return nil
	}
	for _, h := range s.current.Hooks {
		if obj := s.hookObject(h); h.LastRun.Phase == release.HookPhaseFailed && !h.LastRun.StartedAt.Before(s.begun) {
			way := "the next apply runs it again"
			if s.child.Action == actionUninstall {
				way += fmt.Sprintf("; to go without it, run: helm -n %s uninstall %s --no-hooks, which also deletes claims and definitions",
					s.Namespace, s.Name)
			}
			return fault.New(fault.Invalid, "", "hook %s has failed (see: kubectl -n %s logs %s/%s); %s", kube.ChangeOf(obj), obj.GetNamespace(),
				strings.ToLower(h.Kind), h.Name, way)
		}
	}
	return nil
}
