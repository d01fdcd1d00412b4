package kube

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// containerRoot precedes the absolute paths of a container, whose process runs in a folder with a link for each mount. Such a path means the same to two
// containers that mount a folder at one place, and it fits into the 108 bytes of a socket's name.
const containerRoot = "/proc/self/cwd"

// container implements guest.RunningContainer.
type container struct{ process *supervisor }

// StartContainer implements guest.Kubernetes. The logs are in the folder containers of DataDir.
func (r *Runner) StartContainer(spec guest.Container) guest.RunningContainer {
	name := spec.Program + "-" + url.PathEscape(spec.NodeName)
	return container{supervise(name, r.log, func() (proc.Spec, error) {
		root := filepath.Join(r.volume(spec.Mounts.Volume), "containers", spec.Program)
		out := proc.Spec{
			Path: r.tool(spec.Program), Env: append(toolEnv(), spec.Env...), Dir: root, Log: filepath.Join(r.opts.DataDir, "containers", name+".log"),
		}
		for _, arg := range spec.Args {
			out.Args = append(out.Args, inContainer(arg))
		}
		return out, errors.Join(os.RemoveAll(root), r.mount(root, spec.Mounts))
	})}
}

func (c container) Running() bool { return c.process.pid() != 0 }
func (c container) Stop()         { c.process.terminate() }
func (c container) Kill()         { c.process.stop() }

// inContainer returns an argument whose path, if it has an absolute one, is that of the container.
func inContainer(arg string) string {
	if strings.HasPrefix(arg, "/") {
		return below(containerRoot, arg)
	}
	if flag, value, ok := strings.Cut(arg, "=/"); ok {
		return flag + "=" + below(containerRoot, value)
	}
	return arg
}

// below returns the path of a file of a machine or container. It cannot leave the root.
func below(root, file string) string { return filepath.Join(root, filepath.Join("/", file)) }

func (r *Runner) volume(v guest.Volume) string {
	return filepath.Join(r.opts.DataDir, "volume-"+url.PathEscape(v.ID))
}

// mount writes the files of a volume, and links its folders into the root of a container. Like containerd, it creates those that are missing.
func (r *Runner) mount(root string, m guest.Mounts) error {
	r.volumes.Lock()
	defer r.volumes.Unlock()
	host := filepath.Join(r.volume(m.Volume), "host")
	all := os.MkdirAll(root, 0o700)
	for name, content := range m.Volume.Files {
		dir, file := filepath.Split(below(host, name))
		all = errors.Join(all, os.MkdirAll(dir, 0o700), writeFiles(dir, map[string][]byte{file: content}))
	}
	for at, from := range m.HostPaths {
		at, from = below(root, at), below(host, from)
		if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
			all = errors.Join(all, os.MkdirAll(from, 0o700))
		}
		all = errors.Join(all, os.MkdirAll(filepath.Dir(at), 0o700), os.Symlink(from, at))
	}
	return all
}
