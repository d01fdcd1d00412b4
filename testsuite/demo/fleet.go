package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// fleetSource is the name of the Git source.
const fleetSource = "fleet"

// fleetDemo is the demonstration of a fleet, with its repository.
type fleetDemo struct {
	daemon
	sys     *system
	git     *gitserver.Server
	files   map[string]string
	started time.Time
	// head is the newest commit.
	head string
}

// fleet creates six clusters on all providers from one repository. A good change goes through three waves; a bad one stops at the canary,
// and is reverted.
func (d demo) fleet(ctx context.Context) (err error) {
	if d.running() != nil {
		return errRuns
	}
	if err := d.make(); err != nil {
		return err
	}
	s, err := stack.Start(ctx, stack.Options{Bin: d.bins, Worker: d.worker, Dir: d.dir, Speed: d.speed, UIPort: -1, Settings: stack.Scaled(d.speed)})
	defer func() {
		if err = errors.Join(err, s.Close()); err == nil || ctx.Err() != nil {
			err = errors.Join(err, d.remove())
		} else {
			fmt.Printf("\nlogs are in %s until make demo-down\n", d.path("logs"))
		}
	}()
	if err != nil {
		return err
	}
	if _, err := s.StartWorker(ctx); err != nil {
		return err
	}
	pool, err := stack.StartMachines(ctx, s.CloudURL, 1, fleetTalos)
	if err != nil {
		return err
	}
	f := &fleetDemo{daemon: d.daemon, sys: &system{Cloud: s.CloudURL, Env: s.Env()}, started: time.Now()}
	if err := f.showConsole(ctx, s); err != nil {
		return err
	}
	if f.files, err = fleetFiles(d.root, pool); err != nil {
		return err
	}
	if f.git, err = gitserver.Start(ctx, d.path("git"), ""); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.git.Close()) }()
	if err := f.create(ctx, pool.Network); err != nil {
		return err
	}
	if err := f.goodChange(ctx); err != nil {
		return err
	}
	return f.badChange(ctx)
}

// showConsole starts a console, and prints its link.
func (f *fleetDemo) showConsole(ctx context.Context, s *stack.Stack) error {
	address, err := proc.FreeAddress()
	if err != nil {
		return err
	}
	if _, err := s.StartServer(ctx, address, "--local"); err != nil {
		return err
	}
	link, err := f.link(ctx, f.sys, "--url", "http://"+address)
	if err == nil {
		fmt.Printf("Console: %s\n\n", link)
	}
	return err
}

// typed prints a command and runs it.
func (f *fleetDemo) typed(ctx context.Context, args ...string) error {
	fmt.Printf("\n$ ichor %s\n", strings.Join(args, " "))
	defer fmt.Println()
	return f.plain(ctx, f.sys, args...)
}

func (f *fleetDemo) commit(ctx context.Context, title string, e lineEdit) (err error) {
	fmt.Printf("\n%s, in %s:\n\n  - %s\n  + %s\n\n", title, e.file, e.from, e.to)
	if err := e.apply(f.files); err != nil {
		return err
	}
	f.head, err = f.git.Push(ctx, f.files)
	return err
}

func (f *fleetDemo) create(ctx context.Context, machines string) (err error) {
	example := "clusters/" + fleetMembers[0].name + ".yaml"
	fmt.Printf("One repository has %d clusters on cloudscale.ch, AWS and an own machine. This is all of %s:\n\n%s\nAnd these are the waves:\n\n%s",
		len(fleetMembers), example, f.files[example], f.files["waves.yaml"])
	if f.head, err = f.git.Push(ctx, f.files); err != nil {
		return err
	}
	err = f.typed(ctx, "source", "add", fleetSource, "--repository", f.git.URL, "--folder", "clusters", "--waves", "waves.yaml", "--every", "3s",
		"--allow", strings.Join(fleetAllows(machines), ","))
	if err != nil {
		return err
	}
	if err := f.awaitCreated(ctx); err != nil {
		return err
	}
	return f.typed(ctx, "list")
}

