package activities

import (
	"context"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// fixtureInspection has the data that the pre-flight reads; without problems at first.
type fixtureInspection struct {
	authorities    []cluster.Certificate
	authoritiesErr error
	nodes          map[string]cluster.Inspection // by address; others have room and fresh certificates
	nodeErr        map[string]error
	flagsErr       error
	bytes          int64
	bytesErr       error
}

// fixtureNow is the time of a fixture.
var fixtureNow = time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)

func newInspection() fixtureInspection {
	return fixtureInspection{
		authorities: []cluster.Certificate{
			{Name: "Talos CA", NotAfter: fixtureNow.AddDate(9, 0, 0)},
			{Name: "etcd CA", NotAfter: fixtureNow.AddDate(9, 0, 0)},
		},
		nodes: map[string]cluster.Inspection{}, nodeErr: map[string]error{}, bytes: 150 << 20,
	}
}

// fresh is a certificate in the first half of its life.
func fresh(name string) cluster.Certificate {
	return cluster.Certificate{
		Name: name, NotBefore: fixtureNow.Add(-time.Hour), NotAfter: fixtureNow.Add(23 * time.Hour),
		RenewedBy: fixtureNow.Add(17 * time.Hour),
	}
}

// fixtureInspector inspects a fixture.
type fixtureInspector struct{ *clusterFixture }

func (i fixtureInspector) Authorities(bundle secrets.Value) ([]cluster.Certificate, error) {
	if !strings.Contains(string(bundle.Reveal()), canary) {
		return nil, fault.New(fault.Internal, "read bundle", "not the cluster's")
	}
	return i.inspected.authorities, i.inspected.authoritiesErr
}

func (i fixtureInspector) Node(_ context.Context, _ secrets.Value, address string) (out cluster.Inspection, err error) {
	err = i.node("inspect", address, func(*fakeNode) error {
		out = cluster.Inspection{Certificates: []cluster.Certificate{fresh("machine API certificate")}, FreeBytes: 20 << 30, DiskBytes: 40 << 30}
		if n, ok := i.inspected.nodes[address]; ok {
			out = n
		}
		return i.inspected.nodeErr[address]
	})
	return out, err
}

// Flags finds "component:flag" words in the patches of a config of the fixture.
func (i fixtureInspector) Flags(config secrets.Value) ([]cluster.ComponentFlags, error) {
	var out []cluster.ComponentFlags
	patches := strings.SplitN(string(config.Reveal()), "|", 4)[2]
	for _, word := range strings.FieldsFunc(patches, func(r rune) bool { return r == ' ' || r == ',' }) {
		if component, flag, ok := strings.Cut(word, ":"); ok {
			out = append(out, cluster.ComponentFlags{Component: component, FeatureGates: []string{flag}})
		}
	}
	return out, i.inspected.flagsErr
}

// RemovedFlags has flags of the form gone-in-1.36.
func (i fixtureInspector) RemovedFlags(_ context.Context, from, to string, flags []cluster.ComponentFlags) ([]cluster.RemovedFlag, error) {
	i.called("flags %s %s", from, to)
	var out []cluster.RemovedFlag
	for _, f := range flags {
		for _, g := range f.FeatureGates {
			if v, ok := strings.CutPrefix(g, "gone-in-"); ok && cluster.MinorOf(from) < "v"+v && "v"+v <= cluster.MinorOf(to) {
				out = append(out, cluster.RemovedFlag{Component: f.Component, Kind: "feature gate", Name: g, Version: v})
			}
		}
	}
	return out, nil
}

func (i fixtureInspector) InstallerBytes(_ context.Context, image string) (int64, error) {
	i.called("size %s", image)
	return i.inspected.bytes, i.inspected.bytesErr
}
