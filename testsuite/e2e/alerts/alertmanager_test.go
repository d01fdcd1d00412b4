//go:build systems

package alerts

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/resolve"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/worker/adapter"
)

// alertmanager is the URL of a real Alertmanager.
type alertmanager string

func startAlertmanager(t *testing.T) alertmanager {
	t.Helper()
	program, err := exec.LookPath("prometheus-alertmanager")
	if err != nil {
		t.Fatalf("%v; install it with: make deps", err)
	}
	dir := t.TempDir()
	config := filepath.Join(dir, "config.yaml")
	// An alert without an end would not outlast this resolve_timeout.
	if err := os.WriteFile(config, []byte("{global: {resolve_timeout: 1s}, route: {receiver: none}, receivers: [{name: none}]}"), 0o600); err != nil {
		t.Fatal(err)
	}
	address, err := proc.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	p, err := proc.Start(proc.Spec{
		Path: program, Log: filepath.Join(dir, "log"),
		Args: []string{"--config.file=" + config, "--storage.path=" + dir, "--web.listen-address=" + address, "--cluster.listen-address="},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Kill() })
	a := alertmanager("http://" + address)
	ctx, cancel := context.WithTimeout(t.Context(), stack.Patience)
	defer cancel()
	err = p.WaitReady(ctx, 50*time.Millisecond, func(ctx context.Context) error {
		_, err := a.firing(ctx, "none")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// firingAlert has the times of an alert. Alertmanager sets UpdatedAt by its own clock.
type firingAlert struct{ StartsAt, UpdatedAt, EndsAt time.Time }

// firing returns the alerts about a cluster that have not ended.
func (a alertmanager) firing(ctx context.Context, name string) (out []firingAlert, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, string(a)+"/api/v2/alerts?filter="+url.QueryEscape(fmt.Sprintf("cluster=%q", name)), nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	err = json.NewDecoder(resp.Body).Decode(&out)
	return out, err
}

// Whatever the clocks of Temporal and the worker say, an alert fires once, outlasts posts that fail, would soon end without the next
// one, and ends at once when it is over.
func TestRealAlertmanager(t *testing.T) {
	t.Parallel()
	a := startAlertmanager(t)
	for _, skew := range []time.Duration{0, 5 * time.Second, time.Hour, -time.Hour} {
		t.Run(skew.String(), func(t *testing.T) {
			now := func() time.Time { return time.Now().Add(skew) }
			n := &notify.Notices{
				Secrets: resolve.New(resolve.Options{LookupEnv: func(string) (string, bool) { return string(a), true }}),
				Post:    adapter.PostJSON, PostForTime: adapter.PostForTime, Now: now,
			}
			in := notify.SendNoticeInput{Receiver: cluster.Receiver{Kind: cluster.ReceiverAlertmanager, URL: "env:ALERTS"}}
			in.Message.Cluster, in.Message.ID = t.Name(), "run/1"
			in.Message.Notice = cluster.Notice{Type: cluster.NoticeBackup, What: "backups fail", Since: now()}
			post := func() []firingAlert {
				t.Helper()
				var s testsuite.WorkflowTestSuite
				env := s.NewTestActivityEnvironment().SetTestTimeout(stack.Patience)
				env.RegisterActivity(n.SendNotice)
				if _, err := env.ExecuteActivity(n.SendNotice, in); err != nil {
					t.Fatal(err)
				}
				all, err := a.firing(t.Context(), t.Name())
				if err != nil {
					t.Fatal(err)
				}
				return all
			}
			var began time.Time
			for i := range 3 {
				all := post()
				if len(all) != 1 {
					t.Fatalf("after post %d these alerts fire: %v", i+1, all)
				}
				if life := all[0].EndsAt.Sub(all[0].UpdatedAt); life < 3*notify.AlertEvery || life > 20*time.Minute {
					t.Errorf("without another post it fires for %s", life)
				}
				if i > 0 && !all[0].StartsAt.Equal(began) {
					t.Errorf("it has begun at %s, and again at %s", began, all[0].StartsAt)
				}
				began = all[0].StartsAt
			}
			in.Message.Ended = now()
			for range 2 { // as after a lost answer
				if all := post(); len(all) > 0 {
					t.Errorf("after its end it fires: %v", all)
				}
			}
		})
	}
}
