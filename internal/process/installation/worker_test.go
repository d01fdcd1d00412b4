package installation_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/process/installation"
)

func TestParseIdentity(t *testing.T) {
	for identity, want := range map[string]installation.Worker{
		installation.Identity("ichor-worker", "file:///a b"): {Version: build.Version(), Store: "file:///a b"},
		"ichor-worker@host/1 e5e22c8a store s3://b":          {Version: "0.7.0", Store: "s3://b"},
		"ichor-worker@host/1 f8892d5":                        {Version: "0.1.0"},
		"1@host@":                                            {},
	} {
		if diff := cmp.Diff(want, installation.ParseIdentity(identity)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", identity, diff)
		}
	}
}
