package main

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestPeerFlags(t *testing.T) {
	s, err := parse([]string{"-only", "peers", "-tools", "opentofu", "-until", "grow"})
	if err != nil || !cmp.Equal(s.peer.tools, []string{toolTofu}) || s.peer.until != phaseGrow {
		t.Errorf("%+v %v", s.peer, err)
	}
	if s, err := parse(nil); err != nil || s.peer.until != phaseDestroy || !slices.Contains(s.peer.tools, toolIchor) ||
		!slices.Contains(s.peer.tools, toolTofu) || slices.Contains(s.only, peersName) {
		t.Errorf("without flags: %+v %v", s, err)
	}
	for _, bad := range [][]string{{"-tools", "pulumi"}, {"-tools", ""}, {"-until", "upgrade"}} {
		if _, err := parse(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

// The effect may come after the end of the command; a command that fails has none.
func TestTakeLap(t *testing.T) {
	ended, seen := make(chan struct{}), false
	_, err := takeLap(t.Context(), func(context.Context) error { close(ended); return nil }, func(context.Context) error {
		<-ended
		seen = true
		return nil
	})
	if err != nil || !seen {
		t.Errorf("the effect was not awaited: %v", err)
	}
	failed := errors.New("refused")
	_, err = takeLap(t.Context(), func(context.Context) error { return failed }, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	if !errors.Is(err, failed) {
		t.Errorf("a command that fails: %v", err)
	}
}

func TestTofuVersions(t *testing.T) {
	for _, c := range []struct {
		output string
		files  []string
		want   string
	}{
		{
			`{"terraform_version": "1.12.6", "provider_selections": {"registry.opentofu.org/siderolabs/talos": "0.10.1",
			  "registry.opentofu.org/cloudscale-ch/cloudscale": "5.0.2"}}`, nil,
			"OpenTofu 1.12.6 (providers: cloudscale 5.0.2, talos 0.10.1)",
		},
		{
			`{"terraform_version": "1.12.6", "provider_selections": {}}`,
			[]string{"/opt/terraform-provider-cloudscale_v5.0.2", "/opt/terraform-provider-talos"},
			"OpenTofu 1.12.6 (providers: cloudscale 5.0.2, talos of unknown version)",
		},
	} {
		if got, err := tofuVersions(c.output, c.files); err != nil || got != c.want {
			t.Errorf("%q %v, want %q", got, err, c.want)
		}
	}
	if _, err := tofuVersions("OpenTofu v1.12.6", nil); err == nil {
		t.Error("a text is accepted")
	}
}

// The configuration gets a value for each of its variables, and no other.
func TestTofuVariables(t *testing.T) {
	text, err := fs.ReadFile(tofuFiles, "peer/variables.tf")
	if err != nil {
		t.Fatal(err)
	}
	var declared []string
	for _, m := range regexp.MustCompile(`(?m)^variable "(\w+)"`).FindAllStringSubmatch(string(text), -1) {
		declared = append(declared, m[1])
	}
	slices.Sort(declared)
	spec, err := peerSpec(onCloudscale)
	if err != nil {
		t.Fatal(err)
	}
	values := tofuVariables(spec, "http://127.0.0.1:1/", true)
	if diff := cmp.Diff(declared, slices.Sorted(maps.Keys(values))); diff != "" {
		t.Error(diff)
	}
	for name, v := range values {
		if v == "" || v == 0 {
			t.Errorf("%s is empty", name)
		}
	}
	if spec.Spec.NodeGroups[0].Max < peerShape.workers+peerGrowth {
		t.Error("the group cannot grow")
	}
}

// A comparison continues with the runs that the folder does not have.
func TestContinue(t *testing.T) {
	s := settings{keep: t.TempDir(), peer: peerSettings{until: phaseCreate}}
	want := peerRun{map[string]lap{phaseCreate: {Reached: time.Minute, Ended: time.Second}}, "OpenTofu 1"}
	data, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(s.keep, "opentofu-2.json"), data, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := s.peerResult(t.Context(), toolTofu, 2); err != nil || !cmp.Equal(got, want) {
		t.Errorf("%+v %v", got, err)
	}
	s.runs, s.peer.tuned = 3, 1
	if s.runsOf(toolTofu) != 3 || s.runsOf(toolTuned) != 1 {
		t.Error("the number of runs is wrong")
	}
}

func TestPeersText(t *testing.T) {
	run := func(create, grow, destroy int) peerRun {
		of := func(s int) lap {
			took := time.Duration(s) * time.Second
			return lap{Reached: took, Ended: took / 2}
		}
		return peerRun{map[string]lap{phaseCreate: of(create), phaseGrow: of(grow), phaseDestroy: of(destroy)}, "OpenTofu 1"}
	}
	s := settings{runs: 3, speed: 1, peer: peerSettings{tools: peerTools, until: phaseDestroy}}
	c := comparison{
		toolIchor: {run(90, 30, 9), run(80, 40, 8), run(10, 50, 7)},
		toolTofu:  {run(100, 50, 16), run(1, 50, 16), run(200, 50, 16)},
		toolTuned: {run(80, 40, 4)},
	}
	text := peersText(s, "a machine", c)
	for _, want := range []string{
		"-only peers -runs 3 -speed 1\n", "The cloud runs in real time. Runs alternate between Ichor and OpenTofu 1.",
		"| What | Ichor | OpenTofu | Ratio | OpenTofu, tuned | Ratio |",
		"| 3 control planes and 10 workers are ready | 80.00 s | 100.00 s | **0.80** | 80.00 s | **1.00** |",
		"| 10 more workers are ready | 40.00 s | 50.00 s | **0.80** |", "| Everything is deleted | 8.00 s | 16.00 s | **0.50** | 4.00 s | **2.00** |",
		"| – the command exits | 4.00 s | 8.00 s | **0.50** |", "| Runs | 3 | 3 |  | 1 |  |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("lacks %q:\n%s", want, text)
		}
	}
	s.peer = peerSettings{tools: []string{toolTofu}, until: phaseCreate}
	if text := peersText(s, "a machine", c); !strings.Contains(text, "workers are ready | 100.00 s |\n") || strings.Contains(text, "deleted |") {
		t.Errorf("one tool, one phase:\n%s", text)
	}
}
