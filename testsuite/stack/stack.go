// Package stack runs a Temporal server, devcloud and workers on loopback, each as a process of its own. The
// demo and all suites that need a running system use it.
package stack

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// Options are the settings of a stack.
type Options struct {
	// Bin is the folder with the product's commands; its subfolder tools holds
	// the others.
	Bin string
	// Worker is the program of the workers; empty means ichor-worker in Bin.
	Worker string
	// Dir gets every file: databases, logs, the store.
	Dir string
	// Speed is how many times faster than real time the cloud runs.
	Speed float64
	// LoopbackPrefix are the preferred first two octets of the simulated public addresses. If they are in
	// use, the next free ones are taken.
	LoopbackPrefix string
	// Ports of Temporal, its UI and devcloud; zero means any free one. UI is
	// served only if UIPort is not negative.
	TemporalPort, UIPort, CloudPort, FactoryPort int
	// Settings are further environment of workers and of the CLI.
	Settings map[string]string
	// CloudArgs are further arguments of devcloud.
	CloudArgs []string
	// WithoutAWSRoles starts the worker without the policy for the roles of clusters. AllowAWSRoles grants it.
	WithoutAWSRoles bool
	// OpenStack describes a new project in the OpenStack that openstack.Variable names, which lasts as long as the stack. Nil means none.
	OpenStack *openstack.ProjectOptions
	// TemporalArgs are further arguments of the Temporal server.
	TemporalArgs []string
	// CloudOnly starts no Temporal server, for a system on ichor up. StartTemporal can add one.
	CloudOnly bool
	// serverEnv is further environment of Temporal, devcloud and its Kubernetes.
	serverEnv []string
}

// Stack is a running system.
type Stack struct {
	opts     Options
	temporal *proc.Process
	cloud    *proc.Process

	mu      sync.Mutex      // guards workers, metrics and product
	workers []*proc.Process // and servers
	metrics string          // address of the last worker
	product string          // folder of ichor and ichor-worker; empty means opts.Bin
	// reserved is open as long as this system uses its loopback addresses.
	reserved net.Listener

	TemporalAddress string
	UIURL           string
	CloudURL        string
	FactoryURL      string
	// AWS is the environment in which an SDK of AWS finds the emulated account and
	// has the rights of the documented policy. AWSOwner has all rights.
	AWS, AWSOwner map[string]string
	awsKeys       map[string]string // all secrets, by access key
	// OpenStack is the project of Options.OpenStack, or nil.
	OpenStack *openstack.Project
}

var loopback = netip.MustParseAddr("127.0.0.1")

// Token is the credential of the emulated account; any would do.
const Token = "devcloud-token"

// Start runs Temporal and devcloud; workers are started by StartWorker. Close
// ends everything, also after an error of Start.
func Start(ctx context.Context, o Options) (*Stack, error) {
	s := &Stack{opts: o}
	if err := os.MkdirAll(o.Dir, 0o750); err != nil {
		return s, err
	}
	if !o.CloudOnly {
		if err := s.StartTemporal(ctx); err != nil {
			return s, err
		}
	}
	if err := s.startCloud(ctx); err != nil {
		return s, err
	}
	if o.WithoutAWSRoles {
		if err := s.AllowAWSRoles(ctx, false); err != nil {
			return s, err
		}
	}
	return s, s.writeCloudsFile()
}

func port(want int) (int, error) {
	if want > 0 {
		return want, nil
	}
	p, err := proc.FreePort(loopback)
	return int(p), err
}

// StartTemporal runs the Temporal server on the stack's database; it is also how
// a test brings it back after StopTemporal.
func (s *Stack) StartTemporal(ctx context.Context) error { return s.startTemporal(ctx, false) }

// StartTemporalFrontend is StartTemporal for a test that may kill the server as soon as it answers.
func (s *Stack) StartTemporalFrontend(ctx context.Context) error { return s.startTemporal(ctx, true) }

