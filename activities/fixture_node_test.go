package activities

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// node calls do for a node, with the hooks before and after it.
func (s *clusterFixture) node(method, address string, effect func(n *fakeNode) error) error {
	s.called("%s %s", method, address)
	if h := s.hook; h != nil {
		if err := h(method, address, false); err != nil {
			return err
		}
	}
	s.mu.Lock()
	n := s.nodes[address]
	if n == nil || n.err != nil {
		s.mu.Unlock()
		if n == nil {
			return fault.New(fault.Unavailable, "dial", "no answer")
		}
		return n.err
	}
	if s.tick != nil && method == "facts" {
		s.tick(n)
	}
	err := effect(n)
	s.mu.Unlock()
	if err == nil && s.hook != nil {
		err = s.hook(method, address, true)
	}
	return err
}

func (s *clusterFixture) Facts(_ context.Context, bundle secrets.Value, address string) (out cluster.NodeFacts, err error) {
	if !strings.Contains(string(bundle.Reveal()), canary) {
		return out, fault.New(fault.Unauthorized, "dial", "wrong bundle")
	}
	err = s.node("facts", address, func(n *fakeNode) error {
		out = n.facts
		out.NextConfigSHA256 = n.staged
		return nil
	})
	return out, err
}

// Config returns the digest of a node's config for the config.
func (s *clusterFixture) Config(_ context.Context, _ secrets.Value, address string) (secrets.Value, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return secrets.NewValue([]byte(s.nodes[address].facts.ConfigSHA256)), nil
}

func (*clusterFixture) Encryption(context.Context, secrets.Value, string) (map[string]bool, error) {
	return map[string]bool{}, nil
}

// bootedAt is when all nodes have booted.
var bootedAt = time.Date(2026, 11, 1, 11, 0, 0, 0, time.UTC)

func (s *clusterFixture) Boot(_ context.Context, _ secrets.Value, address string) (out cluster.NodeBoot, err error) {
	err = s.node("facts", address, func(n *fakeNode) error {
		out = cluster.NodeBoot{ID: n.facts.BootID, Since: bootedAt, StaticPods: n.components}
		return nil
	})
	return out, err
}

func (*clusterFixture) Probe(context.Context, secrets.Value, string) (cluster.NodeProbe, error) {
	return cluster.NodeProbe{}, fault.New(fault.Internal, "probe", "not called for an existing cluster")
}

func (*clusterFixture) Bootstrap(context.Context, secrets.Value, string) error {
	return fault.New(fault.Unsafe, "bootstrap", "etcd exists")
}

func (s *clusterFixture) Pull(_ context.Context, _ secrets.Value, address, image string, space cluster.ImageSpace, progress func(string)) error {
	return s.node("pull "+image+" "+string(space), address, func(*fakeNode) error {
		progress("1 of 2 layers")
		return nil
	})
}

func (s *clusterFixture) Install(_ context.Context, _ secrets.Value, address, image, _ string, progress func(string)) (cluster.Installation, error) {
	return cluster.Installation{}, s.node("install "+image, address, func(*fakeNode) error {
		progress("writing")
		return nil
	})
}

func (n *fakeNode) boot() {
	n.boots++
	n.facts.BootID = fmt.Sprint("boot-", n.boots)
	if n.staged != "" {
		n.facts.ConfigSHA256, n.staged = n.staged, ""
	}
}

func (s *clusterFixture) UpgradeWhole(_ context.Context, _ secrets.Value, address, image string) error {
	return s.node("whole "+image, address, func(n *fakeNode) error {
		n.boot()
		return nil
	})
}

func (s *clusterFixture) Reboot(_ context.Context, _ secrets.Value, address string, mode cluster.RebootMode) error {
	return s.node("reboot "+string(mode), address, func(n *fakeNode) error {
		n.boot()
		return nil
	})
}

func (s *clusterFixture) Rollback(_ context.Context, _ secrets.Value, address string) error {
	return s.node("rollback", address, func(n *fakeNode) error {
		n.boot()
		return nil
	})
}

