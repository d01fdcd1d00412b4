package recovery

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestRestoreBringsNoRemovedTaintBack(t *testing.T) {
	lives.FromInit(t, lives.InitAWS, "", func(s *lives.Initial) {
		s.Set("nodeGroups[].taints: [{key: gold, effect: NoSchedule}]")
		s.Exits(0, lives.ApplyInitial)
		s.Exits(0, "backup demo")
		s.Set("nodeGroups[].taints: null")
		s.Exits(0, lives.ApplyInitial)
		s.World.Vanish(s.Of(lives.Planes)[0].Name)
		time.Sleep(5 * time.Minute)
		s.Exits(0, "restore demo --yes")
		if got := s.World.NodeObjects(lives.Demo)[s.Of(lives.General)[0].Name].Taints; len(got) > 0 {
			s.T.Fatalf("the only worker node has the taints %v", got)
		}
	})
}
