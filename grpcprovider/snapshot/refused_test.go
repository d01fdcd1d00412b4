package snapshot

import (
	"encoding/json"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// Without a worker the provider predicts the effects of the signals in a history. It must refuse what the group will.
func TestRefusedSignalsHaveNoEffect(t *testing.T) {
	newer, err := json.Marshal(api.OwnMessage{Message: json.RawMessage(`{"delta":1,"newer":true}`)})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name, payload       string
		standalone, applied bool
	}{
		{name: api.SignalIncreaseSize, payload: `{"delta":1}`, applied: true},
		{name: api.SignalIncreaseSize, payload: `{"delta":1,"planOnly":true}`},
		{name: api.SignalIncreaseSize, payload: string(newer), applied: true},
		{name: api.SignalIncreaseSize, payload: `{"delta":1,"newer":true,"fromIchor":true}`},
		{name: api.SignalEnd, payload: `{"cluster":{"name":"other"}}`, standalone: true},
		{name: api.SignalPause, payload: `"kernel trouble"`},
		{name: api.SignalEnd, payload: `{}`},
		{name: api.SignalEnd, payload: `{}`, standalone: true, applied: true},
		{name: api.SignalEnd, payload: `{"cluster":{"uid":"u1"},"whole":true}`, applied: true},
	} {
		payloads := converter.GetDefaultDataConverter()
		input, err := payloads.ToPayloads(json.RawMessage(tc.payload))
		if err != nil {
			t.Fatal(err)
		}
		var h history
		(&temporal{converter: payloads}).take(&h, &historypb.HistoryEvent{
			EventType: enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED,
			Attributes: &historypb.HistoryEvent_WorkflowExecutionSignaledEventAttributes{
				WorkflowExecutionSignaledEventAttributes: &historypb.WorkflowExecutionSignaledEventAttributes{SignalName: tc.name, Input: input},
			},
		})
		v := newGroupState(scaling.State{Facts: api.GroupFacts{Cluster: ref, Role: cluster.RoleWorker, Max: 3, Standalone: tc.standalone}})
		v.apply(h.signals...)
		if applied := v.Generation > 0 || v.Ending; applied != tc.applied {
			t.Errorf("%+v: applied %t", tc, applied)
		}
	}
}
