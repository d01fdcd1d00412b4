package replay

import (
	"maps"
	"slices"
	"strings"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/workflows/api"
)

// TestEveryRequestIsRecorded requires that the histories of the phases have the requests in
// their names, since a recording that missed its phase would replay as well.
func TestEveryRequestIsRecorded(t *testing.T) {
	const pause, resume, approve, skip, cancel = api.SignalPause, api.SignalResume, api.SignalApprove, api.SignalSkipNode, "cancel"
	want := map[string][]string{
		"asked-cancel":        {pause, resume, skip, cancel},
		"paused-cancel":       {pause, approve, skip, cancel},
		"draining-cancel":     {approve, pause, resume, cancel},
		"parked-cancel":       {approve, pause, resume, cancel},
		"between-legs-cancel": {approve, skip, pause, approve, resume, cancel},
		"reboot-cancel":       {approve, pause, resume, cancel},
		"kubernetes-cancel":   {approve, pause, resume, cancel},
	}
	// For these the workflow of the node is recorded, which only gets the end or resume.
	nodes := map[string][]string{
		"draining-cancel-node": {cancel}, "parked-cancel-node": {resume, cancel}, "parked-skip-node": {cancel},
		"reboot-cancel-node": {cancel}, "kubernetes-cancel-node": {cancel},
	}
	maps.Copy(want, nodes)
	have := map[string][]string{}
	for _, h := range histories(t) {
		name, ok := strings.CutPrefix(h.name, "release0-phases/phase-")
		if !ok {
			continue
		}
		for _, e := range h.GetEvents() {
			switch a := e.GetWorkflowExecutionUpdateAcceptedEventAttributes(); {
			case a != nil:
				have[name] = append(have[name], a.GetAcceptedRequest().GetInput().GetName())
			case e.GetEventType() == enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_CANCEL_REQUESTED:
				have[name] = append(have[name], cancel)
			case e.GetWorkflowExecutionSignaledEventAttributes().GetSignalName() == resume:
				have[name] = append(have[name], resume)
			}
		}
	}
	for name, requests := range want {
		if !slices.Equal(have[name], requests) {
			t.Errorf("phase-%s holds %q, want %q", name, have[name], requests)
		}
		delete(have, name)
	}
	for name := range have {
		t.Errorf("phase-%s has no row here", name)
	}
}
