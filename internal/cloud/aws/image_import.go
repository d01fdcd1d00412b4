package aws

import (
	"cmp"
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	ebstypes "github.com/aws/aws-sdk-go-v2/service/ebs/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// An import writes the image from its URL to a snapshot, and registers an image from that. The
// snapshot's tags have all that another process needs to continue the import. That process writes
// all blocks again, which changes nothing.
const (
	snapshotPrefix = "snap-"
	// tagSource and tagArch are the URL and the architecture of the image.
	tagSource = cluster.TagPrefix + "source"
	tagArch   = cluster.TagPrefix + "arch"
	// maxTagValue is the length of the longest value of a snapshot's tag (EBS direct APIs, Tag).
	maxTagValue = 255
	// idleMinutes is the time without a block after which the cloud cancels an import (EBS direct
	// APIs, timeout).
	idleMinutes = 60
)

// snapshot has the fields of a snapshot that this package uses.
type snapshot struct {
	id      string
	state   types.SnapshotState
	message string
	gib     int32 // 0 if the cloud does not say
	started time.Time
	tags    map[string]string
}

func (s *snapshot) image() cloud.Image {
	im := cloud.Image{ID: s.id, Name: s.tags[cluster.TagImage], State: cloud.ImageImporting, Users: usersOf(s.tags)}
	if s.state == types.SnapshotStateError {
		im.State, im.Message = cloud.ImageFailed, s.message
	}
	return im
}

func (i *images) describeSnapshots(ctx context.Context, op string, in *ec2.DescribeSnapshotsInput) ([]snapshot, error) {
	return pages(ctx, i.calls, op, i.ec2.DescribeSnapshots, in, &in.NextToken, func(page *ec2.DescribeSnapshotsOutput) ([]snapshot, *string) {
		var out []snapshot
		for _, s := range page.Snapshots {
			it := snapshot{
				id: sdk.ToString(s.SnapshotId), state: s.State, message: httpcall.Clip(sdk.ToString(s.StateMessage)),
				gib: sdk.ToInt32(s.VolumeSize), started: sdk.ToTime(s.StartTime), tags: tagMap(s.Tags),
			}
			i.existence.Seen(it.id, it.started)
			out = append(out, it)
		}
		return out, page.NextToken
	})
}

func (i *images) deleteSnapshot(ctx context.Context, id string) error {
	err := remove(ctx, i.calls, "snapshot", i.ec2.DeleteSnapshot, &ec2.DeleteSnapshotInput{SnapshotId: sdk.String(id)})
	if err == nil {
		i.existence.Deleted(id)
		i.uploads.stop(id)
	}
	return err
}

// format returns the suffix of an image's format, "" if it cannot be imported.
func format(url string) string {
	base := path.Base(url)
	for _, suffix := range []string{".raw", ".raw.gz"} {
		if strings.HasSuffix(base, suffix) {
			return suffix
		}
	}
	return ""
}

// startImport creates the empty snapshot, with the size of the image.
func (i *images) startImport(ctx context.Context, req cloud.EnsureImageRequest, sendBy time.Time) (cloud.ImageResult, error) {
	op := "import image " + req.Spec.Name
	switch {
	case format(req.Spec.URL) == "":
		return cloud.ImageResult{}, fault.New(fault.Invalid, op, "images are imported from .raw and .raw.gz, not from %q", path.Base(req.Spec.URL))
	case !i.factory.Has(req.Spec.URL):
		return cloud.ImageResult{}, fault.New(fault.Invalid, op, "images are fetched from %s only", i.factory.URL)
	case len(req.Spec.URL) > maxTagValue || strings.ContainsAny(req.Spec.URL, "?%#"):
		return cloud.ImageResult{}, fault.New(fault.Invalid, op, "the image's URL does not fit into a tag")
	}
	gib, err := i.imageGiB(ctx, op, req.Spec.URL)
	if err != nil {
		return cloud.ImageResult{}, err
	}
	tags := map[string]string{
		cluster.TagImage: req.Spec.Name, tagName: req.Spec.Name, tagSource: req.Spec.URL, tagArch: req.Spec.Arch,
		cluster.TagImageUser + req.User.Cluster.UID: req.User.Cluster.Name,
	}
	var sent []ebstypes.Tag
	for _, t := range ec2Tags(tags) {
		sent = append(sent, ebstypes.Tag{Key: t.Key, Value: t.Value})
	}
	out, err := send(ctx, i.calls, httpcall.Request{Op: op, Verb: httpcall.Create, SendBy: sendBy}, i.ebs.StartSnapshot, &ebs.StartSnapshotInput{
		VolumeSize: sdk.Int64(gib), Description: sdk.String(req.Spec.Name), Tags: sent, Timeout: sdk.Int32(idleMinutes),
	})
	if err != nil {
		return cloud.ImageResult{}, err
	}
	s := snapshot{id: sdk.ToString(out.SnapshotId), tags: tags}
	if !strings.HasPrefix(s.id, snapshotPrefix) {
		return cloud.ImageResult{}, fault.New(fault.Ambiguous, op, "the cloud answered without an id")
	}
	i.existence.Creating(s.id)
	i.existence.Seen(s.id, time.Time{})
	im := s.image()
	return cloud.ImageResult{Image: &im, Created: true}, nil
}

// continueImport writes the snapshot of an import in the background, and registers the image when
// the snapshot is complete.
func (i *images) continueImport(ctx context.Context, id string) (cloud.Image, error) {
	const op = "read image"
	if im, failed := i.uploads.failure(id); failed {
		return im, nil
	}
	found, err := i.describeSnapshots(ctx, op, &ec2.DescribeSnapshotsInput{SnapshotIds: []string{id}})
	if fault.Is(err, fault.NotFound) || err == nil && len(found) == 0 {
		return cloud.Image{}, i.existence.Missing(op, id)
	}
	if err != nil {
		return cloud.Image{}, err
	}
	s := found[0]
	im := s.image()
	switch {
	case s.tags[cluster.TagImage] == "" || s.tags[tagSource] == "":
		return im, fault.New(fault.Conflict, op, "snapshot %s is not an import", id)
	case s.state == types.SnapshotStateError:
		return im, nil
	case s.state == types.SnapshotStateCompleted:
		i.uploads.stop(id)
		return i.register(ctx, &s)
	}
	done, err := i.uploads.run(id, func(ctx context.Context) error {
		return i.writeSnapshot(ctx, s.id, s.tags[tagSource], cmp.Or(s.gib, maxImageGiB))
	})
	if done && fault.Is(err, fault.Invalid) {
		// It would fail again, so the snapshot is deleted before another process continues.
		im.State, im.Message = cloud.ImageFailed, err.Error()
		if err := i.deleteSnapshot(ctx, id); err != nil {
			return cloud.Image{}, err
		}
		i.uploads.recordFailure(im)
		return im, nil
	}
	return im, err
}

// register creates the image. Its name is unique in the account, so there is only one.
func (i *images) register(ctx context.Context, s *snapshot) (cloud.Image, error) {
	name := s.tags[cluster.TagImage]
	op := "register image " + name
	images, _, err := i.imported(ctx, op, filter("tag:"+cluster.TagImage, name))
	if err != nil {
		return cloud.Image{}, err
	}
	if n := slices.IndexFunc(images, func(a ami) bool { return a.snapshot == s.id }); n >= 0 {
		// Users that were added during the registration are in the tags of the snapshot only.
		var late []cluster.Ref
		for _, uid := range usersOf(s.tags) {
			late = append(late, cluster.Ref{Name: s.tags[cluster.TagImageUser+uid], UID: uid})
		}
		im, err := withUsers(ctx, images[n].Image, images[n].users(i.account), late...)
		if err != nil {
			return cloud.Image{}, err
		}
		return *im, nil
	}
	tags := map[string]string{}
	for k, v := range s.tags {
		if k != tagSource {
			tags[k] = v
		}
	}
	arch := types.ArchitectureValuesX8664
	if s.tags[tagArch] == "arm64" {
		arch = types.ArchitectureValuesArm64
	}
	err = change(ctx, i.calls, op, i.ec2.RegisterImage, &ec2.RegisterImageInput{
		Name: sdk.String("ichor-" + cloud.Fingerprint("image", name)), Description: sdk.String(name), Architecture: arch,
		BootMode: types.BootModeValuesUefi, ImdsSupport: types.ImdsSupportValuesV20, EnaSupport: sdk.Bool(true), VirtualizationType: sdk.String("hvm"),
		RootDeviceName: sdk.String(rootDevice),
		BlockDeviceMappings: []types.BlockDeviceMapping{{
			DeviceName: sdk.String(rootDevice),
			Ebs:        &types.EbsBlockDevice{SnapshotId: sdk.String(s.id), VolumeType: types.VolumeTypeGp3, DeleteOnTermination: sdk.Bool(true)},
		}},
		TagSpecifications: []types.TagSpecification{tagsAt(types.ResourceTypeImage, tags)},
	})
	if codeOf(err) == "InvalidAMIName.Duplicate" {
		err = nil // it exists, and is not visible yet
	}
	return s.image(), err
}

// uploads are the snapshots that this process writes. An upload stops when no caller has asked
// for it for the time idle.
type uploads struct {
	idle time.Duration

	mu       sync.Mutex
	running  map[string]*upload
	failures map[string]cloud.Image
}

type upload struct {
	cancel context.CancelFunc
	stop   *time.Timer // cancels it
	done   chan struct{}
	err    error
}

func newUploads(idle time.Duration) *uploads {
	return &uploads{idle: idle, running: map[string]*upload{}, failures: map[string]cloud.Image{}}
}

// run starts f for a snapshot unless it runs already. It reports whether f is done, and its
// error. After an error the next call starts f again.
func (u *uploads) run(id string, f func(context.Context) error) (done bool, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	w := u.running[id]
	if w == nil {
		ctx, cancel := context.WithCancel(context.Background())
		w = &upload{cancel: cancel, stop: time.AfterFunc(u.idle, cancel), done: make(chan struct{})}
		u.running[id] = w
		go func() {
			defer cancel()
			w.err = f(ctx)
			close(w.done)
		}()
	}
	w.stop.Reset(u.idle)
	select {
	case <-w.done:
		w.stop.Stop()
		if w.err != nil {
			delete(u.running, id)
		}
		return true, w.err
	default:
		return false, nil
	}
}

// stop cancels the upload of a snapshot that is complete or deleted.
func (u *uploads) stop(id string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if w := u.running[id]; w != nil {
		w.stop.Stop()
		w.cancel()
		delete(u.running, id)
	}
}

// recordFailure keeps the reason why an import failed, whose snapshot is deleted.
func (u *uploads) recordFailure(im cloud.Image) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.failures) > 1000 {
		clear(u.failures)
	}
	u.failures[im.ID] = im
}

