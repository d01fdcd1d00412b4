package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"golang.org/x/term"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/process/owner"
	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// daemon starts and stops the system, which runs in a process of its own, and has its folders.
type daemon struct {
	root string // of the repository
	dir  string // state, removed by down
	bins string // the programs
	// worker is the program of the worker, if that is not the one of bins.
	worker string
	// building says that the Kubernetes programs are still being compiled. The machines' API servers start when they are
	// there.
	building bool
	speed    float64
	cloud    string
	// tied says that the system ends with this process, also if that is killed.
	tied bool
}

func (d daemon) path(name string) string { return filepath.Join(d.dir, name) }

func (d daemon) bin(name string) string { return filepath.Join(d.bins, name) }

// local is the installation of ichor up, which shares the folder of the demo.
func (d daemon) local() local.Folder { return local.Folder(d.dir) }

// system is the file by which other commands find the serving process.
type system struct {
	PID   int
	UI    string
	Cloud string
	Env   []string
	// Console is a link that signs in to the console.
	Console string
}

func isTerminal() bool {
	return term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd()))
}

var errRuns = errors.New("the demo runs already; stop it with make demo-down")

// start runs the system in a process of its own, which outlives this one unless the system is tied to it.
func (d daemon) start(ctx context.Context) (sys *system, err error) {
	if d.running() != nil {
		return nil, errRuns
	}
	if err := d.make(); err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	server, err := proc.Start(proc.Spec{
		Name: "the system", Path: self, Dir: d.root, Log: d.path("logs/demo.log"), Detached: !d.tied, Grace: time.Minute,
		Args: []string{
			"serve", "-dir", d.dir, "-bin", d.bins, "-worker", d.worker, "-cloud", d.cloud,
			"-speed", strconv.FormatFloat(d.speed, 'f', -1, 64),
			"-building=" + strconv.FormatBool(d.building),
		},
	})
	if err != nil {
		return nil, err
	}
	if err := server.WaitReady(ctx, 50*time.Millisecond, func(context.Context) (err error) {
		sys, err = d.read()
		return err
	}); err != nil {
		return nil, errors.Join(err, server.Stop())
	}
	return sys, nil
}

// serve runs the system until a signal ends it.
func (d daemon) serve(ctx context.Context) error {
	settings, project := stack.Scaled(d.speed), (*openstack.ProjectOptions)(nil)
	if d.cloud == stack.OpenStack.Name {
		settings, project = stack.OpenStack.Scaled(d.speed), &openstack.ProjectOptions{}
	}
	settings[local.FolderVariable] = d.dir
	if trust := os.Getenv(owner.TrustVariable); trust != "" {
		settings[owner.TrustVariable] = trust
	} else if (local.Isolation{Folder: d.local()}).Check(&local.Config{Ichor: d.bin("ichor")}) != nil {
		// The machine has no user namespaces. Other accounts then reach the simulated clouds, and none of the user's files.
		settings[owner.TrustVariable], settings["ICHOR_SECRET_FILES"], settings["ICHOR_BACKUP_STORES"] = "true", d.dir, "file://"+d.dir+"/"
	}
	if d.building {
		for _, deadline := range []string{"BOOTSTRAP", "JOINED", "PROVISION"} {
			settings["ICHOR_"+deadline+"_DEADLINE"] = "2h"
		}
	}
	s, err := stack.Start(ctx, stack.Options{
		Bin: d.bins, Dir: d.dir, Speed: d.speed, CloudOnly: true, CloudPort: preferred(8899), FactoryPort: preferred(8898), Settings: settings,
		OpenStack: project,
	})
	if err == nil {
		err = d.runIchor(ctx, s)
	}
	return errors.Join(err, s.Close())
}

var cloudVariable = regexp.MustCompile(`^(AWS|CLOUDSCALE|OS)_`)