func (s *Stack) startTemporal(ctx context.Context, frontendOnly bool) error {
	p, err := port(s.opts.TemporalPort)
	if err != nil {
		return err
	}
	s.opts.TemporalPort = p
	args := []string{
		"--db-filename", filepath.Join(s.opts.Dir, "temporal.db"),
		"--sqlite-pragma", "journal_mode=wal", "--sqlite-pragma", "synchronous=1",
		"--dynamic-config-value", "system.enableActivityEagerExecution=true",
	}
	args = append(args, s.opts.TemporalArgs...)
	if s.opts.UIPort < 0 {
		args = append(args, "--headless")
	} else {
		ui, err := port(s.opts.UIPort)
		if err != nil {
			return err
		}
		s.opts.UIPort = ui
		s.UIURL = "http://127.0.0.1:" + strconv.Itoa(ui)
		args = append(args, "--ui-ip", "127.0.0.1", "--ui-port", strconv.Itoa(ui))
	}
	o := devserver.Options{
		Program: s.tool("temporal"), Home: s.opts.Dir, Log: s.log("temporal"), Port: p, Args: args, Env: s.opts.serverEnv, FrontendOnly: frontendOnly,
	}
	s.TemporalAddress = o.Address()
	server, err := devserver.Start(ctx, o)
	if err == nil {
		s.temporal = server
	}
	return err
}

// Dial opens a client of the stack's Temporal server.
func (s *Stack) Dial(ctx context.Context) (client.Client, error) {
	return devserver.Dial(ctx, s.TemporalAddress)
}

