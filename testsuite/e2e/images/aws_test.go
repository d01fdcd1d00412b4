//go:build systems

package images

import (
	"encoding/xml"
	"net/url"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

// TestOwnExtensionsOnAWS imports disks of Talos' real size for both architectures, and boots them on the smallest root volumes.
// The simulated AWS boots only a snapshot that equals the disk up to its last sector.
func TestOwnExtensionsOnAWS(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Cloud: "aws", CloudArgs: []string{"--full-disks"}})
	spec := s.Spec("own")
	spec.Spec.Talos.Extensions = []string{"siderolabs/iscsi-tools"}
	one, arm := 1, &spec.Spec.NodeGroups[0]
	arm.Name, arm.Flavor, arm.DiskGiB, arm.Count = "arm", "m7g.large", 10, &one
	spec.Spec.ControlPlane.DiskGiB = 10
	s.Ichor(e2e.Invalid, []string{"spec.controlPlane.diskGiB", "must be at least 11"}, "plan", "-f", s.Write(spec))
	s.WantEmpty()

	spec.Spec.ControlPlane.DiskGiB = 11
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	s.WantNodes("own", spec.Spec.ControlPlane.Replicas+1)
	var snapshots struct {
		GiB []int `xml:"snapshotSet>item>volumeSize"`
	}
	body, err := s.EC2(t.Context(), "DescribeSnapshots", url.Values{})
	if err == nil {
		err = xml.Unmarshal(body, &snapshots)
	}
	slices.Sort(snapshots.GiB)
	if err != nil || !slices.Equal(snapshots.GiB, []int{9, 11}) {
		t.Errorf("want snapshots of 9 GiB for arm64 and 11 GiB for amd64, got %v, %v", snapshots.GiB, err)
	}
	s.Ichor(e2e.OK, nil, "delete", "--yes", "own")
	s.WantEmpty()
}
