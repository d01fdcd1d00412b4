//go:build slim

package registry

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// openAWS refuses: the build tag slim leaves out the SDK of EC2, which takes longer to compile than the rest of a
// worker.
func openAWS(context.Context, cloud.Access) (cloud.Provider, error) {
	return nil, fault.New(fault.Invalid, "open aws",
		"spec.cloud.provider: this worker was built without aws, for a first demo; to replace it, see docs/guides/install.md")
}
