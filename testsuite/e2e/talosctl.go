package e2e

import (
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// WantTalos checks the machines by the real talosctl with an operator's credentials.
func (s *System) WantTalos(name string) {
	s.T.Helper()
	file := filepath.Join(s.Dir(), name+".talosconfig")
	s.Ichor(OK, nil, "talosconfig", name, "--write", file)
	rec := s.wholeStatus(name)
	var address, hosts string
	controls, machines := 0, 0
	for _, g := range rec.Groups {
		for _, m := range g.Members {
			machines++
			if g.Group == cluster.ControlPlaneGroup {
				address = m.Address
				hosts += m.Name + " "
				controls++
			}
		}
	}
	talosctl := func(args ...string) string {
		s.T.Helper()
		r, err := s.Stack.Tool(s.T.Context(), []string{"TALOSCONFIG=" + file}, "talosctl", append(args, "--nodes", address)...)
		if err != nil || r.Code != 0 {
			s.T.Fatalf("talosctl %v: %v %s", args, err, r)
		}
		return r.Stdout
	}
	if out := talosctl("version"); !strings.Contains(out, "v1.13.5") {
		s.T.Errorf("talosctl version:\n%s", out)
	}
	members := talosctl("etcd", "members")
	for host := range strings.FieldsSeq(hosts) {
		if !strings.Contains(members, host) {
			s.T.Errorf("etcd has no member %s:\n%s", host, members)
		}
	}
	if got := len(strings.Split(strings.TrimSpace(members), "\n")) - 1; got != controls {
		promise.NoSurplus.If(got > controls).Errorf(s.T, "%d etcd members, want %d:\n%s", got, controls, members)
	}
	if out := talosctl("get", "members"); strings.Count(out, " Member ") != machines {
		s.T.Errorf("talosctl get members lists other than %d members:\n%s", machines, out)
	}
}

// Talosconfig writes an operator's talosconfig and returns the name of its file.
func (s *System) Talosconfig(name string) string {
	s.T.Helper()
	file := filepath.Join(s.Dir(), name+".talosconfig")
	s.Ichor(OK, nil, "talosconfig", name, "--write", file)
	return file
}

// Talosctl runs the real tool against one node.
func (s *System) Talosctl(name, node string, args ...string) string {
	s.T.Helper()
	address := s.Address(name, node)
	r, err := s.Stack.Tool(s.T.Context(), []string{"TALOSCONFIG=" + s.Talosconfig(name)}, "talosctl",
		append(args, "--nodes", address, "--endpoints", address)...)
	if err != nil || r.Code != 0 {
		s.T.Fatalf("talosctl %v of %s: %v %s", args, node, err, r)
	}
	return r.Stdout
}
