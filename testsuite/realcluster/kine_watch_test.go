//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const (
	// lookEvery leaves the processor to the machine, and lookTimeout limits one look.
	lookEvery, lookTimeout = 30 * time.Second, time.Minute
	// untilAPIServer is the limit for a new control plane to start that container, and untilWrite from then on for each next write.
	untilAPIServer, untilWrite = 25 * time.Minute, 10 * time.Minute
	// shownLines is how much of a log a failure prints.
	shownLines = 40

	kineContainer, apiContainer = "kine", "kube-apiserver"
)

// crashLoop is the number of restarts at which a container counts as failed. The API server exits until kine has written its egress file.
var crashLoop = map[string]int{kineContainer: 2, "chown": 2, apiContainer: 5}

// containerLog matches the file of one run of a container, which is named by the number of restarts.
var containerLog = regexp.MustCompile(`^/var/log/pods/kube-system_[^/]+/(kine|chown|kube-apiserver)/(\d+)\.log$`)

// containerRun is one run of a container.
type containerRun struct {
	path, container string
	restarts        int
}

// kineWatch tells early that a control plane will not work with its database. It asks only Talos and the database, since the Kubernetes API is
// then down.
type kineWatch struct {
	c *cluster
	// lastLease returns the revision of the last write of a lease.
	lastLease func(context.Context) (int64, error)
	looked    time.Time
	// talosconfig is a file, once the cluster has its keys.
	talosconfig string

	// plane is the control plane of the last look. The fields below belong to it.
	plane    stack.Resource
	deadline time.Time
	revision int64
	// started says that the container of the API server has run.
	started bool
	// shown has the bytes that were printed of each log that was seen.
	shown map[string]int
}

// trouble prints what kine has logged since the last look. It returns an error for a crash loop, or if nothing is written for long; once for each.
func (w *kineWatch) trouble() error {
	if time.Since(w.looked) < lookEvery {
		return nil
	}
	defer func() { w.looked = time.Now() }()
	ctx, cancel := context.WithTimeout(w.c.t.Context(), lookTimeout)
	defer cancel()
	account, _ := w.c.stack.Account(ctx) // the next look asks again
	servers := account.Machines()
	i := slices.IndexFunc(servers, func(s stack.Resource) bool { return strings.HasPrefix(s.Name, controlPlanes) })
	if i < 0 {
		return nil
	}
	if servers[i].ID != w.plane.ID {
		w.shown, w.started, w.deadline = map[string]int{}, false, time.Now().Add(untilAPIServer)
	}
	w.plane = servers[i]
	runs, _ := w.runs(ctx) // a machine that boots does not answer; the deadline tells one that never does
	var problem error
	for _, r := range runs {
		problem = errors.Join(problem, w.follow(ctx, r))
	}
	// Leases are renewed all the time. Only an API server writes them, and there is no table before the creation has begun.
	revision, err := w.lastLease(ctx)
	if err == nil && w.started && revision != w.revision {
		w.revision, w.deadline = revision, time.Now().Add(untilWrite)
	}
	if time.Now().After(w.deadline) {
		w.deadline = time.Now().Add(untilAPIServer)
		problem = errors.Join(problem, fmt.Errorf("the API server of %s does not write to the database", w.plane.Name), err)
	}
	return problem
}

// follow notes a new run, and prints kine's new lines.
func (w *kineWatch) follow(ctx context.Context, r containerRun) (problem error) {
	if _, known := w.shown[r.path]; !known {
		w.shown[r.path] = 0
		w.c.logf("%s has started %s, after %d restarts", w.plane.Name, r.container, r.restarts)
		if r.container == apiContainer && !w.started {
			w.started, w.deadline = true, time.Now().Add(untilWrite)
		}
		if r.restarts >= crashLoop[r.container] {
			problem = fmt.Errorf("%s on %s has ended %d times", r.container, w.plane.Name, r.restarts)
		}
	}
	if r.container == kineContainer {
		if log, err := readFile(ctx, w.talosconfig, w.plane, r.path); err == nil && len(log) > w.shown[r.path] {
			w.show("kine", log[w.shown[r.path]:])
			w.shown[r.path] = len(log)
		}
	}
	return problem
}

