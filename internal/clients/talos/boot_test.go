package talos_test

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestBoot(t *testing.T) {
	for _, version := range []string{"v1.12.8", "v1.13.5", "v1.14.0"} {
		t.Run(version, func(t *testing.T) {
			m := newMachines(t, version, 1)
			var boot live.NodeBoot
			await(t, "read the boot", func(ctx context.Context) (bool, string, error) {
				err := m.on(0, func(n *talos.Node) (err error) { boot, err = n.Boot(ctx); return err })
				return err == nil, "", err
			})
			if boot.ID != m.facts(0).BootID || boot.Since.Unix() <= 0 {
				t.Errorf("boot %q since %s", boot.ID, boot.Since)
			}
			got := map[string]string{}
			for name, versions := range boot.StaticPods {
				got[name] = versions["talos.dev/config-version"]
			}
			if diff := cmp.Diff(map[string]string{"kube-apiserver": "1", "kube-controller-manager": "1", "kube-scheduler": "1"}, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}
