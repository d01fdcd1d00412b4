package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/workflows/api"
)

// verdict is what people read about an object. It is stuck if it waits for a person.
type verdict struct {
	reason, message string
	ready, stuck    bool
}

// explain says how far the cluster of an object is, and which command helps.
func explain(o *kube.ClusterObject, is found) verdict {
	name := o.Name
	stuck := func(reason, format string, args ...any) verdict {
		return verdict{reason: reason, message: fmt.Sprintf(format, args...), stuck: true}
	}
	if is.record.Phase == cluster.PhaseReleased {
		return stuck(reasonRefused, "the cluster is unmanaged, so Ichor no longer changes it; deleting this object leaves the cluster running")
	}
	const again = "delete this object and apply it again to recreate the cluster"
	if is.State == gitops.FollowApplied && is.exists() && !is.source.MayChange(is.record, is.FollowedCluster) {
		is.State = gitops.FollowRefused // as the source finds before its next comparison
	}
	switch is.State {
	case gitops.FollowApplied:
		if !is.exists() {
			return stuck(reasonDeleted, "the cluster was deleted; %s", again)
		}
		return verdict{reason: reasonApplied, message: cmp.Or(is.Message, "the cluster matches the spec"), ready: true}
	case gitops.FollowApplying:
		if blocked := cmp.Or(is.progress.Blocked, is.Message); blocked != "" {
			return stuck(reasonBlocked, "%s; for the remedy: %s", blocked, remedy.Status(name))
		}
		return verdict{reason: reasonApplying, message: stepText(is.progress) + waitText(is.progress) + "to see more: " + string(remedy.Watch(name))}
	case gitops.FollowApproval:
		return stuck(reasonApproval, "the spec deletes parts of the cluster; to approve that: %s",
			remedy.ApproveObject(o.Namespace, name, strings.Join(is.Removes, ",")))
	case gitops.FollowRefused:
		if is.exists() && !is.source.Owns(is.record, is.FollowedCluster) {
			return stuck(reasonRefused, "%s", notOwned(name, is))
		}
		if is.record.Phase != cluster.PhaseReady {
			return stuck(reasonRefused, "%s; to continue: %s", is.Message, tryAgain(o, is))
		}
		return stuck(reasonRefused, "%s", is.Message)
	case gitops.FollowStopped:
		return stuck(reasonStopped, "%s; to continue: %s", is.Message, tryAgain(o, is))
	case gitops.FollowFailed:
		return stuck(reasonFailed, "%s; for the remedy: %s; to try again: %s", is.Message, remedy.Status(name), tryAgain(o, is))
	case gitops.FollowInvalid:
		return stuck(reasonInvalid, "%s", is.Message)
	case gitops.FollowDeleted, gitops.FollowMissing:
		return stuck(reasonDeleted, "the cluster was deleted; %s", again)
	}
	if is.suspended() {
		return stuck(reasonSuspended, "the spec is applied once the object is no longer suspended: %s", remedy.ResumeObject(o.Namespace, name))
	}
	return verdict{reason: reasonWaiting, message: cmp.Or(is.Message, "the change will start soon")}
}

// notOwned says whose the cluster of an object is, and how the object gets it.
func notOwned(name string, is found) string {
	why := "the cluster exists, and this object has not created it"
	if o := is.record.Owner; o.Source != "" && o.Source != is.source.Name {
		why = "the cluster belongs to " + o.String()
	}
	if is.source.Adopts(name) {
		return fmt.Sprintf("%s, which took it over after this object was allowed to adopt it; to adopt it again, "+
			"Ichor's administrator must remove %s from the worker's --custom-resources-adopt, wait until this message changes, and add it again", why, name)
	}
	return why + "; Ichor's administrator can allow this object to change the cluster, with the worker's --custom-resources-adopt " + name
}

// stepText names the step that an operation is at.
func stepText(p api.Progress) string {
	i := slices.IndexFunc(p.Steps, func(s api.StepStatus) bool { return s.State == api.StepDoing || s.State == api.StepPaused })
	if i < 0 {
		return ""
	}
	s := p.Steps[i]
	text := fmt.Sprintf("step %d of %d: %s", i+1, len(p.Steps), s.Name)
	if s.Detail != "" {
		text += ", " + s.Detail
	}
	return text + "; "
}

// waitText names the first cause for which an operation takes long, with its remedy.
func waitText(p api.Progress) string {
	if len(p.Waits) == 0 {
		return ""
	}
	w := p.Waits[0]
	text := fmt.Sprintf("waiting since %s: %s; ", w.Since.UTC().Format(time.RFC3339), w)
	if w.Advice() != "" {
		text += string(w.Advice()) + "; "
	}
	return text
}
