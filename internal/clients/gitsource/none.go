//go:build slim

package gitsource

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/fault"
)

var errLeftOut = fault.New(fault.Invalid, "read the repository",
	"this worker was built without Git, for a first demo; to replace it, see docs/guides/install.md")

// Head refuses.
func (b Branch) Head(context.Context) (string, error) { return "", errLeftOut }

// Read refuses.
func (b Branch) Read(context.Context, ...string) (Commit, error) { return Commit{}, errLeftOut }
