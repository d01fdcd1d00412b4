package codec_test

import (
	"errors"
	"testing"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/codec"
)

// Kilobytes that anybody can write without a key must not become gigabytes, neither
// by one payload nor by many.
func TestSmallPayloadsStaySmall(t *testing.T) {
	codecs, err := codec.Codecs(nil)
	if err != nil {
		t.Fatal(err)
	}
	squeeze := converter.NewZlibCodec(converter.ZlibCodecOptions{})
	for name, tc := range map[string]struct {
		size, count int
		good        bool
	}{
		"as large as they get": {8 << 20, 1, true}, "one": {40 << 20, 1, false}, "many": {8 << 20, 5, false},
	} {
		one, err := squeeze.Encode([]*commonpb.Payload{{Metadata: map[string][]byte{"encoding": []byte("json/plain")}, Data: make([]byte, tc.size)}})
		if err != nil {
			t.Fatal(err)
		}
		var all []*commonpb.Payload
		for range tc.count {
			all = append(all, one[0])
		}
		out, err := codecs[1].Decode(all)
		if (err == nil) != tc.good || tc.good && len(out[0].GetData()) != tc.size {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Once all is encrypted, who has no key is not heard; in workflow code the task
// waits, so that nothing is lost when that was too early.
func TestClearPayloadsCanBeRefused(t *testing.T) {
	var strict, none client.Options
	if err := errors.Join(codec.StrictOptions(&strict, []codec.Key{key(t, 1)}, codec.Refuse), codec.StrictOptions(&none, nil, codec.Refuse)); err != nil {
		t.Fatal(err)
	}
	clear := encode(t, dataConverter(t), "x")
	var got string
	var unreadable *codec.UnreadableError
	if err := strict.DataConverter.FromPayload(clear, &got); !errors.As(err, &unreadable) || !unreadable.Clear {
		t.Errorf("a clear payload: %q, %v", got, err)
	}
	if err := strict.DataConverter.FromPayload(encode(t, dataConverter(t, key(t, 1)), "x"), &got); err != nil || got != "x" {
		t.Errorf("an encrypted payload: %q, %v", got, err)
	}
	if err := none.DataConverter.FromPayload(clear, &got); err != nil {
		t.Errorf("without keys nothing is encrypted: %v", err)
	}
	if err := codec.Clear("maybe").Check(); !fault.Is(err, fault.Invalid) {
		t.Errorf("maybe: %v", err)
	}
}
