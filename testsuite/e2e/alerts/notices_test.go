//go:build systems

package alerts

import (
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// told is the cluster of TestNotices.
const told = "told"

// TestNotices stops the machine of a node that Ichor does not repair, and starts it again. Each receiver gets one message about
// that and one when it is over, also when the worker is killed while it sends.
func TestNotices(t *testing.T) {
	t.Parallel()
	r := startReceivers(t)
	settings := map[string]string{
		"ICHOR_NODE_INTERVAL": "1s", "ICHOR_RECONCILE_INTERVAL": "15s", "ICHOR_NOTIFY_AFTER": "1s", "ICHOR_REPAIR_AFTER": "2s",
	}
	maps.Copy(settings, r.settings())
	s := e2e.Start(t, e2e.Options{Settings: settings})
	c := s.Spec(told)
	for i := range c.Spec.NodeGroups {
		c.Spec.NodeGroups[i].Repair = cluster.RepairNever
	}
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(c))
	s.Ichor(e2e.OK, []string{"✔ slack url=env:CHAT_URL", "✔ alertmanager", "✔ pagerduty", "✔ webhook"}, "notify", told)
	node := s.NodesOf(told, "general")[0]

	stack.Step(t, "begin and end", func(t *testing.T) {
		s := s.On(t)
		s.ByHand(told, node, stack.PowerOff)
		awaitIncidents(s, r, 1, true)
		s.Ichor(e2e.OK, []string{"✘ " + node, "ichor replace " + told + " " + node}, "status", told)
		s.ByHand(told, node, stack.PowerOn)
		awaitIncidents(s, r, 1, false)
	})

	stack.Step(t, "killed while it sends", func(t *testing.T) {
		s := s.On(t)
		arrived, release := make(chan string, 10), make(chan struct{})
		r.mu.Lock()
		r.hold = func(id string) {
			arrived <- id
			<-release
		}
		r.mu.Unlock()
		letGo := sync.OnceFunc(func() { close(release) })
		t.Cleanup(letGo)
		s.ByHand(told, node, stack.PowerOff)
		select {
		case <-arrived:
		case <-time.After(stack.Patience):
			t.Fatal("the webhook got no message")
		}
		s.KillWorker()
		letGo()
		s.StartWorker()
		awaitIncidents(s, r, 2, true)
		s.Until("the webhook gets the message again", func() bool {
			for _, i := range r.find("webhook", node) {
				if i.repeated > 0 {
					return true
				}
			}
			return false
		})
		s.ByHand(told, node, stack.PowerOn)
		awaitIncidents(s, r, 2, false)
	})

	if len(r.refused) > 0 {
		t.Errorf("refused: %q", r.refused)
	}
	s.Ichor(e2e.OK, nil, "delete", "--yes", told)
	s.WantEmpty()
	s.WantNothingRuns(told)
}

// awaitIncidents waits until each receiver knows so many incidents about the nodes, the last of which is open or not. A message
// that the chat gets twice says so.
func awaitIncidents(s *e2e.System, r *receivers, count int, open bool) {
	s.T.Helper()
	const words = "nodes of group general are not ready"
	for _, kind := range []string{"webhook", "alertmanager", "pagerduty"} {
		s.Until(kind+" knows the state of the nodes", func() bool {
			all, stand := r.find(kind, words), 0
			for _, i := range all {
				if i.open {
					stand++
				}
			}
			return len(all) == count && (stand == 1) == open && stand < 2
		})
	}
	s.Until("the chat knows the state of the nodes", func() bool {
		// The message that is sent again may be the first to arrive.
		once := func(wanted int, all, again int) bool { return all == wanted || all-again == wanted }
		over, overAgain := r.said(words, ": resolved"), r.said(words, ": resolved", "Sent again")
		begun, begunAgain := r.said(words)-over, r.said(words, "Sent again")-overAgain
		ended := count
		if open {
			ended--
		}
		return once(count, begun, begunAgain) && once(ended, over, overAgain)
	})
}
