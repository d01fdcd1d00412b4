package starter

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestUpgrading(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	s.upgradeWorker(t)
	file := specNamed(t, "demo")
	recorded(t, file, "silent", "refused")

	t.Run("the plan, as a table and as JSON", func(t *testing.T) {
		s.ichor(t, "upgrade", "demo", "--talos", "1.14.1", "--dry-run").wants(t, report.ExitOK,
			"Upgrade of cluster demo, which runs Talos v1.13.5, schematic aaaaaaaaaaaa, Kubernetes v1.36.3",
			"1      Talos v1.13.5 to v1.14.1 with schematic bbbbbbbbbbbb  3      3        Talos first",
			"2      Kubernetes v1.36.3 to v1.37.0", "demo-cp-aaaa0", "Unchanged: demo-a-zzzzz", "snapshots: the last one is old", "Nothing was changed.")
		c := s.ichor(t, "upgrade", "demo", "--dry-run", "-o", "json")
		c.wants(t, report.ExitOK)
		var r api.UpgradeResult
		if err := json.Unmarshal([]byte(c.out.String()), &r); err != nil || len(r.Plan.Stages) != 2 || r.To != newVersions {
			t.Errorf("%+v, %v", r, err)
		}
	})

	t.Run("a plan that is refused has its own exit code and everything that is known", func(t *testing.T) {
		s.ichor(t, "upgrade", "refused", "--dry-run").wants(t, report.ExitConflict,
			"2      Kubernetes v1.36.3", "Problems:", "refused-a-aaaa1: nothing is known of it", "1 problem; nothing was changed")
		c := s.ichor(t, "upgrade", "refused")
		if c.wants(t, report.ExitConflict, "refused-a-aaaa1: nothing is known of it"); strings.Contains(c.err.String(), "Problems:") {
			t.Errorf("the only problem is in the error, and is listed again:\n%s", c.err.String())
		}
		s.ichor(t, "upgrade", "silent", "--dry-run", "-o", "json").wants(t, report.ExitConflict, `"reason": "nothing is known of it`, `"kind":"Unsafe"`)
	})

	t.Run("drift, node by node", s.showsDrift)

	t.Run("what is asked for reaches the workflow, and no document does", func(t *testing.T) { s.sendsTheUpgrade(t, file) })

	t.Run("addons for another version of Kubernetes, and no spec", s.sendsAddons)

	// The upgrade of demo that was started above still runs.
	t.Run("only one run at a time", func(t *testing.T) {
		s.ichor(t, "upgrade", "demo").wants(t, report.ExitConflict, "RollingUpgrade, running since", "holds the lock", "run ", "ichor watch demo")
		s.ichor(t, "status", "demo").wants(t, report.ExitOK, "unknown (recorded as ready), upgrading", "RollingUpgrade, running",
			"Upgrade: nothing was changed yet",
			"2      Kubernetes v1.36.3 to v1.37.0")
	})

	t.Run("watched, paused, blocked, approved, through a new run, to its end", s.controlsTheUpgrade)

	t.Run("followed, interrupted, cancelled with its report", func(t *testing.T) {
		c := s.ichor(t, "upgrade", "demo", "--no-extensions")
		c.says(t, "stage 1: doing")
		c.stop()
		c.wants(t, report.ExitInterrupted, "the run continues", "ichor watch demo", "ichor cancel demo")
		if strings.Contains(c.err.String(), "delete") {
			t.Errorf("who stops watching an upgrade is told to delete the cluster: %s", c.err.String())
		}
		s.ichor(t, "cancel", "demo").wants(t, report.ExitOK, "Canceling RollingUpgrade", "a rebooted one is finished",
			"Canceled: 1 nodes were upgraded\n  not done: demo-a-aaaa1")
		s.ichor(t, "status", "demo").wants(t, report.ExitOK, "RollingUpgrade, canceled",
			"✘ RollingUpgrade has ended: canceled: 1 nodes were upgraded; not done: demo-a-aaaa1")

		c = s.ichor(t, "upgrade", "demo")
		c.says(t, "stage 1: doing")
		s.ichor(t, "cancel", "demo", "--detach", "-o", "json").wants(t, report.ExitOK, `"type": "RollingUpgrade"`)
		c.wants(t, report.ExitFailed, "canceled: 1 nodes were upgraded")
	})

	t.Run("failure has the kind and its exit code", func(t *testing.T) {
		c := s.ichor(t, "upgrade", "demo")
		c.says(t, "stage 1: doing")
		s.signal(t, "demo", string(fault.Unsafe))
		c.wants(t, report.ExitConflict, "it went wrong")
		s.ichor(t, "status", "demo").wants(t, report.ExitOK, "✘ RollingUpgrade has failed: it went wrong", "→ fix the cause")
	})

	t.Run("the commands of the reference work as they are", func(t *testing.T) { s.documented(t, "temporal", 8) })

	t.Run("other runs are not told what only an upgrade understands", func(t *testing.T) {
		if _, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{
			ID: cluster.LifecycleID("refused"), TaskQueue: api.TaskQueue,
		}, api.TypeProvisionCluster); err != nil {
			t.Fatal(err)
		}
		s.ichor(t, "pause", "refused").wants(t, report.ExitConflict, "ProvisionCluster runs (run ", "only upgrades accept this request")
		s.ichor(t, "upgrade", "refused").wants(t, report.ExitConflict, "ProvisionCluster, running since")
		s.ichor(t, "resume", "refused", "--reason", "x").wants(t, report.ExitUsage, "--reason requires CLUSTER/GROUP or a running upgrade")
		s.ichor(t, "resume", "refused").wants(t, report.ExitOK, "Resumed 1 run")
	})
}

