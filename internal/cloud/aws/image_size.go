package aws

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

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