func (s *Stack) startCloud(ctx context.Context) error {
	cloudPort, err := port(s.opts.CloudPort)
	if err != nil {
		return err
	}
	factoryPort, err := port(s.opts.FactoryPort)
	if err != nil {
		return err
	}
	prefix, err := s.reserve(ctx, s.opts.LoopbackPrefix)
	if err != nil {
		return err
	}
	// The simulated AWS grants only the rights of the documented policies.
	root, err := Root()
	if err != nil {
		return err
	}
	policies := filepath.Join(root, "docs", "reference")
	project, err := s.newProject(ctx)
	if err != nil {
		return err
	}
	s.cloud, err = proc.Start(proc.Spec{
		Name: "devcloud", Path: filepath.Join(s.opts.Bin, "devcloud"), Log: s.log("devcloud"),
		Args: append([]string{
			"--listen", "127.0.0.1:" + strconv.Itoa(cloudPort), "--factory-listen", "127.0.0.1:" + strconv.Itoa(factoryPort),
			"--speed", strconv.FormatFloat(max(s.opts.Speed, 1), 'f', -1, 64), "--loopback-prefix", prefix,
			"--data", filepath.Join(s.opts.Dir, "devcloud"), "--tools", filepath.Join(s.opts.Bin, "tools"),
			"--aws-policy", filepath.Join(policies, "aws-iam-policy.json"), "--aws-node-policy", filepath.Join(policies, "aws-iam-node-policy.json"),
			"--aws-roles-policy", filepath.Join(policies, "aws-iam-roles-policy.json"), "--aws-boundary", filepath.Join(policies, "aws-iam-boundary.json"),
		}, append(project, s.opts.CloudArgs...)...),
		Env: append(os.Environ(), s.opts.serverEnv...), Grace: 20 * time.Second,
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return s.cloud.WaitReady(ctx, 50*time.Millisecond, func(context.Context) error { return s.readURLs() })
}

// readURLs finds the line of JSON that devcloud prints when it is ready.
func (s *Stack) readURLs() error {
	f, err := os.Open(s.log("devcloud"))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // opened for reading
	for scan := bufio.NewScanner(f); scan.Scan(); {
		var line struct {
			URL, Factory           string
			AWS, AWSOwner, AWSKeys map[string]string
		}
		if strings.HasPrefix(scan.Text(), "{") && json.Unmarshal(scan.Bytes(), &line) == nil && line.URL != "" {
			s.CloudURL, s.FactoryURL, s.AWS, s.AWSOwner, s.awsKeys = line.URL, line.Factory, line.AWS, line.AWSOwner, line.AWSKeys
			return nil
		}
	}
	return errors.New("devcloud has not printed its URLs yet")
}

// Env is the environment in which workers and the CLI find everything.
func (s *Stack) Env() []string {
	env := []string{
		"HOME=" + s.opts.Dir, "PATH=" + os.Getenv("PATH"), "GOGC=" + os.Getenv("GOGC"),
		"TEMPORAL_ADDRESS=" + s.TemporalAddress, "TEMPORAL_CONFIG_FILE=" + filepath.Join(s.opts.Dir, "temporal.toml"),
		"CLOUDSCALE_API_URL=" + s.CloudURL, "CLOUDSCALE_API_TOKEN=" + Token,
		"ICHOR_FACTORY_URL=" + s.FactoryURL,
		"ICHOR_AWS_INSTANCE_PROFILE=" + Profile, "ICHOR_AWS_CONTROL_PLANE_PROFILE=" + PlaneProfile,
		"ICHOR_STORE=file://" + filepath.Join(s.opts.Dir, "store"),
	}
	for k, v := range s.AWS {
		env = append(env, k+"="+v)
	}
	if s.OpenStack != nil {
		env = append(env, "OS_CLIENT_CONFIG_FILE="+s.cloudsFile(), "OS_CLOUD="+openstack.CloudName)
	}
	for k, v := range s.opts.Settings {
		env = append(env, k+"="+v)
	}
	return env
}

// StartWorker runs one more worker and returns when it polls. Further
// environment overrides the stack's.
func (s *Stack) StartWorker(ctx context.Context, env ...string) (*proc.Process, error) {
	w, ready, err := s.LaunchWorker(env...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := w.WaitReady(ctx, 50*time.Millisecond, ready); err != nil {
		return w, err
	}
	return w, s.AcceptLoss(ctx)
}

// LaunchWorker is StartWorker without the wait: ready succeeds when the worker polls. Tests may kill a worker
// before it is ready.
func (s *Stack) LaunchWorker(env ...string) (w *proc.Process, ready func(context.Context) error, err error) {
	health, err := port(0)
	if err != nil {
		return nil, nil, err
	}
	addr := "127.0.0.1:" + strconv.Itoa(health)
	w, err = proc.Start(proc.Spec{
		Name: "ichor-worker", Path: cmp.Or(s.opts.Worker, s.productProgram("ichor-worker")), Log: s.log("worker"),
		Env: append(append(s.Env(), "ICHOR_METRICS_LISTEN="+addr), env...), Grace: 15 * time.Second,
	})
	if err != nil {
		return nil, nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.workers, s.metrics = append(s.workers, w), addr
	return w, httpOK("http://" + addr + "/readyz"), nil
}

// MetricsURL is where the worker that was started last serves its metrics.
func (s *Stack) MetricsURL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return "http://" + s.metrics + "/metrics"
}

// StopTemporal ends the Temporal server; wipe also removes its database.
func (s *Stack) StopTemporal(wipe bool) error {
	err := s.temporal.Stop()
	if !wipe {
		return err
	}
	for _, suffix := range []string{"", "-wal", "-shm"} {
		if e := os.Remove(filepath.Join(s.opts.Dir, "temporal.db"+suffix)); e != nil && !os.IsNotExist(e) {
			err = errors.Join(err, e)
		}
	}
	return err
}

// KillTemporal ends the Temporal server with SIGKILL.
func (s *Stack) KillTemporal() error { return s.temporal.Kill() }

// Log returns the path of a process's log: temporal, devcloud, worker or ichor.
func (s *Stack) Log(name string) string { return s.log(name) }

// Close ends every process of the stack, in order.
func (s *Stack) Close() error {
	var errs []error
	s.mu.Lock()
	for _, w := range s.workers {
		errs = append(errs, w.Stop())
	}
	s.mu.Unlock()
	if s.cloud != nil {
		errs = append(errs, s.refused(), s.cloud.Stop())
	}
	if s.temporal != nil {
		errs = append(errs, s.temporal.Stop())
	}
	if s.OpenStack != nil {
		errs = append(errs, s.OpenStack.Remove(context.Background()))
	}
	if s.reserved != nil {
		errs = append(errs, s.reserved.Close())
	}
	return errors.Join(errs...)
}

func (s *Stack) tool(name string) string { return filepath.Join(s.opts.Bin, "tools", name) }

func (s *Stack) log(name string) string { return filepath.Join(s.opts.Dir, "logs", name+".log") }

// Tail returns the last lines of every log, for the message of a failing test.
func (s *Stack) Tail(lines int) string {
	var b strings.Builder
	for _, name := range []string{"worker", "devcloud", "temporal"} {
		b.WriteString(fmt.Sprintf("--- %s\n%s\n", name, proc.Tail(s.log(name), lines)))
	}
	return b.String()
}
