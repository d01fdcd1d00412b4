package aws

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// oneImport is an account with the image talos of the cluster u1, as ami-1 and snap-1. An empty state means that there is none.
// As in EC2, the AMI stays listed after its deregistration, and its name and its snapshot are in use until then.
type oneImport struct {
	image, snapshot string
	// stale is the number of reads that show the AMI as available although it is deregistered.
	stale int
}

var importedSpec = cloud.ImageSpec{Name: "talos", Arch: "amd64"}

func (a *oneImport) open(t *testing.T) *Provider {
	t.Helper()
	tags := fmt.Sprintf(`<tagSet><item><key>%s</key><value>talos</value></item><item><key>%su1</key><value>demo</value></item>
		<item><key>%s</key><value>https://factory.test/aws-amd64.raw</value></item></tagSet>`, cluster.TagImage, cluster.TagImageUser, tagSource)
	return open(t, &fakeAPI{answer: map[string]func(url.Values) (int, string){
		"DescribeImages": func(url.Values) (int, string) {
			state := a.image
			if state == "deregistered" && a.stale > 0 {
				state, a.stale = "available", a.stale-1
			}
			if state == "" {
				return http.StatusOK, `<DescribeImagesResponse/>`
			}
			return http.StatusOK, `<DescribeImagesResponse><imagesSet><item><imageId>ami-1</imageId><imageState>` + state + `</imageState>
				<stateReason><message>no luck</message></stateReason><rootDeviceName>/dev/xvda</rootDeviceName><blockDeviceMapping><item>
				<deviceName>/dev/xvda</deviceName><ebs><snapshotId>snap-1</snapshotId></ebs></item></blockDeviceMapping>` + tags +
				`</item></imagesSet></DescribeImagesResponse>`
		},
		"DescribeSnapshots": func(url.Values) (int, string) {
			if a.snapshot == "" {
				return http.StatusOK, `<DescribeSnapshotsResponse/>`
			}
			return http.StatusOK, `<DescribeSnapshotsResponse><snapshotSet><item><snapshotId>snap-1</snapshotId><status>` + a.snapshot + `</status>
				<statusMessage>no luck</statusMessage>` + tags + `</item></snapshotSet></DescribeSnapshotsResponse>`
		},
		"RegisterImage": refusal(http.StatusBadRequest, "InvalidAMIName.Duplicate", "the name is in use"),
		"DeregisterImage": func(form url.Values) (int, string) {
			if !a.registered() {
				return refusal(http.StatusBadRequest, "InvalidAMIID.Unavailable", "it is no longer available")(form)
			}
			a.image = "deregistered"
			return http.StatusOK, `<DeregisterImageResponse/>`
		},
		"DeleteSnapshot": func(form url.Values) (int, string) {
			if a.registered() {
				return refusal(http.StatusBadRequest, "InvalidSnapshot.InUse", "ami-1 uses it")(form)
			}
			a.snapshot = ""
			return http.StatusOK, `<DeleteSnapshotResponse/>`
		},
	}})
}

func (a *oneImport) registered() bool { return a.image != "" && a.image != "deregistered" }

// wantReleased releases the image, and requires that nothing of it remains.
func (a *oneImport) wantReleased(t *testing.T, p *Provider) {
	t.Helper()
	var done bool
	var err error
	for n := 0; n < 5 && !done && err == nil; n++ {
		done, err = p.ReleaseImage(t.Context(), importedSpec, sample().Owner)
	}
	if !done || err != nil || a.registered() || a.snapshot != "" {
		t.Errorf("released: %t, %v; the account has %+v", done, err, *a)
	}
}

func TestReleaseOfAnImageThatStaysListed(t *testing.T) {
	a := &oneImport{image: "available", snapshot: "completed", stale: 2}
	p := a.open(t)
	a.wantReleased(t, p)
	if im, err := p.GetImage(t.Context(), "ami-1"); !fault.Is(err, fault.NotFound) {
		t.Errorf("after its release: %+v, %v", im, err)
	}
}

func TestFailedImportLeavesNothing(t *testing.T) {
	for name, failed := range map[string]oneImport{"AMI": {image: "failed", snapshot: "completed"}, "snapshot": {snapshot: "error"}} {
		t.Run(name+" is reported and released", func(t *testing.T) {
			a := failed
			p := a.open(t)
			if im, err := p.GetImage(t.Context(), "snap-1"); err != nil || im.State != cloud.ImageFailed || im.Message != "no luck" {
				t.Errorf("the import: %+v, %v", im, err)
			}
			if list, err := p.ListImages(t.Context(), sample().Owner); err != nil || len(list) != 1 || list[0].State != cloud.ImageFailed {
				t.Errorf("the list: %+v, %v", list, err)
			}
			a.wantReleased(t, p)
		})
		t.Run(name+" makes way for the next import", func(t *testing.T) {
			a := failed
			result, err := a.open(t).EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: importedSpec, User: sample().Owner})
			if err != nil || result.Image != nil || a.registered() || a.snapshot != "" {
				t.Errorf("found %+v, %v; the account has %+v", result.Image, err, a)
			}
		})
	}
}