// runIchor runs ichor up until ctx ends. It stays in the foreground, so that it ends with this process.
func (d daemon) runIchor(ctx context.Context, s *stack.Stack) error {
	port := preferred(7233)
	if port == 0 {
		free, err := proc.FreePort(netip.MustParseAddr("127.0.0.1"))
		if err != nil {
			return err
		}
		port = int(free)
	}
	tools, err := filepath.Abs(d.bin("tools"))
	if err != nil {
		return err
	}
	args := []string{"up", "--foreground", "--port", strconv.Itoa(port), "--worker", d.worker}
	for _, pair := range environment(s) { // so that a plan on any simulated cloud works before its first cluster
		if name, value, _ := strings.Cut(pair, "="); value != "" && cloudVariable.MatchString(name) {
			args = append(args, "--env", name)
		}
	}
	up, err := proc.Start(proc.Spec{
		Name: "ichor up", Path: d.bin("ichor"), Args: args,
		Env: append(environment(s), "PATH="+tools+":"+os.Getenv("PATH")), Log: d.path("logs/up.log"), Grace: time.Minute,
	})
	if err != nil {
		return err
	}
	err = up.WaitReady(ctx, 50*time.Millisecond, func(context.Context) error {
		if info, err := os.Stat(up.LogFile()); err != nil || info.Size() == 0 || !d.local().State(local.Worker).Running {
			return errors.New("it has printed no result yet")
		}
		return nil
	})
	if err == nil {
		err = s.AcceptLoss(ctx)
	}
	if err == nil {
		temporal := d.local().State(local.Temporal)
		s.TemporalAddress = temporal.Address // for the provider and the temporal CLI
		sys := system{PID: os.Getpid(), UI: temporal.UI, Cloud: s.CloudURL, Env: environment(s)}
		if sys.Console, err = d.link(ctx, &sys); err == nil {
			err = d.write(sys)
		}
	}
	if err == nil {
		<-ctx.Done()
	}
	return errors.Join(err, up.Stop())
}

// environment is that of both the worker and the user's shell, since commands warn of differences.
func environment(s *stack.Stack) []string {
	return append(s.Env(), "AWS_DEFAULT_REGION="+s.AWS["AWS_REGION"]) // for AWS' own command line
}

// preferred returns the well-known port if it is free, and otherwise none.
func preferred(port int) int {
	if !local.PortFree(port) {
		return 0
	}
	return port
}

func (d daemon) write(s system) error {
	var env strings.Builder
	for _, e := range s.Env {
		k, v, _ := strings.Cut(e, "=")
		if k != "HOME" && k != "PATH" {
			env.WriteString("export " + k + "='" + v + "'\n")
		}
	}
	if err := os.WriteFile(d.path("env"), []byte(env.String()), 0o600); err != nil {
		return err
	}
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.WriteFile(d.path("system.tmp"), b, 0o600); err != nil {
		return err
	}
	return os.Rename(d.path("system.tmp"), d.path("system.json"))
}

func (d daemon) read() (*system, error) {
	b, err := os.ReadFile(d.path("system.json"))
	if err != nil {
		return nil, err
	}
	var s system
	return &s, json.Unmarshal(b, &s)
}

// running is the system, or nil if none runs.
func (d daemon) running() *system {
	if s, err := d.read(); err == nil && alive(s.PID) {
		return s
	}
	return nil
}

// madeBy marks a folder that a demo made, and may therefore remove.
const madeBy = "made-by-ichor-demo"

// make creates the folder, or requires an empty one.
func (d daemon) make() error {
	if err := d.remove(); err != nil {
		return err
	}
	if err := os.MkdirAll(d.dir, 0o750); err != nil {
		return err
	}
	return os.WriteFile(d.path(madeBy), nil, 0o600)
}

