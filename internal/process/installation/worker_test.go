package installation_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/installation"
)

func TestParseIdentity(t *testing.T) {
	for identity, want := range map[string]installation.Worker{
		installation.Identity("ichor-worker", "file:///a b"): {Version: build.Version(), Store: "file:///a b"},
		"ichor-worker@host/1 0.8.0 store s3://b":             {Version: "0.8.0", Store: "s3://b"},
		"1@host@":                                            {},
	} {
		if diff := cmp.Diff(want, installation.ParseIdentity(identity)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", identity, diff)
		}
	}
}

// polled is a Temporal that lists workers with the time since their last poll.
type polled struct {
	client.Client
	workers map[string]time.Duration
	err     error
}

func (p polled) DescribeTaskQueue(context.Context, string, enumspb.TaskQueueType) (*workflowservice.DescribeTaskQueueResponse, error) {
	out := &workflowservice.DescribeTaskQueueResponse{}
	for identity, ago := range p.workers {
		out.Pollers = append(out.Pollers, &taskqueue.PollerInfo{Identity: identity, LastAccessTime: timestamppb.New(time.Now().Add(-ago))})
	}
	return out, p.err
}

func TestRequireUpdatedWorkers(t *testing.T) {
	type workers = map[string]time.Duration
	const older, update = "ichor-worker@host/1 0.8.0 store s3://b", "update ichor-worker"
	own := installation.Identity("ichor-worker", "s3://b")
	for name, tc := range map[string]struct {
		temporal polled
		want     string
	}{
		"none":                  {},
		"this version":          {polled{workers: workers{own: 0}}, ""},
		"another commit":        {polled{workers: workers{"ichor-worker@host/1 " + build.Source + "-dev.g0123456789ab": 0}}, ""},
		"newer":                 {polled{workers: workers{"ichor-worker@host/1 0.100.0": 0}}, ""},
		"just updated":          {polled{workers: workers{older: time.Second, own: 0}}, ""},
		"older, and stopped":    {polled{workers: workers{older: 2 * time.Minute}}, ""},
		"older":                 {polled{workers: workers{older: 0}}, "they have version 0.8.0"},
		"back to the older":     {polled{workers: workers{older: 0, own: 2 * time.Minute}}, update},
		"only names its commit": {polled{workers: workers{"ichor-worker@host/1 7630e8e9": 0}}, update},
		"names no version":      {polled{workers: workers{"ichor-worker@host/1": 0}}, update},
		"not known":             {polled{err: serviceerror.NewUnavailable("away")}, "away"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				err := installation.RequireUpdatedWorkers(t.Context(), tc.temporal, "ichor")
				if tc.want == "" && err != nil || tc.want != "" && (!fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), tc.want)) {
					t.Errorf("got %v, want %q", err, tc.want)
				}
			})
		})
	}
}
