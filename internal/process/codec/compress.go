package codec

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/converter"
	"google.golang.org/protobuf/proto"
)

// maxClear bounds what the payloads of one call grow into: sixteen times what
// Temporal takes as one payload. Anybody can write a payload of kilobytes that would
// grow a thousandfold, since what is compressed need not be encrypted.
const maxClear = 32 << 20

// compression is the SDK's own with a bound on what it decompresses.
type compression struct{ converter.PayloadCodec }

func newCompression() converter.PayloadCodec {
	return compression{converter.NewZlibCodec(converter.ZlibCodecOptions{})}
}

// Decode decompresses what is compressed and passes on the rest.
func (compression) Decode(payloads []*commonpb.Payload) ([]*commonpb.Payload, error) {
	out := make([]*commonpb.Payload, len(payloads))
	left := int64(maxClear)
	for i, p := range payloads {
		if string(p.GetMetadata()[converter.MetadataEncoding]) != "binary/zlib" {
			out[i] = p
			continue
		}
		r, err := zlib.NewReader(bytes.NewReader(p.GetData()))
		if err != nil {
			return nil, fmt.Errorf("decompress a payload: %w", err)
		}
		clear, err := io.ReadAll(io.LimitReader(r, left+1))
		if err != nil {
			return nil, fmt.Errorf("decompress a payload: %w", err)
		}
		if left -= int64(len(clear)); left < 0 {
			return nil, fmt.Errorf("the payloads grow beyond %d MiB", maxClear>>20)
		}
		out[i] = &commonpb.Payload{}
		if err := proto.Unmarshal(clear, out[i]); err != nil {
			return nil, fmt.Errorf("decompress a payload: %w", err)
		}
	}
	return out, nil
}
