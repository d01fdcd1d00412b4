package lives

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/ichor-project/ichor/workflows/api"
)

// fullReports counts the reports with all worker nodes that the latest operation has received.
func (l *life) fullReports() (n int) {
	for _, e := range l.temporal.History(l.latest().RunID) {
		signal := e.GetWorkflowExecutionSignaledEventAttributes()
		if signal.GetSignalName() != api.SignalReport {
			continue
		}
		var r api.GroupReport
		l.must(json.Unmarshal(signal.GetInput().GetPayloads()[0].GetData(), &r))
		n += when(r.Full && r.Group == workers, 1)
	}
	return n
}

// A deletion reaches the running operation without the members that stay.
func TestDeletionsNeedNoFullReport(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		draining, _ := l.blockDrain(0)
		before := l.fullReports()
		for _, m := range l.machines(workers) {
			if m.Name != draining {
				l.autoscalerRemoves(m.Name)
				time.Sleep(time.Minute)
			}
		}
		time.Sleep(15 * time.Minute)
		var p api.Progress
		answer, err := l.client.QueryWorkflow(l.t.Context(), l.latest().ID, "", api.QueryProgress)
		l.must(err)
		l.must(answer.Get(&p))
		if got := l.fullReports() - before; len(p.Nodes) != 2 || got != 0 {
			l.t.Errorf("%d full reports were sent, and the operation knows of %+v", got, p.Nodes)
		}
	})
}