func (s *temporalServer) controlsTheUpgrade(t *testing.T) {
	t.Helper()
	c := s.ichor(t, "watch", "demo")
	machine := s.ichor(t, "watch", "demo", "-o", "json")
	c.says(t, "stage 1: doing")
	s.rolls(t, "demo", rolling("demo", upgradeplan.RolloutDone, upgradeplan.RolloutRunning, upgradeplan.RolloutPending))
	c.says(t, "stage 1: doing: 1 of 3 done, 1 in progress")
	c.says(t, "node demo-a-aaaa1: running")

	s.ichor(t, "pause", "demo", "--reason", "lunch", "--request-id", "r1").wants(t, report.ExitOK, "demo: pause it is")
	c.says(t, "blocked: paused: nodes in progress are finished, no other is started; resume it with: ichor resume demo")
	s.ichor(t, "pause", "demo").wants(t, report.ExitConflict, "demo: pause: the upgrade is paused already (Conflict)")
	s.ichor(t, "status", "demo").wants(t, report.ExitOK, "✘ upgrade: paused: nodes in progress are finished", "→ resume it with: ichor resume demo",
		"Note: pause by r1: lunch")
	s.ichor(t, "resume", "demo", "-o", "json").wants(t, report.ExitOK, `"upgrade": "resume it is"`)
	s.ichor(t, "resume", "demo").wants(t, report.ExitConflict, "neither paused nor blocked (Conflict)")
	c.says(t, "resumed")

	parked := rolling("demo", upgradeplan.RolloutDone, upgradeplan.RolloutRunning, upgradeplan.RolloutFailed)
	parked.Nodes[1].Blocked, parked.Nodes[1].Note, parked.Blocked = true, "drain: a budget allows none", "demo-a-aaaa1: drain: a budget allows none"
	s.rolls(t, "demo", parked)
	c.says(t, "node demo-a-aaaa1: blocked: drain: a budget allows none")
	c.says(t, "blocked: demo-a-aaaa1: drain: a budget allows none")
	machine.says(t, `"event":"parked"`)
	s.ichor(t, "status", "demo").wants(t, report.ExitOK, "stage 1 of 2, Talos v1.13.5 to v1.14.1", "1 of 3 done, 1 blocked, 1 failed",
		"Blocked: demo-a-aaaa1: drain", "ichor resume demo", "ichor skip-node demo demo-a-aaaa1", "ichor cancel demo")
	s.ichor(t, "skip-node", "demo", "unheard-of").wants(t, report.ExitInvalid, `there is no node "unheard-of"`)
	s.ichor(t, "skip-node", "demo", "demo-a-aaaa1").wants(t, report.ExitOK, "demo: demo-a-aaaa1 is skipped")

	s.ichor(t, "approve", "demo").wants(t, report.ExitConflict, "nothing waits for an approval (Conflict)")
	asks := rolling("demo", upgradeplan.RolloutDone, upgradeplan.RolloutSkipped, upgradeplan.RolloutPending)
	asks.PendingApproval, asks.Waits, asks.Until = "talos on demo-a-aaaa2", "waits for the maintenance window", time.Date(2026, 1, 3, 22, 0, 0, 0, time.UTC)
	s.rolls(t, "demo", asks)
	c.says(t, "waits for approval of talos on demo-a-aaaa2; approve it with: ichor approve demo")
	c.says(t, "1 of 3 done, 1 skipped; waits for the maintenance window until 2026-01-03 22:00 UTC")
	s.ichor(t, "status", "demo", "-o", "json").wants(t, report.ExitOK, `"asks": "talos on demo-a-aaaa2"`)
	s.ichor(t, "approve", "demo", "demo-a-aaaa2").wants(t, report.ExitOK, "demo: approved: talos on demo-a-aaaa2")

	s.renewed(t, "demo")
	s.rolls(t, "demo", rolling("demo", upgradeplan.RolloutDone, upgradeplan.RolloutDone, upgradeplan.RolloutDone))
	c.says(t, "stage 1: doing: 3 of 3 done")
	s.signal(t, "demo", "")
	c.wants(t, report.ExitOK, `Cluster "demo": 3 nodes were upgraded`, "runs:    Talos v1.14.1", "ichor status demo --drift")
	machine.wants(t, report.ExitOK, `"event":"parked"`, `"event":"result"`)
	if strings.Contains(c.out.String(), "a machine") {
		t.Errorf("machines are shown instead of the roll:\n%s", c.out.String())
	}
	s.ichor(t, "status", "demo").wants(t, report.ExitOK, "RollingUpgrade, completed", "Last upgrade", "3 nodes were upgraded")
	s.ichor(t, "upgrade", "demo", "--dry-run").wants(t, report.ExitOK)
	until(t, "the report of the last upgrade outlives a plan", func() bool { // lists lag behind
		c := s.ichor(t, "status", "demo")
		return c.wait(t) == report.ExitOK && strings.Contains(c.out.String(), "3 nodes were upgraded")
	})
	for _, op := range []string{"approve", "cancel"} {
		s.ichor(t, op, "demo").wants(t, report.ExitNotFound)
	}
	s.ichor(t, "skip-node", "demo", "x").wants(t, report.ExitNotFound, "no upgrade is running")
}

