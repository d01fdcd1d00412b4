// Package openstack has whole clusters on the real OpenStack of testsuite/openstack, with simulated machines behind its servers.
// Its tests run one after the other, since one of them breaks Nova for all projects.
package openstack

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
