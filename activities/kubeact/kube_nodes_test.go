package kubeact_test

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestCordonAndDeleteNodes(t *testing.T) {
	for _, absent := range []bool{false, true} {
		s := &fixture.Group{Absent: absent}
		k := s.Kube()
		err := s.Run(t, func(ctx context.Context) error {
			out, err := k.CordonNode(ctx, kubeact.CordonNodeInput{Kube: wire.KubeTarget{Ref: fixture.Ref}, Name: "n"})
			_, unseen := k.CordonNode(ctx, kubeact.CordonNodeInput{Kube: wire.KubeTarget{None: true}, Name: "unseen"})
			return errors.Join(
				err, unseen,
				k.DeleteNode(ctx, kubeact.DeleteNodeInput{Ref: fixture.Ref, Name: "old"}),
				k.DeleteNode(ctx, kubeact.DeleteNodeInput{Kube: wire.KubeTarget{Ref: fixture.Ref}, Name: "new", UID: out.UID}),
				k.DeleteNode(ctx, kubeact.DeleteNodeInput{Kube: wire.KubeTarget{None: true}, Name: "unseen"}),
			)
		})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([][]string{{"n"}, {"old", "new uid of n"}}, [][]string{s.Cordoned, s.Deleted}); diff != "" {
			t.Error(diff)
		}
	}
}

func TestKubeconfigIsResolvedAndKept(t *testing.T) {
	s := &fixture.Group{Values: map[secrets.Ref]string{"env:KUBECONFIG_BODY": "one", "env:EMPTY": ""}}
	k := s.Kube()
	cordon := func(config string) error {
		return s.Run(t, func(ctx context.Context) error {
			_, err := k.CordonNode(ctx, kubeact.CordonNodeInput{Kube: wire.KubeTarget{Kubeconfig: config}, Name: "n"})
			return err
		})
	}
	for range 2 {
		fixture.WantType(t, cordon("env:KUBECONFIG_BODY"), "")
	}
	fixture.WantType(t, cordon(wire.InCluster), "")
	fixture.WantType(t, cordon("env:MISSING"), fault.NotFound, "read kubeconfig")
	fixture.WantType(t, cordon("env:EMPTY"), fault.Invalid)
	if diff := cmp.Diff([]string{"one", ""}, s.Opened); diff != "" {
		t.Errorf("opened (-want +got):\n%s", diff)
	}
	// Refused credentials may have been renewed in the meantime.
	s.NodesErr, s.Values["env:KUBECONFIG_BODY"] = fault.New(fault.Unauthorized, "list nodes", "expired"), "two"
	err := s.Run(t, func(ctx context.Context) error {
		api, err := k.Clients.Open(ctx, fixture.ViaConfig)
		if err != nil {
			return err
		}
		_, err = k.Clients.List(ctx, fixture.ViaConfig, api)
		return err
	})
	fixture.WantType(t, err, fault.Unauthorized)
	fixture.WantType(t, cordon("env:KUBECONFIG_BODY"), "")
	if got := s.Opened[len(s.Opened)-1]; got != "two" {
		t.Errorf("after credentials were refused, %q was opened", got)
	}
}
