package aws_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

// importImage imports an image and returns its id.
func importImage(t *testing.T, p *aws.Provider, spec cloud.ImageSpec) string {
	t.Helper()
	result, err := p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: testOwner, Create: true})
	if err != nil {
		t.Fatal(err)
	}
	id := result.Image.ID
	eventually(t, "the image is ready", func() (bool, error) {
		now, err := p.GetImage(t.Context(), id)
		if now.State == cloud.ImageFailed {
			t.Fatalf("the import failed: %s", now.Message)
		}
		if err == nil {
			id = now.ID
		}
		return now.State == cloud.ImageReady, err
	})
	return id
}

// A new image may not be visible to launches at first.
func TestLaunchOfANewImage(t *testing.T) { synctest.Test(t, testLaunchOfANewImage) }

func testLaunchOfANewImage(t *testing.T) {
	c := startCloud(t)
	s := c.account.Settings()
	s.Visibility["RunInstances"], s.Visibility["PutSnapshotBlock"] = account.Duration(20*time.Second), account.Duration(20*time.Second)
	c.account.SetSettings(s)
	p := c.open(t)
	m := c.Machine(testOwner, "m1")
	m.ImageID = importImage(t, p, c.Image("new"))
	eventually(t, "machine", func() (bool, error) {
		result, err := p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: m, UserData: c.UserData(), Create: true})
		return result.Machine != nil, err
	})
}

// Another cluster may start to use an image after its users were listed and before it is removed.
func TestImageTakenIntoUseMeanwhile(t *testing.T) { synctest.Test(t, testImageTakenIntoUseMeanwhile) }

func testImageTakenIntoUseMeanwhile(t *testing.T) {
	c := startCloud(t)
	p := c.open(t)
	spec := c.Image("shared")
	id := importImage(t, p, spec)
	other := cloud.Owner{Cluster: cluster.Ref{Name: "other", UID: "u-other"}}
	meanwhile := c.open(t)
	var once sync.Once
	c.observe = func(route, _ string, _ int, _ time.Duration) {
		if route == "ec2:DescribeImages" {
			once.Do(func() {
				if _, err := meanwhile.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: other}); err != nil {
					t.Error(err)
				}
			})
		}
	}
	p = c.open(t)
	eventually(t, "release", func() (bool, error) { return p.ReleaseImage(t.Context(), spec, testOwner) })
	if now, err := p.GetImage(t.Context(), id); err != nil || len(now.Users) != 1 || now.Users[0] != "u-other" {
		t.Errorf("the image of the other cluster: %+v, %v", now, err)
	}
}
