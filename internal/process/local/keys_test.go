package local

import (
	"errors"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
)

func TestCheckKeys(t *testing.T) {
	unreadable := errors.New("unreadable")
	old, both := Config{CodecKeys: "file:/old"}, Config{CodecKeys: "file:/old,file:/new"}
	for name, tc := range map[string]struct {
		previous, next Config
		storeErr       error
		replace        []string
		refusal        string
	}{
		"a first codec key":        {next: old},
		"an added codec key":       {previous: old, next: both},
		"swapped codec keys":       {previous: both, next: Config{CodecKeys: "file:/new, file:/old"}},
		"another codec key":        {previous: old, next: Config{CodecKeys: "file:/new"}, refusal: "export ICHOR_CODEC_KEYS=file:/old,file:/new;"},
		"the last codec key lost":  {previous: both, next: old, refusal: "export ICHOR_CODEC_KEYS=file:/old,file:/new;"},
		"a removed codec key":      {previous: both, next: old, replace: []string{"OTHER"}, refusal: "lack file:/new,"},
		"removed on purpose":       {previous: both, next: old, replace: []string{CodecKeysVariable}},
		"a moved store key":        {next: Config{StoreKey: "file:///moved"}},
		"a store that is not read": {storeErr: unreadable},
		"another store key":        {next: Config{StoreKey: "base64key://secret"}, storeErr: unreadable, refusal: "unset ICHOR_STORE_KEY"},
	} {
		err := tc.next.CheckKeys(&tc.previous, tc.storeErr, tc.replace)
		switch {
		case tc.refusal == "" && err == nil:
		case tc.refusal == "" || !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), tc.refusal) || strings.Contains(err.Error(), "secret"):
			t.Errorf("%s: %v, want the refusal %q", name, err, tc.refusal)
		}
	}
}
