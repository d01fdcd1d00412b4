package snapshot

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// groupID names a group to the autoscaler and to people.
func groupID(cluster, group string) string { return cluster + "/" + group }

// render returns the group as the autoscaler sees it. due is when the next deadline changes that, or
// zero.
func (v *groupState) render(now time.Time) (g *provider.Group, due time.Time) {
	g = &provider.Group{
		ID: groupID(v.Facts.Cluster.Name, v.Facts.Group), Facts: v.Facts, Generation: v.Generation,
		Paused: v.whyPaused(), Instances: make([]provider.Instance, 0, len(v.Members)),
	}
	for _, m := range v.Members {
		// A machine that was replaced before it had a provider ID has given its ids to
		// the replacement: the autoscaler does not know it.
		if m.Phase == api.MemberGone || !m.Counted() && m.ProviderID == "" && m.Instance == "" {
			continue
		}
		i := provider.Instance{ID: shownID(m), State: stateOf(m.Phase), Name: m.Name, Aliases: aliases(m)}
		if m.Counted() {
			g.Target++
		}
		switch late := v.deadline(m); {
		case m.Phase == api.MemberFailed && !machineKnown(m):
			i.Error = errorOf(m)
		case i.State != provider.Creating || late.IsZero():
		case now.Before(late):
			if due.IsZero() || late.Before(due) {
				due = late
			}
		default:
			i.Error = &provider.InstanceError{
				Class: provider.Other, Code: codeNotJoined,
				Message: "there is no machine after " + v.Facts.Provision.String() + ", and the group has not reported why",
			}
		}
		g.Instances = append(g.Instances, i)
	}
	slices.SortFunc(g.Instances, func(a, b provider.Instance) int { return strings.Compare(a.ID, b.ID) })
	return g, due
}

// whyPaused returns why requests are refused, or nothing.
func (v *groupState) whyPaused() string {
	switch {
	case v.Ending:
		return "the group is being deleted"
	case v.Paused == nil:
		return ""
	case v.Paused.Reason == "":
		return "the group is paused"
	}
	return "the group is paused: " + v.Paused.Reason
}

// machineKnown reports whether a machine has been seen. Such an instance never has an error:
// the autoscaler deletes instances with errors at once and undrained, even if the node has
// joined in the meantime. It gives up by itself on machines whose nodes do not join.
func machineKnown(m api.GroupMember) bool { return m.ProviderID != "" || m.CloudID != "" }

// deadline is when an instance without a machine counts as failed although its group has not
// said so; zero once there is a machine. It lies after the group's own deadline and before the
// autoscaler's: 18 s before it with the defaults of both.
func (v *groupState) deadline(m api.GroupMember) time.Time {
	if v.Facts.Provision <= 0 || m.Accepted.IsZero() || machineKnown(m) {
		return time.Time{}
	}
	return m.Accepted.Add(v.Facts.Provision + v.Facts.Provision/20)
}

// shownID is the provider ID once it is known, before that the placeholder.
func shownID(m api.GroupMember) string {
	switch {
	case m.ProviderID != "":
		return m.ProviderID
	case m.Instance != "":
		return m.Instance
	}
	return m.ID
}

func aliases(m api.GroupMember) []string {
	var out []string
	if m.ProviderID != "" && m.Instance != "" && m.Instance != m.ProviderID {
		out = append(out, m.Instance)
	}
	return append(out, m.Aliases...)
}

func stateOf(p api.MemberPhase) provider.State {
	switch p {
	case api.MemberReady, api.MemberJoined:
		return provider.Running
	case api.MemberDraining, api.MemberDeleting, api.MemberGone:
		return provider.Deleting
	case api.MemberWanted, api.MemberCreating, api.MemberBooting, api.MemberFailed:
	}
	return provider.Creating
}

// Codes of failed creations that are no fault kind. They never change, since alerts may use them.
const (
	codeNotJoined    = "not-joined"
	codeImageMissing = "image-missing"
	codeBeyondMax    = "beyond-max"
)

// errorOf returns the failure of a member in the autoscaler's classes.
func errorOf(m api.GroupMember) *provider.InstanceError {
	f := api.Failure{Kind: fault.Internal, Message: m.Note}
	if m.Failure != nil {
		f = *m.Failure
	}
	if f.Message == "" {
		f.Message = "the machine could not be created"
	}
	e := &provider.InstanceError{Class: provider.Other, Code: strings.ToLower(string(f.Kind)), Message: f.Message}
	switch {
	case f.Reason == fault.BeyondMax:
		e.Code = codeBeyondMax
	case f.Kind == fault.Quota, f.Kind == fault.Capacity:
		e.Class = provider.OutOfResources
	case f.Kind == fault.NotYet:
		e.Code = codeNotJoined
	case f.Reason == fault.ImageMissing:
		e.Code = codeImageMissing
	case f.Kind == "":
		e.Code = strings.ToLower(string(fault.Internal))
	}
	return e
}
