// Command local-openstack runs the real OpenStack of testsuite/openstack, for as long as a command takes or until it is interrupted.
//
//	local-openstack [-dir FOLDER] [-page-size N] [-hosts N] [COMMAND...]
//
// The command finds the folder in ICHOR_TEST_OPENSTACK.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/proc"
)

func main() {
	var o openstack.Options
	flag.StringVar(&o.Dir, "dir", "", "the folder of databases and logs; a temporary one if empty")
	flag.IntVar(&o.PageSize, "page-size", 5, "the most items on a page of Nova or Neutron")
	flag.IntVar(&o.Hosts, "hosts", 4, "the number of compute hosts")
	flag.Parse()
	if err := run(o, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "local-openstack:", err)
		os.Exit(1)
	}
}

func run(o openstack.Options, command []string) (err error) {
	if o.PageSize < 1 || o.Hosts < 1 {
		return errors.New("-page-size and -hosts must be at least 1")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	fmt.Println("  start   OpenStack: this takes about two minutes")
	cloud, err := openstack.Start(ctx, o)
	if err != nil {
		return err
	}
	defer func() {
		// A service that has died explains why the command failed.
		_, died := openstack.Attach(cloud.Dir())
		err = errors.Join(err, died, cloud.Stop())
	}()
	setting := openstack.Variable + "=" + cloud.Dir()
	if len(command) == 0 {
		fmt.Printf("OpenStack runs until Ctrl-C. To use it in another terminal:\n\n  export %s\n\n", setting)
		<-ctx.Done()
		return nil
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(os.Environ(), setting), os.Stdin, os.Stdout, os.Stderr
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, time.Minute
	return proc.Run(cmd)
}
