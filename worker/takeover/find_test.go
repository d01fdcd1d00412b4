package takeover

import (
	"os"
	"path/filepath"
	"testing"

	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/sdk/client"
)

// recorded returns the events of a history of testsuite/replay, as if a worker with this version had run its last task.
func recorded(t *testing.T, name, version string) (olderRun, []*historypb.HistoryEvent) {
	t.Helper()
	file, err := os.Open(filepath.Join("..", "..", "testsuite", "replay", name+".json"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }() // opened for reading
	h, err := client.HistoryFromJSON(file, client.HistoryJSONOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var last *historypb.WorkflowTaskCompletedEventAttributes
	for _, e := range h.GetEvents() {
		if task := e.GetWorkflowTaskCompletedEventAttributes(); task != nil {
			task.Identity, last = "ichor-worker@host/1 31e08832", task
		}
	}
	last.Identity = "ichor-worker@host/1" + version
	started := h.GetEvents()[0].GetWorkflowExecutionStartedEventAttributes()
	return olderRun{id: started.GetWorkflowId(), runID: started.GetOriginalExecutionRunId()}, h.GetEvents()
}

func TestWhichRunsAreTakenOver(t *testing.T) {
	const replays, fails, rotation = "histories/release0-life/group-scaled", "released/histories/group-idle", "histories/rotating/rotate"
	for _, c := range []struct{ history, version, want string }{
		{replays, " 31e08832", ""},
		{replays, " e5e22c8a", ""},
		{replays, " 7630e8e9", "0.5.0"},
		{replays, "", "0.1.0"},
		{replays, " 0123abc", ""},
		{fails, " 0123abc", "0123abc"},
		{rotation, " 7630e8e9", ""},
	} {
		if got, err := new(Runs).olderRelease(recorded(t, c.history, c.version)); got != c.want || err != nil {
			t.Errorf("%s with a worker%s: %q, want %q; %v", c.history, c.version, got, c.want, err)
		}
	}
}

func TestWhichRunsEnd(t *testing.T) {
	for history, ends := range map[string]bool{
		"release0-life/group-scaled": false, "release0-life/provision-success": false, "release0-life/delete": false,
		"release0-life/provision-cancel": true, "release0-life/image-hold": true, "release0-life/sweep": true,
		"release0-phases/phase-draining-cancel-node": false, "release0-repair/rollback": true, "release0-repair/restore": false,
		"rotating/rotate": true,
	} {
		_, events := recorded(t, "histories/"+history, "")
		if why := whyItEnds(events, nil); (why != "") != ends {
			t.Errorf("%s: %q", history, why)
		}
	}
}
