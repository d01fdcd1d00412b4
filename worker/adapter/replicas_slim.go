//go:build slim

package adapter

import (
	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Replicas stands for the one that needs SQLite, which takes long to compile.
type Replicas struct{ Files etcd.Files }

// Open refuses.
func (Replicas) Open(secrets.Database, string) (activities.Replica, error) {
	return nil, fault.New(fault.Invalid, "", "this worker was built without SQLite, for a first demo; to replace it, see docs/guides/install.md")
}
