package aws

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	ebstypes "github.com/aws/aws-sdk-go-v2/service/ebs/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

const (
	// blockSize is the only one that the API accepts (EBS direct APIs, blocks).
	blockSize = 512 << 10
	// writers is the number of blocks that are written at the same time. Each takes some tens of
	// milliseconds, so more would only wait for the download.
	writers = 8
	// blockTries is the maximum number of attempts to write one block, and blockPause the longest
	// pause between two.
	blockTries = 6
	blockPause = 5 * time.Second
)

// writeSnapshot writes the image at a URL to a pending snapshot of a size, and completes it. Blocks of zeros
// are left out, since a block that is not written reads as zeros. Invalid means that another
// attempt would fail, too.
func (i *images) writeSnapshot(ctx context.Context, id, url string, gib int32) error {
	const op = "write snapshot"
	source, err := i.factory.OpenDisk(ctx, op, url)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // only read from
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	slots := make(chan struct{}, writers)
	buffer, zero := make([]byte, blockSize), make([]byte, blockSize)
	written := int32(0)
	for index := int32(0); ctx.Err() == nil; index++ {
		last, err := nextBlock(source, buffer)
		switch {
		case err != nil:
			cancel(httpcall.DiskError(op, err))
		case bytes.Equal(buffer, zero):
		case index >= gib*(1<<30/blockSize):
			cancel(fault.New(fault.Invalid, op, "the image is larger than its snapshot of %d GiB", gib))
		default:
			block := bytes.Clone(buffer)
			written++
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				if err := i.putBlock(ctx, id, index, block); err != nil {
					cancel(err)
				}
			})
		}
		if last {
			break
		}
	}
	wg.Wait()
	switch err := context.Cause(ctx); {
	case errors.Is(err, errSnapshotComplete):
		return nil
	case errors.Is(err, context.Canceled):
		return fault.New(fault.Unavailable, op, "cancelled: no caller waits for it")
	case err != nil:
		return err
	}
	err = change(ctx, i.calls, "complete snapshot", i.ebs.CompleteSnapshot,
		&ebs.CompleteSnapshotInput{SnapshotId: sdk.String(id), ChangedBlocksCount: sdk.Int32(written)})
	if codeOf(err) == codeRefused {
		err = i.explainRefusal(ctx, id, err)
	}
	if errors.Is(err, errSnapshotComplete) {
		return nil
	}
	return err
}

// nextBlock reads a block. The last one is filled up with zeros.
func nextBlock(source io.Reader, block []byte) (last bool, err error) {
	n, err := io.ReadFull(source, block)
	clear(block[n:])
	if errors.Is(err, io.ErrUnexpectedEOF) {
		// Either the last block is short, or the download ended early. In the second case the next
		// read returns the same error.
		if _, again := source.Read(make([]byte, 1)); errors.Is(again, io.EOF) {
			return true, nil
		}
	}
	if errors.Is(err, io.EOF) {
		return true, nil
	}
	return err != nil, err
}

// errSnapshotComplete means that another process has completed the snapshot.
var errSnapshotComplete = errors.New("the snapshot is complete")

// codeRefused is the API's code for several reasons: the snapshot is complete, the API had no time
// to read the block, or two blocks were sent at the same time.
const codeRefused = "Validation"

// explainRefusal returns the reason of codeRefused. It is errSnapshotComplete if the snapshot is
// not pending any more. Otherwise the request may succeed when it is repeated.
func (i *images) explainRefusal(ctx context.Context, id string, refusal error) error {
	found, err := i.describeSnapshots(ctx, "read snapshot", &ec2.DescribeSnapshotsInput{SnapshotIds: []string{id}})
	if err == nil && len(found) == 1 && found[0].state != types.SnapshotStatePending {
		return errSnapshotComplete
	}
	return &fault.Error{Kind: fault.Unavailable, Op: "write snapshot", Code: codeRefused, Message: "refused for now: " + refusal.Error()}
}

// putBlock writes one block, with retries. The part of the cloud that takes blocks may not know a
// new snapshot for minutes.
func (i *images) putBlock(ctx context.Context, id string, index int32, data []byte) error {
	sum := sha256.Sum256(data)
	pause := 100 * time.Millisecond
	request := httpcall.Request{Op: fmt.Sprintf("write block %d of snapshot", index), Verb: httpcall.Change}
	for try := 1; ; {
		_, err := send(ctx, i.blocks, request, i.ebs.PutSnapshotBlock, &ebs.PutSnapshotBlockInput{
			SnapshotId: sdk.String(id), BlockIndex: sdk.Int32(index), BlockData: bytes.NewReader(data), DataLength: sdk.Int32(blockSize),
			Checksum: sdk.String(base64.StdEncoding.EncodeToString(sum[:])), ChecksumAlgorithm: ebstypes.ChecksumAlgorithmChecksumAlgorithmSha256,
		})
		if codeOf(err) == codeRefused {
			err = i.explainRefusal(ctx, id, err)
		}
		switch {
		case err == nil:
			return nil
		case fault.Is(err, fault.NotYet):
			if missing := i.existence.Missing("write snapshot", id); fault.Is(missing, fault.NotFound) {
				return missing
			}
		case try == blockTries, !fault.KindOf(err).Retryable():
			return err
		default:
			try++
		}
		if err := httpcall.Pause(ctx, max(pause, fault.RetryAfter(err))); err != nil {
			return err
		}
		pause = min(2*pause, blockPause)
	}
}
