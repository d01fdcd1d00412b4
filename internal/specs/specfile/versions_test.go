package specfile

import "testing"

func TestImagesOfPatchesFitTheTalosOfTheCluster(t *testing.T) {
	kubelet := func(version string) string {
		return "machine: {kubelet: {image: 'ghcr.io/siderolabs/kubelet:" + version + "'}}"
	}
	problems, _ := verdict(t, Reader{}, patchedSpec(oldTalos, workers, kubelet("v1.31.9")))
	wantReasons(t, problems)
	problems, _ = verdict(t, Reader{}, patchedSpec(oldTalos, workers, kubelet("v1.37.0")))
	wantReasons(t, problems, "too new to be used with Talos 1.13")
}
