package guest

// Volume is the folder /var of a machine, as far as its pods use it.
type Volume struct {
	// ID changes when the volume is wiped.
	ID string
	// Files are those that Talos has written at a boot, by their path.
	Files map[string][]byte
}

// Mounts are the folders of a machine that a container sees.
type Mounts struct {
	Volume Volume
	// HostPaths are their paths on the machine, by those in the container.
	HostPaths map[string]string
}

// Container is a container of a static pod whose program really runs.
type Container struct {
	NodeName string
	// Program is the name of one of the tools.
	Program string
	// Args may name absolute paths, which are those of the container. Env is NAME=VALUE.
	Args, Env []string
	Mounts    Mounts
}

// RunningContainer is restarted whenever its program ends by itself.
type RunningContainer interface {
	Running() bool
	// Stop ends it as a kubelet does, and Kill as a power cut does. Both return when it is gone.
	Stop()
	Kill()
}

// Egress is what an API server needs for its flag egress-selector-config-file.
type Egress struct {
	// File is the value of the flag.
	File   string
	Mounts Mounts
	// EtcdCACert and EtcdCAKey are PEM. They issue the API server's certificate for etcd.
	EtcdCACert, EtcdCAKey []byte
}
