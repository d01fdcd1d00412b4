package standalone

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/google/uuid"
	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// configure sends the configuration of the file to a running workflow, unless the workflow certainly has
// it. serviceerror.NotFound means that the workflow has ended.
func (o StartOptions) configure(ctx context.Context, c Temporal, id string, run *latestRun, want api.GroupInput, log *slog.Logger) error {
	e, err := o.read(ctx, c, id, run, want.Cluster.Name)
	if err != nil {
		return err
	}
	want = e.keepIdentity(want)
	if err := e.refuse(id, want); err != nil {
		return err
	}
	log = log.With("run", run.id)
	changed := differences(e.now, want)
	if len(changed) == 0 && !e.configured {
		log.InfoContext(ctx, "the group's workflow runs already")
		return nil
	}
	// Without the run id: the group may have continued as new.
	err = c.SignalWorkflow(ctx, id, "", api.SignalConfigure, api.OwnMessage{Message: api.ConfigureRequest{RequestID: uuid.NewString(), Input: want}})
	var ended *serviceerror.NotFound
	switch {
	case errors.As(err, &ended):
		return err
	case err != nil:
		return connect.Provider.Fault("configure "+id, err)
	case len(changed) == 0:
		log.InfoContext(ctx, "the group's workflow runs already; the configuration of the file was sent again")
	default:
		log.InfoContext(ctx, "the group gets the configuration of the file; new machines follow it, existing ones stay as they are",
			"changed", strings.Join(changed, ", "), "min", want.Min, "max", want.Max)
	}
	return nil
}

// runningGroup is a running workflow according to the history of its run.
type runningGroup struct {
	started api.GroupInput
	// now is the input with all configurations that were sent since. The workflow may have refused
	// some of them.
	now api.GroupInput
	// configured is true if the workflow has received a configuration.
	configured bool
}

