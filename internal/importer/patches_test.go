package importer

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/talos"
)

func TestBooleansAndNumbersAreSharedAndNotWithheld(t *testing.T) {
	c := generated(4)
	patches := []configpatcher.Patch{must(configpatcher.LoadPatch([]byte(`
machine:
  kubelet: {extraConfig: {maxPods: 250, serializeImagePulls: false}}
  registries: {config: {registry.example.com: {auth: {username: me, password: hunter2}}}}
cluster: {allowSchedulingOnControlPlanes: true}`)))}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.Config = secrets.NewValue(must(must(configpatcher.Apply(configpatcher.WithBytes(n.Config.Reveal()), patches)).Bytes()))
		n.Facts.ConfigSHA256 = must(talos.Digest(n.Config))
	}
	d := must(Describe("home", c))
	var withheld []string
	for _, w := range d.Withheld {
		withheld = append(withheld, w.Settings...)
	}
	if diff := cmp.Diff([]string{"machine.registries.config"}, withheld); diff != "" {
		t.Errorf("withheld settings (-want +got):\n%s", diff)
	}
	for _, want := range []string{"maxPods: 250", "serializeImagePulls: false", "allowSchedulingOnControlPlanes: true"} {
		if all := string(d.Files["patches/all.yaml"]); !strings.Contains(all, want) {
			t.Errorf("the patch of all nodes lacks %q:\n%s", want, all)
		}
	}
	files := fstest.MapFS{}
	for path, body := range d.Files {
		files[path] = &fstest.MapFile{Data: body}
	}
	if _, err := (Written{Spec: files[SpecFile].Data, Files: files}).Prove(t.Context(), c); err != nil {
		t.Error(err)
	}
}
