package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

const (
	scaleUpTimeout = 20 * time.Minute
	// requestRate is the worker's default, in requests per second and account.
	requestRate = 10
	scaledGroup = "burst/worker"
)

// burst is one scale-up from zero, and the way back. Its times begin with each request.
type burst struct {
	lastCreate, running, gone time.Duration
	// callsBefore is the number of API calls up to the last create of a server, and callsDown that of the way back.
	callsBefore, callsDown int
	spent                  spending
}

// variant is a scale-up with or without anti-affinity.
type variant struct {
	title  string
	spread bool
	runs   []burst
}

// scaleUp measures scale-ups of one group, with its machines spread over hosts and without.
func scaleUp(ctx context.Context, s settings) (string, error) {
	host := watchHost()
	all := []variant{{title: "Spread over hosts (default)", spread: true}, {title: "Not spread"}}
	for run := range s.runs {
		for i := range all {
			one, err := s.measureScaleUp(ctx, all[i], fmt.Sprintf("scale-up-%d-%d", i+1, run+1))
			if err != nil {
				return "", fmt.Errorf("run %d: %w", run+1, err)
			}
			fmt.Fprintf(os.Stderr, "scale-up of %d, %s, run %d of %d: last create after %s, all run after %s; calls up to the last create: %v\n",
				s.burst, all[i].title, run+1, s.runs, seconds(one.lastCreate), seconds(one.running), one.routes())
			all[i].runs = append(all[i].runs, one)
		}
	}
	return scaleUpText(s, host(), all), nil
}

func (s settings) measureScaleUp(ctx context.Context, v variant, name string) (out burst, err error) {
	ctx, cancel := context.WithTimeout(ctx, scaleUpTimeout)
	defer cancel()
	sys, err := s.begin(ctx, name, 1, nil)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	file := filepath.Join(sys.dir, "groups.yaml")
	if err := os.WriteFile(file, []byte(groupFile(s.burst, v.spread)), 0o600); err != nil {
		return out, err
	}
	provider, err := sys.serve(ctx, "--config", file)
	if err != nil {
		return out, err
	}
	// The group's workflow has begun when the provider knows the template of its nodes.
	err = until(ctx, 200*time.Millisecond, "the group has a template", func(ctx context.Context) (bool, error) {
		if _, err := provider.Refresh(ctx, &pb.RefreshRequest{}); err != nil {
			return false, err
		}
		_, err := provider.NodeGroupTemplateNodeInfo(ctx, &pb.NodeGroupTemplateNodeInfoRequest{Id: scaledGroup})
		return err == nil, err
	})
	if err != nil {
		return out, err
	}
	meter, err := sys.startMeter(ctx)
	if err != nil {
		return out, err
	}
	if _, err = provider.NodeGroupIncreaseSize(ctx, &pb.NodeGroupIncreaseSizeRequest{Id: scaledGroup, Delta: int32(s.burst)}); err != nil {
		return out, err
	}
	err = until(ctx, 250*time.Millisecond, "all machines run", func(ctx context.Context) (bool, error) {
		if _, err := provider.Refresh(ctx, &pb.RefreshRequest{}); err != nil {
			return false, err
		}
		n, err := provider.running(ctx, scaledGroup)
		return n == s.burst, err
	})
	if err != nil {
		return out, err
	}
	out.running = time.Since(meter.began)
	if out.spent, err = meter.read(ctx); err != nil {
		return out, err
	}
	if n := out.findCreates(meter.began); n != s.burst {
		return out, fmt.Errorf("%d create requests for %d machines", n, s.burst)
	}
	return out, out.scaleDown(ctx, sys, provider)
}

