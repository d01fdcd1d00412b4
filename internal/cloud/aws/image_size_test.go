package aws_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/factory"
)

// rawDisk answers downloads with a disk, without the processor time that compression and a connection take.
type rawDisk struct {
	factory.Disk
	others http.RoundTripper
}

func (d rawDisk) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Path, ".raw") {
		return d.others.RoundTrip(r)
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(io.NewSectionReader(d, 0, d.Size()))}, nil
}

// withFullDisk returns a cloud, a provider and an image for amd64 of the real size.
func withFullDisk(t *testing.T) (*testCloud, *aws.Provider, cloud.ImageSpec) {
	t.Helper()
	c := startCloud(t)
	c.disks.FullDisks = true
	spec := c.Image("full")
	spec.URL = strings.TrimSuffix(spec.URL, ".gz")
	return c, c.open(t, func(o *aws.Options) {
		o.HTTPClient = &http.Client{Transport: rawDisk{c.disks.Disk(c.stock, version, spec.Arch), c.client.Transport}}
	}), spec
}

// The image has the last sector of the disk, or it would not boot.
func TestImportOfAFullDisk(t *testing.T) { synctest.Test(t, testImportOfAFullDisk) }

func testImportOfAFullDisk(t *testing.T) {
	c, p, spec := withFullDisk(t)
	m := c.Machine(testOwner, "m1")
	m.ImageID = importImage(t, p, spec)
	if s := c.account.Consistent().Snapshots(); len(s) != 1 || s[0].SizeGB != 11 || s[0].Guest.Schematic != c.stock {
		t.Errorf("want one snapshot of 11 GiB that boots, got %d: %+v", len(s), s)
	}
	launch := func(gib int) error {
		m.DiskGiB = gib
		_, err := p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: m, UserData: c.UserData(), Create: true})
		return err
	}
	if err := launch(10); !fault.Is(err, fault.Invalid) {
		t.Errorf("10 GiB: %v", err)
	}
	if err := launch(11); err != nil {
		t.Errorf("11 GiB: %v", err)
	}
}

// The snapshot for arm64 is no larger than needed, so that root volumes of 10 GiB can be created from it.
func TestSnapshotForARM(t *testing.T) { synctest.Test(t, testSnapshotForARM) }

func testSnapshotForARM(t *testing.T) {
	c := startCloud(t)
	c.disks.FullDisks = true
	spec := c.Image("arm")
	spec.Arch, spec.URL = "arm64", strings.Replace(spec.URL, "amd64", "arm64", 1)
	if _, err := c.open(t).EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: testOwner, Create: true}); err != nil {
		t.Fatal(err)
	}
	if s := c.account.Consistent().Snapshots(); len(s) != 1 || s[0].SizeGB != 9 {
		t.Errorf("want one snapshot of 9 GiB, got %+v", s)
	}
}

// Older releases started each import with 8 GiB. Such a snapshot is completed if the image fits. Otherwise it is deleted,
// so that the next import starts a larger one.
func TestImportOfAnOlderRelease(t *testing.T) { synctest.Test(t, testImportOfAnOlderRelease) }

func testImportOfAnOlderRelease(t *testing.T) {
	begin := func(c *testCloud, spec cloud.ImageSpec) string {
		s, err := c.account.Consistent().StartSnapshot(account.SnapshotSpec{SizeGB: 8, Tags: []account.Tag{
			{Key: cluster.TagImage, Value: spec.Name},
			{Key: cluster.TagPrefix + "source", Value: spec.URL},
			{Key: cluster.TagPrefix + "arch", Value: spec.Arch},
			{Key: cluster.TagImageUser + testOwner.Cluster.UID, Value: testOwner.Cluster.Name},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return s.ID
	}
	end := func(p *aws.Provider, id string) (im cloud.Image) {
		eventually(t, "the import ends", func() (done bool, err error) {
			im, err = p.GetImage(t.Context(), id)
			return err == nil && im.State != cloud.ImageImporting, err
		})
		return im
	}
	c := startCloud(t)
	if im := end(c.open(t), begin(c, c.Image("small"))); im.State != cloud.ImageReady {
		t.Errorf("an image that fits: %+v", im)
	}

	c, p, spec := withFullDisk(t)
	if im := end(p, begin(c, spec)); im.State != cloud.ImageFailed || !strings.Contains(im.Message, "snapshot of 8 GiB") {
		t.Errorf("an image that does not fit: %+v", im)
	}
	if _, err := p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: testOwner, Create: true}); err != nil {
		t.Fatal(err)
	}
	if s := c.account.Consistent().Snapshots(); len(s) != 1 || s[0].SizeGB != 11 {
		t.Errorf("want one snapshot of 11 GiB, got %+v", s)
	}
}