func (f *fleetDemo) goodChange(ctx context.Context) error {
	began := time.Now()
	if err := f.commit(ctx, "A good change: one line upgrades Talos everywhere", goodEdit); err != nil {
		return err
	}
	w := &fleetWatch{started: f.started}
	last, err := f.follow(ctx, w, func(s fleetScene) bool { return s.awaitsApproval() != "" || s.halted() })
	if err != nil {
		return err
	}
	if err := f.typed(ctx, "fleet", "show", fleetSource); err != nil || last.halted() {
		return errors.Join(err, errors.New("the good change has not reached the last wave"))
	}
	w.approved = true
	if err := f.typed(ctx, "fleet", "approve", fleetSource, "prod", "--digest", last.awaitsApproval()); err != nil {
		return err
	}
	if last, err = f.follow(ctx, w, func(s fleetScene) bool { return s.Since.IsZero() || s.halted() }); err != nil {
		return err
	}
	problems := w.problems
	for _, c := range fleetMembers {
		switch talos, _, err := f.inspect(ctx, c.name); {
		case err != nil:
			return err
		case !strings.Contains(talos, toTalos):
			problems = append(problems, c.name+" runs "+talos)
		}
	}
	if err := f.typed(ctx, "list"); err != nil || len(problems) > 0 || last.halted() {
		return errors.Join(err, fmt.Errorf("the good change went wrong (%s): %s", last.Halt.Reason, strings.Join(problems, "; ")))
	}
	fmt.Printf("The nodes of %d clusters run Talos %s after %s. %s went alone, and no cluster began out of turn.\n",
		len(fleetMembers), toTalos, time.Since(began).Round(time.Second), w.first)
	return nil
}

func (f *fleetDemo) badChange(ctx context.Context) error {
	if err := f.commit(ctx, "A bad change: the shop asks for 100 CPUs", badEdit); err != nil {
		return err
	}
	fmt.Print("A gate has to fail for five minutes before the source halts. That time is not scaled.\n\n")
	w := &fleetWatch{started: f.started}
	last, err := f.follow(ctx, w, func(s fleetScene) bool { return s.halted() || s.Since.IsZero() || s.awaitsApproval() != "" })
	if err != nil {
		return err
	}
	if err := f.typed(ctx, "fleet", "show", fleetSource); err != nil || !last.halted() {
		return errors.Join(err, errors.New("the bad change was not stopped"))
	}
	if err := f.commit(ctx, "The revert", badEdit.reverted()); err != nil {
		return err
	}
	if _, err := f.follow(ctx, &fleetWatch{started: f.started}, func(s fleetScene) bool { return !s.halted() && s.Since.IsZero() }); err != nil {
		return err
	}
	var changed []string
	for _, c := range fleetMembers {
		switch _, edited, err := f.inspect(ctx, c.name); {
		case err != nil:
			return err
		case edited:
			changed = append(changed, c.name)
		}
	}
	if len(w.problems) > 0 || len(changed) != 1 || changed[0] != w.first {
		return fmt.Errorf("the canary was %s, and the bad change has reached %v: %s", w.first, changed, strings.Join(w.problems, "; "))
	}
	fmt.Printf("\nThe bad change reached only the canary %s, and the revert ended the halt.\n", w.first)
	fmt.Printf("The shop runs in all %d clusters (%s in all, cloud speed factor %g).\n", len(fleetMembers), time.Since(f.started).Round(time.Second), f.speed)
	return nil
}

// inspect asks the API of a cluster for the system of its node, and whether its shop was ever changed. The shop must be available.
func (f *fleetDemo) inspect(ctx context.Context, name string) (talos string, edited bool, err error) {
	kubeconfig, err := f.output(ctx, f.sys, "kubeconfig", name)
	if err != nil {
		return "", false, err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return "", false, err
	}
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		return "", false, err
	}
	nodes, err := api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", false, err
	}
	shop, err := api.AppsV1().Deployments("default").Get(ctx, "shop", metav1.GetOptions{})
	if err != nil {
		return "", false, err
	}
	if len(nodes.Items) != 1 || shop.Status.AvailableReplicas != 1 {
		return "", false, fmt.Errorf("%s has %d nodes and %d available pods of the shop", name, len(nodes.Items), shop.Status.AvailableReplicas)
	}
	return nodes.Items[0].Status.NodeInfo.OSImage, shop.Annotations["deployment.kubernetes.io/revision"] != "1", nil
}