// scaleDown deletes all machines by one call, as the autoscaler does with empty nodes.
func (b *burst) scaleDown(ctx context.Context, sys *system, provider *serving) error {
	nodes, err := provider.NodeGroupNodes(ctx, &pb.NodeGroupNodesRequest{Id: scaledGroup})
	if err != nil {
		return err
	}
	req := &pb.NodeGroupDeleteNodesRequest{Id: scaledGroup}
	for _, i := range nodes.GetInstances() {
		req.Nodes = append(req.Nodes, &pb.ExternalGrpcNode{ProviderID: i.GetId()})
	}
	meter, err := sys.startMeter(ctx)
	if err != nil {
		return err
	}
	if _, err := provider.NodeGroupDeleteNodes(ctx, req); err != nil {
		return err
	}
	err = until(ctx, 250*time.Millisecond, "all machines are gone", func(ctx context.Context) (bool, error) {
		if _, err := provider.Refresh(ctx, &pb.RefreshRequest{}); err != nil {
			return false, err
		}
		nodes, err := provider.NodeGroupNodes(ctx, &pb.NodeGroupNodesRequest{Id: scaledGroup})
		if err != nil || len(nodes.GetInstances()) > 0 {
			return false, err
		}
		account, err := sys.Account(ctx)
		return len(account.Machines()) == 0, err
	})
	if err != nil {
		return err
	}
	b.gone = time.Since(meter.began)
	spent, err := meter.read(ctx)
	b.callsDown = len(spent.requests)
	return err
}

// routes counts the calls up to the last create by their method and path.
func (b *burst) routes() map[string]int {
	out := map[string]int{}
	for _, r := range b.spent.requests[:b.callsBefore] {
		out[faults.RouteOf(r.Method, r.Path)]++
	}
	return out
}

// groupFile is a stand-alone group without a kubeconfig: a machine that runs is ready.
func groupFile(n int, spread bool) string {
	return fmt.Sprintf(`cluster: burst
credentials: env:CLOUDSCALE_API_TOKEN
kubeconfig: none
zone: rma1
nodeGroups:
  - {name: worker, flavor: flex-8-2, min: 0, max: %d, image: flatcar, userData: "some text", tag: role=worker, antiAffinity: %t}
`, n, spread)
}

// findCreates counts the creates of servers among the requests, and finds the last one.
func (b *burst) findCreates(began time.Time) (n int) {
	for i, r := range b.spent.requests {
		if r.Method == http.MethodPost && r.Path == "/v1/servers" {
			n++
			b.lastCreate, b.callsBefore = r.Time.Sub(began), i+1
		}
	}
	return n
}

// middle is the run whose last create was the median.
func (v variant) middle() burst {
	last := of(v.runs, func(b burst) time.Duration { return b.lastCreate })
	return v.runs[slices.IndexFunc(v.runs, func(b burst) bool { return b.lastCreate == last })]
}

func scaleUpText(s settings, host string, all []variant) string {
	t := newTable(all, func(v variant) string { return v.title })
	row := func(name string, f func(burst) time.Duration) {
		t.row(name, func(v variant) string { return seconds(f(v.middle())) })
	}
	perMachine := func(name string, f func(burst) int) {
		t.row(name, func(v variant) string { return fmt.Sprintf("%.2f", float64(f(v.middle()))/float64(s.burst)) })
	}
	row("**Time until the last create call**", func(b burst) time.Duration { return b.lastCreate })
	perMachine("– API calls per machine until then", func(b burst) int { return b.callsBefore })
	row("Time until all machines run", func(b burst) time.Duration { return b.running })
	perMachine("– API calls per machine until then", func(b burst) int { return len(b.spent.requests) })
	perMachine("– Temporal actions per machine", func(b burst) int { return b.spent.actions })
	row("Time until all machines are deleted", func(b burst) time.Duration { return b.gone })
	perMachine("– API calls per machine", func(b burst) int { return b.callsDown })
	return introduction(fmt.Sprintf("Scale-up by %d machines", s.burst), fmt.Sprintf("-only scale-up -burst %d -runs %d", s.burst, s.runs), host,
		fmt.Sprintf("One `IncreaseSize` call scales up an empty stand-alone group on cloudscale.ch in real time, at the default rate limit of %d API calls per second.\n"+
			"One `DeleteNodes` call then empties it.", requestRate)) +
		t.String()
}
