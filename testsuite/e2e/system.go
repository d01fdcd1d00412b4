package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// Speed is how many times faster than real time the cloud runs. The real processes, above
// all the Kubernetes API servers, do not run faster.
const Speed = 40

// Main sets these.
var (
	// Root is the folder of the repository.
	Root string
	// Bin is the folder of its programs.
	Bin string
	// Chosen is the cloud that ICHOR_TEST_CLOUD names.
	Chosen stack.Cloud
)

// Main runs the tests of a package. It fails at once without the programs of a system, or without the extra ones.
func Main(m *testing.M, extra ...string) {
	var err error
	if Chosen, Root, Bin, err = stack.Suite(extra...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// Options are the settings of a System.
type Options struct {
	// Settings are environment of workers and of the command line. They override the defaults of tests.
	Settings map[string]string
	// Cloud names the only cloud that has the tested feature. Empty means Chosen.
	Cloud string
	// OwnAPIServers gives each control plane a kube-apiserver, which stops and starts with it. Otherwise those with
	// the same version and secrets share one, since each start takes seconds of processor time.
	OwnAPIServers bool
	// TemporalArgs are further arguments of the Temporal server.
	TemporalArgs []string
	// CloudArgs are further arguments of devcloud.
	CloudArgs []string
	// Project describes that of a system on OpenStack.
	Project openstack.ProjectOptions
}

// System is a running system. Its methods fail the test instead of returning errors.
type System struct {
	*stack.Stack
	T        *testing.T
	Temporal client.Client
	// Provider is the cloud of its clusters.
	Provider stack.Cloud
	// OpenEndpoint says that the load balancer of its cluster has no filter, and cannot get one.
	OpenEndpoint bool

	owner    *testing.T    // the test that started it, which outlasts its subtests
	worker   *proc.Process // the last that was started
	commands atomic.Int64  // how many were run
}

// Start runs a system with one worker until the test ends.
func Start(t *testing.T, o Options) *System {
	t.Helper()
	s := StartWithoutWorker(t, o)
	s.StartWorker()
	return s
}

// StartWithoutWorker runs Temporal and devcloud until the test ends.
func StartWithoutWorker(t *testing.T, o Options) *System {
	t.Helper()
	provider, err := stack.Named(cmp.Or(o.Cloud, Chosen.Name))
	if err == nil {
		err = stack.Missing(Bin, provider)
	}
	if err != nil {
		t.Fatal(err)
	}
	settings := provider.Scaled(Speed)
	for _, deadline := range []string{"RUNNING", "BOOT", "JOINED", "IMAGE", "BOOTSTRAP", "DELETE", "PROVISION", "DRAIN"} {
		settings["ICHOR_"+deadline+"_DEADLINE"] = "1h"
	}
	maps.Copy(settings, o.Settings)
	var project *openstack.ProjectOptions
	if provider.Name == stack.OpenStack.Name {
		project = &o.Project
	}
	s := &System{T: t, owner: t, Provider: provider, Stack: stack.Test(t, stack.Options{
		Bin: Bin, Speed: Speed, UIPort: -1, Settings: settings, TemporalArgs: o.TemporalArgs, OpenStack: project,
		CloudArgs: append([]string{"--shared-apiservers=" + strconv.FormatBool(!o.OwnAPIServers)}, o.CloudArgs...),
	})}
	s.Connect()
	return s
}

// Connect opens a new client of Temporal.
func (s *System) Connect() {
	s.T.Helper()
	c, err := s.Dial(s.T.Context())
	if err != nil {
		s.T.Fatal(err)
	}
	s.Temporal = c
	s.owner.Cleanup(c.Close)
}

// On makes the system report to a subtest until that ends. Subtests of one system cannot run in parallel.
func (s *System) On(t *testing.T) *System {
	parent := s.T
	s.T = t
	t.Cleanup(func() { s.T = parent })
	return s
}

// StartWorker runs one more worker, with further environment.
func (s *System) StartWorker(env ...string) {
	s.T.Helper()
	var err error
	if s.worker, err = s.Stack.StartWorker(s.T.Context(), env...); err != nil {
		s.T.Fatal(err)
	}
}

// StopWorker ends the worker that was started last, in order.
func (s *System) StopWorker() {
	s.T.Helper()
	if err := s.worker.Stop(); err != nil {
		s.T.Fatal(err)
	}
}

// KillWorker ends the worker that was started last with SIGKILL.
func (s *System) KillWorker() {
	s.T.Helper()
	if err := s.worker.Kill(); err != nil {
		s.T.Fatal(err)
	}
}

// RestartWorker replaces the worker by one with other environment. Runs keep the deadlines with which they began.
func (s *System) RestartWorker(env ...string) {
	s.T.Helper()
	s.StopWorker()
	s.StartWorker(env...)
}

// Until waits until ok returns true. If ok runs commands, it is called less often, to save processor time.
func (s *System) Until(what string, ok func() bool) {
	s.T.Helper()
	stack.Until(s.T, what, func() bool {
		before := s.commands.Load()
		done := ok()
		if !done && s.commands.Load() > before {
			time.Sleep(time.Second)
		}
		return done
	})
}