func (s *clusterFixture) Shutdown(_ context.Context, _ secrets.Value, address string) error {
	return s.node("shutdown", address, func(n *fakeNode) error {
		n.err = fault.New(fault.Unavailable, "dial", "it is off")
		return nil
	})
}

func (s *clusterFixture) Apply(_ context.Context, _ secrets.Value, address string, config secrets.Value, staged bool) error {
	return s.node(fmt.Sprint("apply staged=", staged), address, func(n *fakeNode) error {
		sum := cluster.Digest(config.Reveal())
		switch {
		case staged:
			n.staged = sum
		case n.needsReboot:
			return &fault.Error{Kind: fault.Invalid, Op: "apply", Code: NeedsReboot, Message: "must be staged"}
		default:
			n.facts.ConfigSHA256, n.staged = sum, ""
		}
		return nil
	})
}

func (s *clusterFixture) Try(_ context.Context, _ secrets.Value, address string, config secrets.Value, back time.Duration) error {
	return s.node("try", address, func(n *fakeNode) error {
		if back <= 0 {
			return fault.New(fault.Internal, "try", "it would never go back")
		}
		if !s.shutOut {
			n.facts.ConfigSHA256 = cluster.Digest(config.Reveal())
		}
		return nil
	})
}

func (s *clusterFixture) EtcdHealth(_ context.Context, _ secrets.Value, address string) (out cluster.EtcdHealth, err error) {
	err = s.node("etcd", address, func(n *fakeNode) error {
		out = n.etcd
		out.Members = slices.Clone(n.etcd.Members)
		if out.Leader == 0 { // as Talos answers
			out.Members, out.Alarms = nil, nil
		}
		return nil
	})
	return out, err
}

func (*clusterFixture) CallsFrom(string) string { return "198.51.100.7" }

func (s *clusterFixture) Forfeit(_ context.Context, _ secrets.Value, address string) error {
	return s.node("forfeit", address, func(own *fakeNode) error {
		for _, n := range s.nodes {
			if n.etcd.Running && n != own {
				s.lead(n.etcd.MemberID)
				return nil
			}
		}
		return fault.New(fault.Unsafe, "forfeit", "no other member")
	})
}

func (s *clusterFixture) lead(id uint64) {
	for _, n := range s.nodes {
		if n.etcd.Running {
			n.etcd.Leader = id
		}
	}
}

func (s *clusterFixture) RemoveMember(_ context.Context, _ secrets.Value, address string, id uint64) error {
	return s.node(fmt.Sprint("remove ", id), address, func(*fakeNode) error {
		for _, n := range s.nodes {
			n.etcd.Members = slices.DeleteFunc(slices.Clone(n.etcd.Members), func(m cluster.EtcdMember) bool { return m.ID == id })
		}
		return nil
	})
}

func (s *clusterFixture) Leave(_ context.Context, _ secrets.Value, address string) error {
	return s.node("leave", address, func(own *fakeNode) error {
		for _, n := range s.nodes {
			n.etcd.Members = slices.DeleteFunc(slices.Clone(n.etcd.Members), func(m cluster.EtcdMember) bool { return m.ID == own.etcd.MemberID })
		}
		own.etcd = cluster.EtcdHealth{}
		return nil
	})
}

func (s *clusterFixture) Snapshot(_ context.Context, _ secrets.Value, address string, to io.Writer) error {
	return s.node("snapshot", address, func(n *fakeNode) error {
		_, err := io.WriteString(to, canary+" snapshot of "+n.name)
		return err
	})
}

func (s *clusterFixture) Recover(_ context.Context, _ secrets.Value, address string, from io.Reader) error {
	body, err := io.ReadAll(from)
	if err != nil {
		return fault.Wrap(fault.Unavailable, "recover", err)
	}
	return s.node("recover "+strings.TrimPrefix(string(body), canary+" "), address, func(n *fakeNode) error {
		n.etcd = cluster.EtcdHealth{Running: true, MemberID: 9, Leader: 9, Members: []cluster.EtcdMember{{ID: 9, Name: n.name}}}
		return nil
	})
}

func (s *clusterFixture) Lease(_ context.Context, in LeaseInput) (LeaseResult, error) {
	return s.leases(in)
}
