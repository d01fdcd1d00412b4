//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	ichor "github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/realtalos/etcdcall"
	"github.com/ichor-project/ichor/testsuite/realtalos/lifecycle"
)

// discoveryService is the address that testdata/members.yaml names.
var discoveryService = netip.AddrPortFrom(vm.Gateway, 5001).String()

func TestReplaceMembers(t *testing.T) {
	c := newCluster(t)
	lifecycle.ReplaceMembers(t, c.room(chosenMinor), talosBuilt)
}

func TestUpgradeMembers(t *testing.T) {
	c := newCluster(t)
	from, to := c.minorUpgrade()
	lifecycle.UpgradeMembers(t, c.room(previousMinor), from, to)
}

// room makes a network with the registry and a discovery service, for machines that begin with a minor version of Talos. There is no
// Temporal and no cloud API.
func (c *cluster) room(minor string) lifecycle.Room {
	c.must(os.CopyFS(c.dir, os.DirFS("testdata")))
	guests, err := vm.New(c.machines)(devcloud.Environment{Log: slog.New(slog.NewTextHandler(c.t.Output(), nil))})
	c.must(err)
	c.t.Cleanup(func() { c.must(guests.Close()) })
	discovery := c.startDiscovery()
	return lifecycle.Room{
		Booter: guests.Booter,
		// One network is enough. Talos 1.13 would try each address at which etcd does not listen for half a minute.
		Server: func(n int) guest.Server {
			address := vm.Gateway.As4()
			address[3] = byte(10 + n)
			return guest.Server{
				UUID: fmt.Sprintf("3f6b2c1e-5d07-4a98-b4c3-%012d", n), VCPUs: 2, MemoryMiB: 4096, DiskGiB: 20, Loopback: netip.AddrFrom4(address), Public: true,
			}
		},
		Network:  ichor.Network{CIDR: vm.Public.String(), AdminCIDRs: []string{vm.Gateway.String() + "/32"}},
		Endpoint: vm.Gateway.String(),
		Patch:    c.read("members.yaml") + "---\n" + c.read(timePatch(minor)),
		Poll:     5 * time.Second,
		Put:      etcdcall.Put,
		Keys:     etcdcall.Keys,
		Trouble: func() error {
			if !discovery.Running() {
				return errors.New("the discovery service has ended: " + discovery.Tail(shownLines))
			}
			return c.watch.trouble()
		},
	}
}

func (c *cluster) startDiscovery() *proc.Process {
	discovery, err := proc.Start(proc.Spec{
		Path: filepath.Join(c.root, "bin", "tools", "discovery"), Args: []string{discoveryService}, Log: filepath.Join(c.dir, "logs", "discovery.log"),
	})
	c.must(err)
	c.t.Cleanup(func() { c.must(discovery.Kill()) })
	c.must(discovery.WaitReady(c.t.Context(), 100*time.Millisecond, func(context.Context) error {
		connection, err := net.Dial("tcp", discoveryService)
		if err != nil {
			return err
		}
		return connection.Close()
	}))
	return discovery
}
