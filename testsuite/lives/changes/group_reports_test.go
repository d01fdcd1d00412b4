package changes

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

// fullReports counts the reports with all worker nodes that the latest operation has received.
func fullReports(l *lives.Life) (n int) {
	for _, e := range l.Temporal.History(l.Latest().RunID) {
		signal := e.GetWorkflowExecutionSignaledEventAttributes()
		if signal.GetSignalName() != api.SignalReport {
			continue
		}
		var r api.GroupReport
		l.Must(json.Unmarshal(signal.GetInput().GetPayloads()[0].GetData(), &r))
		n += lives.When(r.Full && r.Group == lives.Workers, 1)
	}
	return n
}

// A deletion reaches the running operation without the members that stay.
func TestDeletionsNeedNoFullReport(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		draining, _ := l.BlockDrain(0)
		before := fullReports(l)
		for _, m := range l.Machines(lives.Workers) {
			if m.Name != draining {
				l.AutoscalerRemoves(m.Name)
				time.Sleep(time.Minute)
			}
		}
		time.Sleep(15 * time.Minute)
		var p api.Progress
		answer, err := l.Client.QueryWorkflow(l.T.Context(), l.Latest().ID, "", api.QueryProgress)
		l.Must(err)
		l.Must(answer.Get(&p))
		if got := fullReports(l) - before; len(p.Nodes) != 2 || got != 0 {
			l.T.Errorf("%d full reports were sent, and the operation knows of %+v", got, p.Nodes)
		}
	})
}