func (s *temporalServer) sendsTheUpgrade(t *testing.T, file string) {
	t.Helper()
	strategy := filepath.Join(t.TempDir(), "s.yaml")
	if err := os.WriteFile(strategy, []byte("maxUnavailable: 10%\ncanary: true\nsoak: 5m\ngates: [{name: shop, url: 'https://shop.example/healthz'}]\n"),
		0o600); err != nil {
		t.Fatal(err)
	}
	s.ichor(t, "upgrade", "demo", "-f", file, "--talos", "v1.14.1", "--kubernetes", "1.37.0", "--extensions", "a/b,c/d",
		"--strategy", strategy, "--max-unavailable", "2", "--window", "sat,sun 22:00 6h", "--window", "03:00 1h",
		"--window", "mon 22:00 1h Europe/Zurich", "--window", "04:00 1h Asia/Tokyo", "--detach").
		wants(t, report.ExitOK, "Started cluster/demo/lifecycle", "ichor watch demo")
	v, err := s.client.QueryWorkflow(t.Context(), cluster.LifecycleID("demo"), "", queryInput)
	if err != nil {
		t.Fatal(err)
	}
	var in api.UpgradeInput
	if err := v.Get(&in); err != nil {
		t.Fatal(err)
	}
	if in.Spec == nil || in.Spec.Manifests[0].Ref == "" || in.Spec.Manifests[0].Inline != "" {
		t.Errorf("the spec: %+v", in.Spec)
	}
	if in.TalosVersion != "v1.14.1" || in.KubernetesVersion != "v1.37.0" || !cmp.Equal(in.Extensions, []string{"a/b", "c/d"}) || in.PlanOnly {
		t.Errorf("the change: %+v", in.UpgradeChange)
	}
	if in.From == "" {
		t.Error("the consent is not bound to the recorded spec")
	}
	want := upgradeplan.UpgradeStrategy{
		MaxUnavailable: "2", Canary: true, Soak: cluster.Duration(5 * time.Minute),
		Gates: []upgradeplan.Gate{{Name: "shop", URL: "https://shop.example/healthz"}},
		Windows: []upgradeplan.Window{
			{Days: []string{"sat", "sun"}, Start: "22:00", Length: cluster.Duration(6 * time.Hour)},
			{Start: "03:00", Length: cluster.Duration(time.Hour)},
			{Days: []string{"mon"}, Start: "22:00", Length: cluster.Duration(time.Hour), TimeZone: "Europe/Zurich"},
			{Start: "04:00", Length: cluster.Duration(time.Hour), TimeZone: "Asia/Tokyo"},
		},
	}
	if diff := cmp.Diff(want, in.Strategy); diff != "" {
		t.Errorf("the strategy (-want +got):\n%s", diff)
	}
	s.hidesBodies(t, "demo")
	d, err := s.client.DescribeWorkflow(t.Context(), cluster.LifecycleID("demo"), "")
	if err != nil {
		t.Fatal(err)
	}
	if title, err := d.GetStaticSummary(); err != nil || title != "demo: upgrade to the given spec, Talos v1.14.1, extensions a/b, c/d, Kubernetes v1.37.0" {
		t.Errorf("summary %q, %v", title, err)
	}
}