// explain prints the ends of the logs of both containers and of the kubelet, and keeps all of them in the folder logs.
func (w *kineWatch) explain() {
	if w.plane.ID == "" {
		return
	}
	ctx, cancel := context.WithTimeout(w.c.t.Context(), 3*lookTimeout)
	defer cancel()
	keep := func(title, log string, err error) {
		w.c.logf("the log %s of %s:", title, w.plane.Name)
		w.show(title, log)
		if err := errors.Join(err, os.WriteFile(filepath.Join(w.c.dir, "logs", w.plane.Name+"-"+title+".log"), []byte(log), 0o600)); err != nil {
			w.c.logf("%v", err)
		}
	}
	log, err := w.kubeletLog(ctx)
	keep("kubelet", log, err)
	runs, err := w.runs(ctx)
	if err != nil {
		w.c.logf("the logs of containers cannot be listed: %v", err)
	}
	for _, r := range runs {
		log, err := readFile(ctx, w.talosconfig, w.plane, r.path)
		keep(fmt.Sprintf("%s-%d", r.container, r.restarts), log, err)
	}
	w.c.logf("the control plane is %s, with the talosconfig %s", w.plane.Address, w.talosconfig)
}

func (w *kineWatch) show(title, log string) {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for _, line := range lines[max(0, len(lines)-shownLines):] {
		w.c.logf("  %s| %.500s", title, line)
	}
}

// kineLog returns what all runs of kine have logged on the control plane.
func (w *kineWatch) kineLog(ctx context.Context) (all string, err error) {
	runs, err := w.runs(ctx)
	for _, r := range runs {
		if r.container == kineContainer {
			log, unread := readFile(ctx, w.talosconfig, w.plane, r.path)
			all, err = all+log, errors.Join(err, unread)
		}
	}
	return all, err
}

// runs lists those whose logs the kubelet has kept.
func (w *kineWatch) runs(ctx context.Context) (out []containerRun, err error) {
	node, err := w.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	files, err := node.LS(ctx, &machine.ListRequest{Root: "/var/log/pods", Recurse: true})
	for err == nil {
		var file *machine.FileInfo
		file, err = files.Recv()
		if m := containerLog.FindStringSubmatch(file.GetName()); m != nil {
			restarts, _ := strconv.Atoi(m[2]) // it has only digits
			out = append(out, containerRun{path: m[0], container: m[1], restarts: restarts})
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return out, err
}

// kubeletLog says why a container was never started.
func (w *kineWatch) kubeletLog(ctx context.Context) (log string, err error) {
	node, err := w.dial(ctx)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	stream, err := node.Logs(ctx, constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD, "kubelet", false, 1000)
	if err != nil {
		return "", err
	}
	lines, err := client.ReadStream(stream)
	if err != nil {
		return "", err
	}
	defer lines.Close()
	text, err := io.ReadAll(lines)
	return string(text), err
}

// dial takes the keys from the store, so that it works while the cluster is created.
func (w *kineWatch) dial(ctx context.Context) (*client.Client, error) {
	if w.talosconfig == "" {
		bundle, err := w.c.bundle(ctx)
		if err != nil {
			return nil, err
		}
		config, err := pki.Talosconfig(pki.Access{Bundle: bundle, Cluster: name, TTL: shelfLife, Now: time.Now()}, []string{w.plane.Address}, nil)
		if err != nil {
			return nil, err
		}
		file := filepath.Join(w.c.dir, "watch.talosconfig")
		w.c.must(os.WriteFile(file, config.Reveal(), 0o600))
		w.talosconfig = file
	}
	return client.New(ctx, client.WithConfigFromFile(w.talosconfig), client.WithEndpoints(w.plane.Address))
}
