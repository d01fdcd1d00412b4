package takeover

import (
	"testing"
	"time"

	taskqueuepb "go.temporal.io/api/taskqueue/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func TestOtherWorkersAreAwaited(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	// The clock of Temporal is an hour behind.
	poll := func(version string, second int) *taskqueuepb.PollerInfo {
		at := now.Add(time.Duration(second)*time.Second - time.Hour)
		return &taskqueuepb.PollerInfo{Identity: "ichor-worker@host/1" + version, LastAccessTime: timestamppb.New(at)}
	}
	type list = []*taskqueuepb.PollerInfo
	own := poll(" 0.8.0", 0)
	if !(&otherPolls{own: "0.8.0"}).haveEnded(list{own}, now) {
		t.Error("it waits although it is alone")
	}
	p := &otherPolls{own: "0.8.0"}
	for _, step := range []struct {
		second  int
		pollers list
		ended   bool
	}{
		{0, nil, false},
		{2, list{own, poll("", 1), poll(" e5e22c8a", 0)}, false},
		{62, list{own, poll("", 1), poll(" e5e22c8a", 60)}, false},
		{130, list{own}, false},
		{140, list{poll(" e5e22c8a", 60)}, false},
		{140, list{own, poll(" e5e22c8a", 60)}, true},
	} {
		if got := p.haveEnded(step.pollers, now.Add(time.Duration(step.second)*time.Second)); got != step.ended {
			t.Errorf("after %d s, with %v: %t", step.second, step.pollers, got)
		}
	}
}