func (s *temporalServer) showsDrift(t *testing.T) {
	t.Helper()
	c := s.ichor(t, "status", "demo", "--drift")
	c.wants(t, report.ExitOK, "Recorded versions of cluster demo: Talos v1.13.5, schematic aaaaaaaaaaaa, Kubernetes v1.36.3", "ok 1234567890ab")
	c = s.ichor(t, "status", "silent", "--drift")
	c.wants(t, report.ExitFailed, "no answer: it does not answer", "drifted 1234567890ab", "1 difference, 1 unknown",
		"another machine config  ichor apply -f FILE")
	c = s.ichor(t, "status", "silent", "--drift", "-o", "json")
	c.wants(t, report.ExitFailed)
	var d ops.Drift
	if err := json.Unmarshal([]byte(c.out.String()), &d); err != nil || d.Drifted != 2 || len(d.Nodes) != 3 ||
		!cmp.Equal(d.Nodes[2].Differs, []string{"config"}) {
		t.Errorf("%+v, %v", d, err)
	}
}

// documented runs the commands of the reference for temporal or tctl, of which there are at least so many.
func (s *temporalServer) documented(t *testing.T, program string, least int) {
	t.Helper()
	doc, err := os.ReadFile("../docs/reference/workflows.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(doc), "\n## RollingUpgrade\n")
	section, _, _ = strings.Cut(section, "\n## ")
	tools, err := filepath.Abs("../bin/tools")
	if err != nil {
		t.Fatal(err)
	}
	ran := 0
	for _, block := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```").FindAllStringSubmatch(section, -1) {
		for _, line := range strings.Split(strings.TrimSpace(strings.ReplaceAll(block[1], "\\\n", " ")), "\n") {
			if line == "" || strings.HasPrefix(line, "tctl ") != (program == "tctl") {
				continue
			}
			ran++
			s.ready(t, strings.Contains(line, "workflow start") || strings.Contains(line, "workflow execute"))
			c := exec.CommandContext(t.Context(), "sh", "-c", line)
			c.Env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"), "TEMPORAL_ADDRESS="+s.addr, "TEMPORAL_CLI_ADDRESS="+s.addr)
			if out, err := c.CombinedOutput(); err != nil {
				t.Errorf("%s\n%v\n%s", line, err, out)
				continue
			}
			if strings.Contains(line, "workflow start") {
				v, err := s.client.QueryWorkflow(t.Context(), cluster.LifecycleID("demo"), "", queryInput)
				if err != nil {
					t.Fatal(err)
				}
				var in api.UpgradeInput
				if err := v.Get(&in); err != nil || in.Cluster != "demo" || in.TalosVersion != "v1.14.1" {
					t.Errorf("%s\narrived as %+v, %v", line, in, err)
				}
			}
		}
	}
	if ran < least {
		t.Errorf("only %d commands were found", ran)
	}
}

// ready ends the run of demo, or starts an upgrade that accepts every request.
func (s *temporalServer) ready(t *testing.T, nothing bool) {
	t.Helper()
	id := cluster.LifecycleID("demo")
	if l, err := runs.DescribeRun(t.Context(), s.client, "demo"); err != nil {
		t.Fatal(err)
	} else if l != nil && l.Running {
		if err := s.client.TerminateWorkflow(t.Context(), id, "", "next"); err != nil && !runs.Ended(err) {
			t.Fatal(err)
		}
	}
	if nothing {
		return
	}
	if _, err := s.client.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue},
		api.TypeRollingUpgrade, api.UpgradeInput{Cluster: "demo"}); err != nil {
		t.Fatal(err)
	}
	status := rolling("demo", upgradeplan.RolloutDone, upgradeplan.RolloutRunning, upgradeplan.RolloutPending)
	status.PendingApproval, status.Blocked, status.Nodes[1].Name = "something", "something", "demo-worker-k3vxa"
	s.rolls(t, "demo", status)
	for deadline := time.Now().Add(hang); ; time.Sleep(10 * time.Millisecond) {
		now, err := runs.UpgradeOf(t.Context(), s.client, "demo", "")
		if err == nil && now.PendingApproval != "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("it never asks: %+v, %v", now, err)
		}
	}
}

// TestDocumentedInputs reads the JSON and YAML of the reference, and refuses unknown fields.
func TestDocumentedInputs(t *testing.T) {
	doc, err := os.ReadFile("../docs/reference/workflows.md")
	if err != nil {
		t.Fatal(err)
	}
	spec, err := os.ReadFile("../docs/reference/spec.md")
	if err != nil {
		t.Fatal(err)
	}
	_, input, _ := strings.Cut(string(doc), "\n## RollingUpgrade\n")
	_, section, _ := strings.Cut(string(spec), "\n## spec.updates\n")
	section, _, _ = strings.Cut(section, "\n## ")
	block := func(page, kind string) string {
		_, text, _ := strings.Cut(page, "\n```"+kind+"\n")
		text, _, _ = strings.Cut(text, "\n```")
		return text
	}
	type plain api.UpgradeInput // strict by itself: no decoder of its own
	var in plain
	dec := json.NewDecoder(strings.NewReader(block(input, "json")))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&in); err != nil || in.Cluster != "demo" || len(in.Extensions) != 2 {
		t.Errorf("the documented input: %+v, %v", in, err)
	}
	var strategy upgradeplan.UpgradeStrategy
	if _, err := decode.Into([]byte(block(section, "yaml")), &strategy); err != nil || len(strategy.Gates) != 3 {
		t.Errorf("the documented strategy: %+v, %v", strategy, err)
	}
	for _, s := range []upgradeplan.UpgradeStrategy{in.Strategy, strategy} {
		if refused := upgradeplan.CheckStrategy(s, []string{"database"}); len(refused) > 0 {
			t.Errorf("a documented strategy is refused: %v", refused)
		}
	}
	// The table must have every field.
	for _, typ := range []reflect.Type{
		reflect.TypeFor[upgradeplan.UpgradeStrategy](), reflect.TypeFor[upgradeplan.GroupStrategy](), reflect.TypeFor[upgradeplan.Window](),
		reflect.TypeFor[upgradeplan.Gate](), reflect.TypeFor[cluster.PrometheusGate](),
	} {
		for i := range typ.NumField() {
			name, _, _ := strings.Cut(typ.Field(i).Tag.Get("json"), ",")
			if !strings.Contains(section, "`"+name+"`") && !strings.Contains(section, "`"+name+"[]`") {
				t.Errorf("the reference does not explain %s of %s", name, typ.Name())
			}
		}
	}
}

