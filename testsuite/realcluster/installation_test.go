//go:build systems

package realcluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// What machined logs about an installation. Only Talos 1.13 prints it on the console, too.
//
// Source: internal/app/lifecycle of Talos.
const (
	installationBegan = "starting upgrade"
	installationEnded = "upgrade completed"
	installationFails = "upgrade failed"
	// machinedLog has the lines of all boots, the older ones in a file that ends with ".1".
	machinedLog = constants.LogMountPoint + "/machined.log"
)

// installation is what a node's log has told of one so far.
type installation struct{ began, ended, failed atomic.Bool }

// killAfterInstallation runs a command that must succeed. It kills Ichor's worker when a node has installed its new system, and
// starts another one. The worker is frozen during the installation, so it has not told Temporal the result.
func (c *cluster) killAfterInstallation(node stack.Resource, args ...string) {
	seen, stop := c.followInstallation(node)
	defer stop()
	upgrade := c.begin(args...)
	c.logf("waiting until %s begins to install", node.Name)
	for end := time.Now().Add(c.patience); !seen.began.Load(); time.Sleep(100 * time.Millisecond) {
		c.must(errors.Join(upgrade.runs(), c.watch.trouble()))
		if time.Now().After(end) {
			c.t.Fatalf("%s installs nothing", node.Name)
		}
	}
	c.must(c.worker.Signal(syscall.SIGSTOP))
	if seen.ended.Load() {
		c.t.Error("the installation has ended before the worker was frozen")
	}
	c.eventually(node.Name+" has installed", func(context.Context) error {
		if seen.failed.Load() {
			c.t.Fatalf("the installer of %s has failed", node.Name)
		}
		if !seen.ended.Load() {
			return errors.New("its log does not say so")
		}
		return nil
	})
	stop()
	c.must(c.worker.Kill())
	c.logf("the worker is killed")
	c.startWorker()
	c.supervise(upgrade)
	c.must(upgrade.wait())
}

// followInstallation reads machined's log of a node's present boot until stop is called, and prints its lines about an upgrade.
func (c *cluster) followInstallation(node stack.Resource) (seen *installation, stop func()) {
	config := c.talosconfig("talosconfig")
	ctx, cancel := context.WithCancel(c.t.Context())
	seen = &installation{}
	texts := map[string]*atomic.Bool{installationBegan: &seen.began, installationEnded: &seen.ended, installationFails: &seen.failed}
	var reader sync.WaitGroup
	reader.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			err := followLog(ctx, config, node, "machined", func(line string) {
				for text, flag := range texts {
					if strings.Contains(line, text) {
						flag.Store(true)
					}
				}
				if strings.Contains(line, "upgrade") {
					c.logf("  %s| %.300s", node.Name, line)
				}
			})
			if ctx.Err() == nil {
				c.logf("the log of %s is read again, after: %v", node.Name, err)
			}
		}
	})
	return seen, func() {
		cancel()
		reader.Wait()
	}
}

// followLog passes on each line of a service's log, from its first one.
func followLog(ctx context.Context, talosconfig string, server stack.Resource, service string, each func(string)) (err error) {
	node, err := client.New(ctx, client.WithConfigFromFile(talosconfig), client.WithEndpoints(server.Address))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	stream, err := node.Logs(ctx, constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD, service, true, -1)
	if err != nil {
		return err
	}
	log, err := client.ReadStream(stream)
	if err != nil {
		return err
	}
	defer log.Close()
	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return err
		}
		each(strings.TrimSpace(line))
	}
}

// wantInstalled checks how often a server has run an installer, and which systems are on its EFI system partition.
func (c *cluster) wantInstalled(server stack.Resource, times int, versions ...string) {
	c.t.Helper()
	listing, err := c.machines.Run("mdir", "-b", "-i", c.machines.Disk(server.ID)+"@@1M", "::EFI/Linux")
	c.must(err)
	var got, want []string
	for file := range strings.FieldsSeq(listing) {
		got = append(got, path.Base(file))
	}
	slices.Sort(got)
	for _, v := range versions {
		want = append(want, "Talos-"+v+".efi")
	}
	if diff := cmp.Diff(want, got); diff != "" {
		c.t.Errorf("systems of %s (-want +got):\n%s", server.Name, diff)
	}
	config := c.talosconfig("talosconfig")
	var installations int
	err = c.until("the log of "+server.Name+" is read", 3*time.Minute, c.watch.trouble, func(ctx context.Context) error {
		log, err := readFile(ctx, config, server, machinedLog)
		older, _ := readFile(ctx, config, server, machinedLog+".1") // a short log has none
		installations = strings.Count(older+log, installationBegan)
		return err
	})
	if err == nil && installations != times {
		err = fmt.Errorf("%s has installed %d times, want %d", server.Name, installations, times)
	}
	if err != nil {
		c.t.Error(err)
	}
	c.logf("%s has %v after %d installations", server.Name, got, installations)
}
