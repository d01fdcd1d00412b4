//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// watch looks at the machines during waits and commands.
type watch interface {
	// trouble returns an error if waiting will not help; once for each cause.
	trouble() error
	// explain prints what may tell the cause of a failure.
	explain()
}

// signs are lines of Talos on a console, and how many of them show that a machine will not work.
var signs = []struct {
	line  *regexp.Regexp
	times int
	means string
}{
	{regexp.MustCompile(`Kernel panic.*`), 1, "its kernel has stopped"},
	{regexp.MustCompile(`failed to pull image.*not found`), 1, "the registry lacks an image; see images.sh"},
	{regexp.MustCompile(`extra arg \S+ is not allowed`), 1, "its Talos refuses a flag of its config, and does not start the component"},
	{regexp.MustCompile(`Error running Containerd\(etcd\).*`), 10, "its etcd ends again and again; see talosctl logs etcd"},
}

// consoleWatch looks for signs.
type consoleWatch struct {
	c      *cluster
	looked time.Time
	told   map[string]bool
}

func (w *consoleWatch) trouble() (problem error) {
	if time.Since(w.looked) < lookEvery {
		return nil
	}
	w.looked = time.Now()
	for _, file := range w.c.consoles() {
		console, _ := os.ReadFile(file) // the next look reads it again
		for _, s := range signs {
			if found := s.line.FindAll(console, s.times); len(found) == s.times && !w.told[file+s.means] {
				w.told[file+s.means] = true
				problem = errors.Join(problem, fmt.Errorf("%s: %s: %s", file, s.means, found[0]))
			}
		}
	}
	return problem
}

// explain prints the containers of the system that are not ready, with the end of their logs.
func (w *consoleWatch) explain() {
	if w.c.kube == nil {
		return
	}
	ctx, cancel := context.WithTimeout(w.c.t.Context(), lookTimeout)
	defer cancel()
	api := w.c.kube.CoreV1().Pods(metav1.NamespaceSystem)
	pods, err := api.List(ctx, metav1.ListOptions{})
	if err != nil {
		w.c.logf("the pods cannot be listed: %v", err)
		return
	}
	for _, p := range pods.Items {
		for _, s := range p.Status.ContainerStatuses {
			if !s.Ready {
				log, err := api.GetLogs(p.Name, &corev1.PodLogOptions{Container: s.Name, TailLines: new(int64(shownLines))}).Do(ctx).Raw()
				w.c.logf("%s of %s is not ready after %d restarts: %v; its log (%v):\n%s", s.Name, p.Name, s.RestartCount, &s.State, err, log)
			}
		}
	}
}

// consoles returns the files of all machines, also of deleted ones.
func (c *cluster) consoles() []string {
	files, _ := filepath.Glob(filepath.Join(c.machines.Data, "*", "console")) // the pattern is valid
	return files
}

func (c *cluster) showConsoles() {
	for _, file := range c.consoles() {
		c.logf("the end of %s:\n%s", file, strings.ReplaceAll(proc.Tail(file, shownLines), "\r", ""))
	}
}