func (u *uploads) failure(id string) (cloud.Image, bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	im, ok := u.failures[id]
	return im, ok
}

// maxImageGiB is the size of the largest disk that is imported. Those of Talos have up to 11 GiB (Talos, imager profiles).
const maxImageGiB = 64

// The header of a GUID partition table is in the second sector of a disk, and names the last one, which has its
// backup (UEFI specification, GPT header). The values after gptSignature are offsets.
const (
	sectorSize    = 512
	gptHeaderSize = 92
	gptSignature  = "EFI PART"
	gptChecksum   = 16
	gptLastSector = 32
)

// imageGiB returns the size of the smallest volume that holds the image at a URL. It downloads only the beginning. The
// length of a download is that of the compressed file, so the size is taken from the partition table.
func (i *images) imageGiB(ctx context.Context, op, url string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, i.calls.Waits.PostWindow) // later, the create would not be sent
	defer cancel()
	disk, err := i.factory.OpenDisk(ctx, op, url)
	if err != nil {
		return 0, err
	}
	defer func() { _ = disk.Close() }() // only read from
	start := make([]byte, 2*sectorSize)
	if _, err := io.ReadFull(disk, start); err != nil {
		return 0, httpcall.DiskError(op, err)
	}
	header := start[sectorSize:][:gptHeaderSize]
	sum := binary.LittleEndian.Uint32(header[gptChecksum:])
	binary.LittleEndian.PutUint32(header[gptChecksum:], 0)
	if string(header[:len(gptSignature)]) != gptSignature || crc32.ChecksumIEEE(header) != sum {
		return 0, fault.New(fault.Invalid, op, "the image has no valid GUID partition table with sectors of %d bytes; check the schematic", sectorSize)
	}
	gib := binary.LittleEndian.Uint64(header[gptLastSector:])/(1<<30/sectorSize) + 1
	if gib > maxImageGiB {
		return 0, fault.New(fault.Invalid, op, "the image's disk has %d GiB, and Ichor imports at most %d GiB; check the schematic", gib, maxImageGiB)
	}
	return int64(gib), nil
}
