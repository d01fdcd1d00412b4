package cloudact_test

import (
	"context"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// translating is a cloud that gives machines an address which they cannot see.
type translating struct{ *fixture.Group }

const translatedDataMax = 40

func (p translating) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return p, "", nil
}

func (p translating) Capabilities() cloud.Capabilities {
	c := p.Group.Capabilities()
	c.UserDataMax = translatedDataMax
	return c
}

func (p translating) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (out cloud.MachineResult, err error) {
	if req.UserData, err = req.UserDataFor("192.0.2.7"); err != nil {
		return out, err
	}
	return p.Group.EnsureMachine(ctx, req)
}

// appending reads only what begins like a machine config.
type appending struct{ fixture.ConfigsOf }

func (appending) WithAddress(config secrets.Value, address string) (secrets.Value, error) {
	if !strings.HasPrefix(config.RevealString(), "machine:") {
		return secrets.Value{}, fault.New(fault.Internal, "read machine config", "it is none")
	}
	return secrets.NewValue([]byte(config.RevealString() + " " + address)), nil
}

func TestGivenUserDataGetsTheAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		given, sent string
		err         fault.Kind
	}{
		"a machine config":           {given: "machine:", sent: "machine: 192.0.2.7"},
		"that of another system":     {given: "#cloud-config", sent: "#cloud-config"},
		"too large with the address": {given: "machine:" + strings.Repeat("a", translatedDataMax-10), err: fault.Invalid},
	} {
		t.Run(name, func(t *testing.T) {
			s := &fixture.Group{Unknown: true, Bodies: map[string]string{"bodies/x@sum": tc.given}}
			c := s.Cloud()
			c.Clouds, c.Configs = translating{s}, appending{}
			var out cloudact.EnsureMachineResult
			fixture.WantType(t, s.Run(t, func(ctx context.Context) (err error) {
				out, err = c.EnsureMachine(ctx, cloudact.EnsureMachineInput{
					Machine: cloud.MachineSpec{ID: "a", Owner: fixture.Owner}, Create: true, UserData: &wire.UserData{Ref: "bodies/x", SHA256: "sum"},
				})
				return err
			}), tc.err)
			var got, want []string
			for _, req := range s.Created {
				got = append(got, req.UserData.RevealString(), out.ConfigSHA256)
			}
			if tc.err == "" {
				want = []string{tc.sent, cluster.Digest([]byte(tc.sent))}
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("user data and its digest (-want +got):\n%s", diff)
			}
		})
	}
}
