package openstack_test

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	sim "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

// Nova gives a server the agent's channel only if its image asks for it, and cannot add it later.
func TestImagesAskForTheGuestAgentsChannel(t *testing.T) {
	inProject(t, "any image", sim.Options{}, func(t *testing.T, w *project) {
		spec := cloud.ImageSpec{Name: "talos", Arch: "amd64", Schematic: "any", Version: "v1.14.1", URL: w.options.FactoryURL + "/image/talos.qcow2"}
		result, err := w.p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: shop, Create: true})
		w.must(err)
		all := w.List("images")
		if !slices.ContainsFunc(all, func(i sim.Record) bool { return i.ID() == result.Image.ID && i["hw_qemu_guest_agent"] == "yes" }) {
			t.Errorf("the image lacks hw_qemu_guest_agent: %v", all)
		}
	})
}
