// Command real-cloud is make real-cloud. It tests Ichor in a cloud account, with the providers' contract suite and the life
// of a small cluster, removes what it has created, and writes a report. docs/guides/first-real-run.md describes it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
)

// The parts of a run.
const (
	partContract = "contract"
	partCluster  = "cluster"
)

// options are the flags. The variables of make have their names.
type options struct {
	cloud, zone, flavor, adminCIDRs, initFlags, only, dir string
	yes                                                   bool
}

func (o options) has(part string) bool { return o.only == "" || o.only == part }

var errInterrupted = errors.New("interrupted")

func main() {
	if len(os.Args) == 3 && os.Args[1] == partContract {
		contractMain(os.Args[2])
	}
	var o options
	flag.StringVar(&o.cloud, "cloud", "", "cloudscale, aws or openstack")
	flag.StringVar(&o.zone, "zone", "", "zone of all resources (default: that of ichor init)")
	flag.StringVar(&o.flavor, "flavor", "", "flavor of all machines (default: that of ichor init)")
	flag.StringVar(&o.adminCIDRs, "admin-cidrs", "", "ranges that may reach the nodes (default: ichor init looks up this machine's address)")
	flag.StringVar(&o.initFlags, "init", "", "further flags of ichor init, separated by spaces")
	flag.StringVar(&o.only, "only", "", "run one part: contract or cluster")
	flag.StringVar(&o.dir, "dir", ".real-cloud", "folder for the state of a run, and for reports")
	flag.BoolVar(&o.yes, "yes", false, "create resources without asking")
	flag.Parse()
	if err := o.run(interruptible()); err != nil {
		fmt.Fprintln(os.Stderr, "real-cloud:", withoutSecrets(err.Error()))
		os.Exit(1)
	}
}

// interruptible returns a context that ends at the first signal. Only another Ctrl-C ends the process: make passes
// SIGTERM on, so that one may arrive twice.
func interruptible() context.Context {
	// Ctrl-C also ends a program that reads the output, such as tee.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		<-signals
		cancel(errInterrupted)
		fmt.Println("\nInterrupted. Removing what this run has created; this can take several minutes. A second Ctrl-C leaves it in the account.")
		for s := range signals {
			if s == os.Interrupt {
				fmt.Println("\nResources may remain and cost money. To remove them, run make real-cloud again.")
				os.Exit(130)
			}
		}
	}()
	return ctx
}

// run cleans up after an earlier run, if one has left its folder, and then makes a new one.
func (o options) run(ctx context.Context) (err error) {
	switch {
	case !slices.Contains([]string{"cloudscale", "aws", "openstack"}, o.cloud):
		return errors.New("CLOUD must be cloudscale, aws or openstack")
	case !o.has(partContract) && !o.has(partCluster):
		return errors.New("ONLY must be contract or cluster")
	}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	if err := pinOpenStackFiles(); err != nil {
		return err
	}
	lock, err := lockFolder(o.dir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing was written

	earlier, err := openRun(o.dir)
	if err != nil {
		return err
	}
	if earlier.Name != "" {
		fmt.Printf("The run %s on %s has not finished its clean-up, which comes first.\n", earlier.Name, earlier.Cloud.Provider)
	}
	if err := earlier.finish(ctx); err != nil {
		return err
	}

	r, err := openRun(o.dir)
	if err != nil {
		return err
	}
	if err := r.prepare(ctx, o); err != nil {
		return errors.Join(err, r.finish(ctx), errors.New("nothing was created in the cloud"))
	}
	if o.has(partContract) {
		// The cluster does not depend on this result, and one run should tell as much as it can.
		err = r.step(ctx, "contract suite", contractLimit, r.contract)
	}
	if o.has(partCluster) && ctx.Err() == nil {
		err = errors.Join(err, r.life(ctx))
	}
	return errors.Join(cmp.Or(err, context.Cause(ctx)), r.finish(ctx))
}

// lockFolder keeps a second run from taking the resources of this one for leftovers. The lock ends with the process.
func lockFolder(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		err = fmt.Errorf("another make real-cloud is using %s; wait until it has ended", dir)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
