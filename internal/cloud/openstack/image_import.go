package openstack

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// Formats of disks. The Image Factory has the second in a file that is compressed, which Glance would store as it is.
const formatQCOW2, formatRaw = "qcow2", "raw"

// createImage makes an empty image, and asks Glance to fetch its content. If that does not begin, or fails, GetImage uploads it. The
// image is raw if the credentials say so, or if the cloud refuses the other format.
func (s *images) createImage(ctx context.Context, req cloud.EnsureImageRequest, sendBy time.Time) (image, error) {
	spec, op := req.Spec, "import image "+req.Spec.Name
	base, ok := strings.CutSuffix(spec.URL, "."+formatQCOW2)
	if !ok || !s.factory.Has(spec.URL) {
		return image{}, fault.New(fault.Invalid, op, "its URL is not that of a .qcow2 of the Image Factory")
	}
	found, err := s.login.find()
	if err != nil {
		return image{}, err
	}
	create := func(format, from string) (image, error) {
		return glanceImages.create(ctx, s.client, spec.Name, object{
			"name": spec.Name, "disk_format": format, "container_format": "bare", "visibility": "private", "tags": []string{userTag(req.User)},
			"architecture": map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[spec.Arch], "os_type": "linux",
			// Without the channel that this gives a server, Talos with the extension qemu-guest-agent never ends its boot. An upgrade can add that.
			"hw_qemu_guest_agent": "yes",
			"ichor_image":         spec.Name, "ichor_url": from, "ichor_schematic": spec.Schematic, "ichor_version": spec.Version,
		}, sendBy)
	}
	if found.ImageFormat == formatRaw {
		return create(formatRaw, base+".raw.gz")
	}
	made, err := create(formatQCOW2, spec.URL)
	if fault.HTTPStatusOf(err) == http.StatusBadRequest {
		return create(formatRaw, base+".raw.gz")
	}
	if err != nil {
		return made, err
	}
	fetch := object{"method": object{"name": "web-download", "uri": spec.URL}}
	if err := s.change(ctx, op, glance, http.MethodPost, "images/"+made.ID+"/import", fetch); err != nil {
		s.log.InfoContext(ctx, "the cloud does not fetch an image, so it will be uploaded", "image", spec.Name, "error", err)
	}
	return made, nil
}

// upload streams an image from the Image Factory to Glance, which empties the image again if the request breaks off.
func (s *images) upload(ctx context.Context, i image) error {
	op := "upload image " + i.Name
	disk, err := s.factory.OpenDisk(ctx, op, i.URL)
	if err != nil {
		return err
	}
	defer disk.Close()
	body := &watchedReader{from: disk}
	err = s.change(ctx, op, glance, http.MethodPut, "images/"+i.ID+"/file", body)
	if unread := body.failed.Load(); unread != nil {
		return httpcall.DiskError(op, *unread)
	}
	return err
}

// watchedReader keeps the error of a download apart from that of the upload.
type watchedReader struct {
	from   io.Reader
	failed atomic.Pointer[error]
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if err != nil && err != io.EOF {
		r.failed.Store(&err)
	}
	return n, err
}