// read reads the whole history of a run, since any message may have changed the configuration.
func (o StartOptions) read(ctx context.Context, c Temporal, id string, run *latestRun, name string) (runningGroup, error) {
	op := "start " + id
	var e runningGroup
	events := c.GetWorkflowHistory(ctx, id, run.id, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	if !events.HasNext() {
		return e, fault.New(fault.Unavailable, op, "its history is empty")
	}
	first, err := events.Next()
	if err != nil {
		return e, connect.Provider.Fault("read the history of "+id, err)
	}
	begun := first.GetWorkflowExecutionStartedEventAttributes()
	if begun.GetWorkflowType().GetName() != api.TypeScaleNodeGroup {
		return e, fault.New(fault.Conflict, op, "a workflow of type %q has this id", begun.GetWorkflowType().GetName())
	}
	if err := o.Converter.FromPayloads(begun.GetInput(), &e.started); err != nil {
		return e, fault.New(fault.Conflict, op, "the input of the running workflow cannot be read; is it encrypted with other keys? (%v)", err)
	}
	if e.started.Standalone == nil {
		return e, fault.New(fault.Conflict, op, "it belongs to a cluster that Ichor made; serve that with --cluster %s, or give this one another name", name)
	}
	e.now = e.started
	for events.HasNext() {
		event, err := events.Next()
		if err != nil {
			return e, connect.Provider.Fault("read the history of "+id, err)
		}
		if message := configuring(event); message != nil {
			o.apply(&e, message)
		}
	}
	return e, nil
}

// configuring returns the payload of a configuration, sent as a signal or an update, and nil for any
// other event.
func configuring(event *historypb.HistoryEvent) *commonpb.Payloads {
	if s := event.GetWorkflowExecutionSignaledEventAttributes(); s.GetSignalName() == api.SignalConfigure {
		return s.GetInput()
	}
	if u := event.GetWorkflowExecutionUpdateAcceptedEventAttributes().GetAcceptedRequest().GetInput(); u.GetName() == api.SignalConfigure {
		return u.GetArgs()
	}
	return nil
}

// apply applies a configuration as the workflow does, as far as it matters here. An invalid one changes
// nothing.
func (o StartOptions) apply(e *runningGroup, message *commonpb.Payloads) {
	e.configured = true
	var req api.ConfigureRequest
	if err := o.Converter.FromPayloads(message, &req); err != nil {
		return
	}
	in := req.Input
	if in.Standalone == nil || in.Group != e.started.Group || in.Cluster.Name != e.started.Cluster.Name {
		return
	}
	in.Cluster = e.started.Cluster
	if len(in.Subnets) == 0 {
		in.Subnets = e.now.Subnets
	}
	if len(in.Params) == 0 {
		in.Params = e.now.Params
	}
	e.now = in
}

// keepIdentity keeps the cluster's uid of a running group, with which its machines are tagged, also if
// the store that had it is lost. In another account the group has no machines.
func (e runningGroup) keepIdentity(want api.GroupInput) api.GroupInput {
	a, b := e.started.Cloud, want.Cloud
	if e.started.Cluster.Name != want.Cluster.Name || a.Provider != b.Provider || a.Region != b.Region || a.Credentials != b.Credentials {
		return want
	}
	s := *want.Standalone
	s.Kube.Ref, want.Cluster, want.Standalone = e.started.Cluster, e.started.Cluster, &s
	return want
}

// refuse returns an error with the fields that a running workflow cannot change.
func (e runningGroup) refuse(id string, want api.GroupInput) error {
	fixed := []string{
		"cloud", "region", "credentials", "cluster", // where the machines are, and whose
		"tag", // machines are taken over once, at the start
	}
	changed := slices.DeleteFunc(differences(e.started, want), func(f string) bool { return !slices.Contains(fixed, f) })
	// For the workflow, an empty list of these means the present one.
	if len(want.Subnets) == 0 && len(e.now.Subnets) > 0 {
		changed = append(changed, "subnets")
	}
	if len(want.Params) == 0 && len(e.now.Params) > 0 {
		changed = append(changed, "params")
	}
	if len(changed) == 0 {
		return nil
	}
	message := fmt.Sprintf("the running group differs from the file in its %s, and cannot change it. Restore the old value in the file",
		strings.Join(changed, ", "))
	if e.started.Cluster != want.Cluster {
		return fault.New(fault.Conflict, "start "+id, "%s", message)
	}
	return fault.New(fault.Conflict, "start "+id, "%s; or, to use the value of the file (the machines stay, and are found again by their tags), run\n"+
		"  %s\nand start the provider again", message, remedy.Terminate(remedy.Temporal{}, id))
}

// differences names the fields of the file in which two inputs differ. Fields that workflows change by
// themselves are left out.
func differences(have, want api.GroupInput) []string {
	var out []string
	for _, f := range []struct {
		field      string
		have, want any
	}{
		{"cloud", have.Cloud.Provider, want.Cloud.Provider},
		{"region", have.Cloud.Region, want.Cloud.Region},
		{"credentials", have.Cloud.Credentials, want.Cloud.Credentials},
		{"cluster", have.Cluster, want.Cluster},
		{"zone", have.Zone, want.Zone},
		{"flavor", have.Flavor, want.Flavor},
		{"image", have.ImageID, want.ImageID},
		{"min", have.Min, want.Min},
		{"max", have.Max, want.Max},
		{"diskGiB", have.DiskGiB, want.DiskGiB},
		{"networks", have.Networks, want.Networks},
		{"subnets", have.Subnets, want.Subnets},
		{"params", have.Params, want.Params},
		{"tags", have.Tags, want.Tags},
		{"antiAffinity", have.Spread, want.Spread},
		{"alternatives", have.Alternatives, want.Alternatives},
		{"autoscaling", have.Autoscaling, want.Autoscaling},
		{"kubeconfig", have.Standalone.Kube, want.Standalone.Kube},
		{"userData", have.Standalone.UserData, want.Standalone.UserData},
		{"tag", []any{have.Standalone.AdoptTag, have.Standalone.AdoptAlso}, []any{want.Standalone.AdoptTag, want.Standalone.AdoptAlso}},
		{"labels", have.Standalone.Labels, want.Standalone.Labels},
		{"taints", have.Standalone.Taints, want.Standalone.Taints},
		{"resources", have.Standalone.Resources, want.Standalone.Resources},
	} {
		if !same(f.have, f.want) {
			out = append(out, f.field)
		}
	}
	// Another uid is a consequence of other credentials, or of another cloud or region.
	if slices.Contains(out, "credentials") || slices.Contains(out, "region") || slices.Contains(out, "cloud") {
		out = slices.DeleteFunc(out, func(s string) bool { return s == "cluster" || s == "kubeconfig" })
	}
	return out
}

// same compares two values as JSON. Absent and empty are the same.
func same(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	blank := func(s []byte) string {
		if t := string(s); t != "[]" && t != "{}" {
			return t
		}
		return "null"
	}
	return errX == nil && errY == nil && blank(x) == blank(y)
}