func TestTheExampleOfAStrategy(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	_, errOut := ichor(t, report.ExitUnavailable, "upgrade", "demo", "--talos", "v1.14.1", "--strategy", "../examples/upgrade/careful.yaml")
	opstest.WantText(t, errOut, "reach Temporal at "+os.Getenv("TEMPORAL_ADDRESS")) // so it was read and found good
}

func TestUpgradesOfUnknownClustersSendNoRequest(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	_, errOut := ichor(t, report.ExitNotFound, "upgrade", "other", "--talos", "v1.14.1")
	opstest.WantText(t, errOut, "no such cluster; ichor list shows its clusters")
	_, errOut = ichor(t, report.ExitNotFound, "status", "other", "--drift")
	opstest.WantText(t, errOut, "no such cluster")
	_, errOut = ichor(t, report.ExitUnavailable, "upgrade", "demo", "--talos", "v1.14.1")
	opstest.WantText(t, errOut, "reach Temporal at "+os.Getenv("TEMPORAL_ADDRESS"))
	_, errOut = ichor(t, report.ExitUsage, "upgrade", "demo", "-f", specNamed(t, "other"))
	opstest.WantText(t, errOut, `is the spec of cluster "other", not of "demo"`)
}

func TestStrategiesAreJudgedAsAWhole(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	file := filepath.Join(t.TempDir(), "s.yaml")
	write := func(doc string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(doc), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("maxUnavailable: none\nsoak: 5m\ngroups:\n- group: unheard-of\nwindows:\n- start: 25:00\n  length: 1h\n")
	_, errOut := ichor(t, report.ExitInvalid, "upgrade", "demo", "--strategy", file, "--approve", "all")
	opstest.WantText(t, errOut, "s.yaml is not valid", "maxUnavailable (line 1): must be a number", "soak (line 2): has no effect without canary",
		`groups[0].group (line 4): the cluster has no group "unheard-of"`,
		"windows[0].start (line 6): must be a time", "approve: must be stage or node")
	write("maxUnavailble: 1\ncanary: maybe\n")
	_, errOut = ichor(t, report.ExitInvalid, "upgrade", "demo", "--strategy", file)
	opstest.WantText(t, errOut, "maxUnavailble (line 1): unknown field", "canary (line 2): must be true or false")
	_, errOut = ichor(t, report.ExitInvalid, "upgrade", "demo", "--failure-budget", "-1", "--soak", "1m", "-o", "json")
	opstest.WantText(t, errOut, `"error":"the strategy is not valid"`, `"field":"failureBudget"`, `"field":"soak"`)
}

func TestPhasesOfARollFitTheFrame(t *testing.T) {
	s := rolling("demo", upgradeplan.RolloutDone, upgradeplan.RolloutRunning, upgradeplan.RolloutPending)
	s.Nodes[0].Ended, s.Nodes[1].Began, s.Nodes[1].Blocked, s.Nodes[1].Note = opstest.At(30), opstest.At(31), true, "drain: shop/web-1 may not be evicted"
	s.Blocked = "demo-a-aaaa1: " + s.Nodes[1].Note
	p := api.Progress{
		Kind: api.TypeRollingUpgrade,
		Steps: []api.StepStatus{
			{Name: "pre-flight", State: api.StepDone, Started: opstest.At(0), Ended: opstest.At(3), Detail: "0 warnings"},
			{Name: "stage 1: Talos v1.13.5 to v1.14.1", State: api.StepDoing, Started: opstest.At(3)},
			{Name: "stage 2: Kubernetes v1.36.3 to v1.37.0", State: api.StepPending},
		},
	}
	f := show.Frame{
		Title: "RollingUpgrade demo", Progress: clusterview.RolloutProgress(p, s, "demo"), Start: opstest.T0, Now: opstest.At(75), Width: 110, Height: 40,
	}
	opstest.Golden(t, "frame-upgrade.golden", strings.Join(f.Render(), "\n")+"\n")
}
