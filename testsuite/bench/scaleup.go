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
)

const (
	scaleUpTimeout = 20 * time.Minute
	// requestRate is the worker's default, in requests per second and account.
	requestRate = 10
	scaledGroup = "burst/worker"
)

// burst is one scale-up from zero. Its times begin with the request.
type burst struct {
	lastCreate, running time.Duration
	// callsBefore is the number of API calls up to the last create of a server.
	callsBefore int
	spent       spending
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
	for i := range all {
		for run := range s.runs {
			one, err := s.measureScaleUp(ctx, all[i].spread, run+1)
			if err != nil {
				return "", fmt.Errorf("run %d: %w", run+1, err)
			}
			fmt.Fprintf(os.Stderr, "scale-up of %d, spread %t, run %d of %d: last create after %s, all run after %s\n",
				s.burst, all[i].spread, run+1, s.runs, seconds(one.lastCreate), seconds(one.running))
			all[i].runs = append(all[i].runs, one)
		}
	}
	return scaleUpText(s, host(), all), nil
}

func (s settings) measureScaleUp(ctx context.Context, spread bool, run int) (out burst, err error) {
	ctx, cancel := context.WithTimeout(ctx, scaleUpTimeout)
	defer cancel()
	sys, err := s.begin(ctx, fmt.Sprintf("scale-up-%t-%d", spread, run), 1, nil)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	file := filepath.Join(sys.dir, "groups.yaml")
	if err := os.WriteFile(file, []byte(groupFile(s.burst, spread)), 0o600); err != nil {
		return out, err
	}
	provider, err := sys.serve(ctx, s.bin, "--config", file)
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
	return out, nil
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
	perMachine := func(name string, f func(spending) int) {
		t.row(name, func(v variant) string { return fmt.Sprintf("%.1f", float64(f(v.middle().spent))/float64(s.burst)) })
	}
	row("**Time until the last create call**", func(b burst) time.Duration { return b.lastCreate })
	row("API calls up to the last create call, divided by the rate limit", func(b burst) time.Duration {
		return time.Duration(b.callsBefore) * time.Second / requestRate
	})
	row("Time until all machines run", func(b burst) time.Duration { return b.running })
	perMachine("Temporal actions per machine", func(u spending) int { return u.actions })
	perMachine("API calls per machine", func(u spending) int { return len(u.requests) })
	return introduction(fmt.Sprintf("Scale-up by %d machines", s.burst), fmt.Sprintf("-only scale-up -burst %d -runs %d", s.burst, s.runs), host,
		fmt.Sprintf("One `IncreaseSize` call scales up an empty group in real time, at the default rate limit of %d API calls per second.", requestRate)) +
		t.String()
}
