package lives

import (
	"encoding/json"
	"strings"
	"time"

	historypb "go.temporal.io/api/history/v1"
	"google.golang.org/protobuf/proto"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/workflows/api"
)

// Sized is an upgrade with what it has cost. testsuite/bench reads it as JSON.
type Sized struct {
	Upgrade string
	// Nodes are the worker nodes at its start, Removed those that the autoscaler has removed, and Blocked how often it needed a resume.
	Nodes, Removed, Blocked int
	SpecBytes               int
	// Bytes are those of the histories of all workflows, by their type. Runs and Largest are those of the upgrade itself.
	Bytes         map[string]int
	Runs, Largest int
	// Inputs has the bytes of the largest input, by the type of the activity. Payload are those of the largest event of any workflow.
	Inputs  map[string]int
	Payload int

	History []temporal.Run `json:"-"`
	// OfNode has the bytes of each worker node's own workflow and inputs.
	OfNode map[string]int `json:"-"`
	Calls  map[string]int `json:"-"`
}

// AutoscalerRemoves empties a node and asks its group to delete it.
func (l *Life) AutoscalerRemoves(name string) {
	l.World.EmptyNode(name)
	l.Must(l.Client.SignalWorkflow(l.T.Context(), cluster.GroupID(Demo, GroupOf(name)), "", api.SignalDeleteNodes,
		api.ScaleRequest{RequestID: "remove-" + name, Origin: api.OriginAutoscaler, Nodes: []string{name}}))
}

// Weigh adds up the events since a time.
func (l *Life) Weigh(out *Sized, since time.Time) {
	out.Bytes, out.OfNode, out.Calls, out.Runs = map[string]int{}, map[string]int{}, map[string]int{}, len(out.History)
	out.Inputs = map[string]int{}
	for _, r := range l.Temporal.Runs() {
		bytes := 0
		for _, e := range l.Temporal.History(r.RunID) {
			if e.GetEventTime().AsTime().Before(since) {
				continue
			}
			bytes, out.Payload = bytes+proto.Size(e), max(out.Payload, proto.Size(e))
			if a := e.GetActivityTaskScheduledEventAttributes(); a != nil {
				name := a.GetActivityType().GetName()
				out.Calls[name]++
				out.Inputs[name] = max(out.Inputs[name], proto.Size(a.GetInput()))
			}
			if node := nodeOf(r, e); strings.Contains(node, "-pool") {
				out.OfNode[node] += proto.Size(e)
			}
		}
		out.Bytes[r.Type] += bytes
		if r.Type == api.TypeRollingUpgrade {
			out.Largest = max(out.Largest, bytes)
		}
	}
}

// nodeOf returns the node to whose workflow an event belongs, or for which it starts a workflow or an activity.
func nodeOf(r temporal.Run, e *historypb.HistoryEvent) string {
	id := e.GetStartChildWorkflowExecutionInitiatedEventAttributes().GetWorkflowId()
	if r.Type == api.TypeUpgradeNode {
		id = r.ID
	}
	if node, ok := strings.CutPrefix(id, cluster.NodeWorkID(Demo, "")); ok {
		return node
	}
	var in struct {
		Target struct{ Node cluster.NodeAddress }
	}
	for _, p := range e.GetActivityTaskScheduledEventAttributes().GetInput().GetPayloads() {
		_ = json.Unmarshal(p.GetData(), &in) // other inputs name no node
	}
	return in.Target.Node.Name
}