// remove deletes the folder if a demo created it.
func (d daemon) remove() error {
	_, err := os.Stat(d.path(madeBy))
	if s, _ := d.read(); err == nil || s != nil && s.UI != "" { // or the file of an older demo without the mark
		return os.RemoveAll(d.dir)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// Only an empty folder goes this way.
	if err := os.Remove(d.dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s holds something that no demo made, and is left alone; name another folder with --dir, or remove it yourself", d.dir)
	}
	return nil
}

// down stops the system and removes its state. Nothing running is success.
func (d daemon) down() error {
	if err := d.stop(); err != nil {
		return err
	}
	return d.remove()
}

// stop stops the system and waits until it is gone.
func (d daemon) stop() error {
	// The user may have restarted it with ichor up, after which it is no child of the system.
	if _, err := os.Stat(d.path(madeBy)); err == nil {
		if _, err := d.local().Down(context.Background()); err != nil {
			return err
		}
	}
	s := d.running()
	if s == nil {
		return nil
	}
	if err := syscall.Kill(s.PID, syscall.SIGTERM); err != nil {
		return err
	}
	for deadline := time.Now().Add(3 * time.Minute); alive(s.PID); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("process %d does not end", s.PID)
		}
	}
	return nil
}

// killWorker kills the demo's worker, and no worker of another system on this machine. ichor up restarts it.
func (d daemon) killWorker() error {
	worker := d.local().State(local.Worker)
	if !worker.Running || worker.PID == 0 {
		return errors.New("the demo's worker is not running")
	}
	return syscall.Kill(worker.PID, syscall.SIGKILL)
}

// alive reports whether pid is a demo process; a pid may have been reused.
func alive(pid int) bool {
	exe, err := os.Readlink("/proc/" + strconv.Itoa(pid) + "/exe")
	return err == nil && strings.Contains(filepath.Base(exe), "ichor-demo")
}

// gone is closed when the system has ended.
func (s *system) gone(ctx context.Context) <-chan struct{} {
	ch := make(chan struct{})
	go func() {
		defer close(ch)
		for alive(s.PID) && ctx.Err() == nil {
			time.Sleep(200 * time.Millisecond)
		}
	}()
	return ch
}

// api returns clients of the cluster's API without a rate limit.
func (d demo) api() (*rest.Config, *kubernetes.Clientset, error) {
	config, err := clientcmd.BuildConfigFromFlags("", d.path("kubeconfig"))
	if err != nil {
		return nil, nil, err
	}
	config.QPS = -1
	api, err := kubernetes.NewForConfig(config)
	return config, api, err
}

// nodes prints the nodes of the cluster's API.
func (d demo) nodes(ctx context.Context, s *system) error {
	kubeconfig, err := d.output(ctx, s, "kubeconfig", "demo")
	if err != nil {
		return err
	}
	if err := os.WriteFile(d.path("kubeconfig"), kubeconfig, 0o600); err != nil {
		return err
	}
	config, api, err := d.api()
	if err != nil {
		return err
	}
	list, err := api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	sort.Slice(list.Items, func(i, j int) bool { return list.Items[i].Name < list.Items[j].Name })
	fmt.Printf("\nNodes, as %s says:\n\n", config.Host)
	w := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "NAME\tREADY\tVERSION\tOS\tPROVIDER ID") // to a buffer
	for _, n := range list.Items {
		ready := "False"
		for _, c := range n.Status.Conditions {
			if c.Type == corev1.NodeReady {
				ready = string(c.Status)
			}
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", n.Name, ready, n.Status.NodeInfo.KubeletVersion, n.Status.NodeInfo.OSImage, n.Spec.ProviderID)
	}
	return w.Flush()
}

func (d demo) next(s *system) {
	if slices.Contains(s.Env, owner.TrustVariable+"=true") {
		fmt.Println("\nWarning: every account of this machine can use the demo and its simulated clouds; see docs/guides/local.md.")
	}
	fmt.Printf(`
The console:    %s
Watch the run:  %s/namespaces/default/workflows/cluster%%2Fdemo%%2Flifecycle

Try next:
  . .demo/env                       # where everything is
  bin/ichor status demo
  bin/ichor console                 # a new link, since each works once
  bin/ichor talosconfig demo > .demo/talosconfig
  kubectl --kubeconfig .demo/kubeconfig get pods -A
  bin/tools/temporal workflow list
  bin/ichor delete demo
  make demo-down                    # stops everything, removes all state
`, s.Console, s.UI)
}
