// Package openstack runs a real OpenStack from Debian 12's packages: Keystone, Glance, Placement, Nova, Neutron, Octavia and Cinder,
// without hypervisors and without a data plane. It has namespaces of its own, whose only interface is loopback, and needs root.
// Tests stay outside, and reach it through Handler or a Client.
package openstack

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// Variable names the folder of a running OpenStack.
const Variable = "ICHOR_TEST_OPENSTACK"

// The only region and zone, and the name of the cloud in a project's clouds.yaml.
const (
	Region    = "one"
	Zone      = "nova"
	CloudName = "openstack"
)

// startLimit only ends a hang: a start takes two to four minutes on two idle cores.
const startLimit = 15 * time.Minute

//go:embed system
var system embed.FS

// environment is that of all programs in the namespaces.
var environment = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/state", "LANG=C.UTF-8", "PYTHONWARNINGS=ignore"}

// Options describe an OpenStack to start.
type Options struct {
	// Dir gets the databases and logs, in place of those of an earlier start. If it is empty, a temporary folder does, which Stop removes.
	Dir string
	// PageSize is the most items on a page of Nova or Neutron. It is 5 if zero, so that most lists have to follow links.
	PageSize int
	// Hosts is the number of compute hosts. It is 4 if zero, so that one of three control planes can be replaced.
	Hosts int
}

// Cloud is a running OpenStack.
type Cloud struct {
	dir string
	// pid is the id of its first process, outside the namespaces.
	pid       string
	transport *http.Transport
	admin     *Client
	stop      func() error
}

// Start starts an empty OpenStack and waits until it can be used. All its processes end with Stop, or with the calling process.
// If a service dies meanwhile, the error names its log.
func Start(ctx context.Context, o Options) (*Cloud, error) {
	root, err := assembled()
	if err != nil {
		return nil, err
	}
	dir, remove := o.Dir, func() error { return nil }
	if dir == "" {
		dir, err = os.MkdirTemp("", "ichor-openstack-")
		remove = func() error { return os.RemoveAll(dir) }
	} else {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return nil, err
	}
	lock, err := claim(dir)
	if err != nil {
		return nil, err
	}
	first, err := launch(root, state(dir), o)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	halt := func() error { return errors.Join(end(first, dir), lock.Close()) }
	c, err := await(ctx, first, dir)
	if err != nil {
		return nil, errors.Join(err, halt())
	}
	c.stop = func() error { return errors.Join(halt(), remove()) }
	return c, nil
}

// Attach returns the OpenStack that runs in a folder, or in that of Variable if dir is empty.
func Attach(dir string) (*Cloud, error) {
	const advice = "use make test-openstack, or leave make openstack running and set " + Variable + " as it says"
	if dir = cmp.Or(dir, os.Getenv(Variable)); dir == "" {
		return nil, errors.New("no local OpenStack is named: " + advice)
	}
	if err := failure(dir); err != nil {
		return nil, err
	}
	pid, ok := firstProcess(dir)
	if _, err := os.Stat(state(dir, "ready")); err != nil || !ok {
		return nil, fmt.Errorf("no OpenStack is ready in %s: %s", dir, advice)
	}
	c := &Cloud{dir: dir, pid: strconv.Itoa(pid), stop: func() error { return nil }}
	// Some services close a connection without saying so, and a write that meets this has no known result.
	c.transport = &http.Transport{DialContext: c.dial, DisableKeepAlives: true, DisableCompression: true}
	c.admin = &Client{cloud: c, name: "admin", password: "ichor"}
	return c, nil
}

// Dir is the value of Variable for this OpenStack.
func (c *Cloud) Dir() string { return c.dir }

// Admin is the client of the cloud's operator.
func (c *Cloud) Admin() *Client { return c.admin }

// Stop ends an OpenStack that Start returned. One that Attach returned goes on.
func (c *Cloud) Stop() error { return c.stop() }

func state(dir string, names ...string) string {
	return filepath.Join(dir, "openstack-state", filepath.Join(names...))
}

// assembled returns the root file system that the script assemble made.
func assembled() (string, error) {
	if os.Geteuid() != 0 {
		return "", errors.New("the local OpenStack needs root for its namespaces")
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	root := filepath.Join(cache, "ichor", "openstack", "root")
	if _, err := os.Stat(filepath.Join(root, "assembled")); err != nil {
		return "", fmt.Errorf("the local OpenStack is not in %s: run make openstack-system", root)
	}
	return root, nil
}

// claim locks a folder until the file is closed.
func claim(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("an OpenStack already runs in %s: stop it, or set %s=%[1]s to use it", dir, Variable), lock.Close())
	}
	return lock, nil
}

func launch(root, state string, o Options) (*proc.Process, error) {
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return nil, err
	}
	if err := os.RemoveAll(state); err != nil {
		return nil, err
	}
	if err := os.CopyFS(state, system); err != nil {
		return nil, err
	}
	return proc.Start(proc.Spec{
		Name: "OpenStack", Path: unshare, Log: filepath.Join(state, "start.log"),
		Args: []string{
			"--net", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child",
			"bash", filepath.Join(state, "system", "enter.sh"), root, state,
		},
		Env: append([]string{"HOSTS=" + strconv.Itoa(cmp.Or(o.Hosts, 4)), "PAGE_SIZE=" + strconv.Itoa(cmp.Or(o.PageSize, 5))}, environment...),
	})
}

func await(ctx context.Context, first *proc.Process, dir string) (*Cloud, error) {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	err := first.WaitReady(ctx, 200*time.Millisecond, func(context.Context) error {
		if failure(dir) != nil {
			cancel()
		}
		_, err := os.Stat(state(dir, "ready"))
		return err
	})
	if err = cmp.Or(failure(dir), err); err != nil {
		return nil, err
	}
	return Attach(dir)
}

// failure reports the first service that has ended, or the step of the start that has failed.
func failure(dir string) error {
	failed, _ := os.ReadFile(state(dir, "failed"))
	name, _, whole := strings.Cut(string(failed), "\n")
	if !whole {
		return nil
	}
	log := state(dir, "log", name+".log")
	return fmt.Errorf("%s of the local OpenStack has failed; %s ends with:\n%s", name, log, proc.Tail(log, 20))
}

// firstProcess finds the process whose root has the state of dir. The id alone may be left from an earlier start.
func firstProcess(dir string) (pid int, ok bool) {
	text, _ := os.ReadFile(state(dir, "pid"))
	pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
	inside, _ := os.Stat(fmt.Sprintf("/proc/%d/root/state", pid))
	outside, _ := os.Stat(state(dir))
	return pid, os.SameFile(inside, outside)
}

// end kills the first process of the namespaces. The kernel then ends all others before unshare, its parent, learns of it.
func end(unshare *proc.Process, dir string) error {
	if pid, ok := firstProcess(dir); ok && syscall.Kill(pid, syscall.SIGKILL) == nil {
		<-unshare.Done()
	}
	return unshare.Kill()
}
