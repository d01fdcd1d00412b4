package live

import "time"

// MachineReport is what Talos says of its node, for people.
type MachineReport struct {
	Version string `json:"version"`
	// Stage is Talos' word, such as booting or running. Unmet says why the node is not ready.
	Stage    string         `json:"stage,omitempty"`
	Ready    bool           `json:"ready"`
	Unmet    []string       `json:"unmet,omitempty"`
	Services []TalosService `json:"services,omitempty"`
	Disks    []NodeDisk     `json:"disks,omitempty"`
	// Mounts are the file systems on disks, without those of pods.
	Mounts []NodeMount `json:"mounts,omitempty"`
}

// TalosService is one of Talos' own services.
type TalosService struct {
	ID string `json:"id"`
	// State is Running, Waiting, Preparing, Finished, Failed or the like.
	State string `json:"state"`
	// Healthy is meaningful if Checked is true; not every service is checked.
	Healthy bool `json:"healthy"`
	Checked bool `json:"checked"`
	// Message is that of the last health check. Event is the service's last one, and Since its time.
	Message string    `json:"message,omitempty"`
	Event   string    `json:"event,omitempty"`
	Since   time.Time `json:"since,omitzero"`
}

// NodeDisk is a disk of a running node.
type NodeDisk struct {
	Path  string `json:"path"`
	Model string `json:"model,omitempty"`
	Bytes int64  `json:"bytes"`
}

// NodeMount is a mounted file system.
type NodeMount struct {
	Device    string `json:"device"`
	Path      string `json:"path"`
	Bytes     int64  `json:"bytes"`
	FreeBytes int64  `json:"freeBytes"`
}

// NodeReport is what Kubernetes says of a node, for people.
type NodeReport struct {
	Name string `json:"name"`
	// Talos and Kubelet are the versions that the kubelet has last reported.
	Talos      string          `json:"talos,omitempty"`
	Kubelet    string          `json:"kubelet,omitempty"`
	Cordoned   bool            `json:"cordoned,omitempty"`
	Conditions []NodeCondition `json:"conditions,omitempty"`
	// Events are the newest first.
	Events []NodeEvent `json:"events,omitempty"`
}

// NodeCondition is one of a Node object. Status is True, False or Unknown.
type NodeCondition struct {
	Type    string    `json:"type"`
	Status  string    `json:"status"`
	Reason  string    `json:"reason,omitempty"`
	Message string    `json:"message,omitempty"`
	Since   time.Time `json:"since,omitzero"`
}

// NodeEvent is an event of Kubernetes about a node.
type NodeEvent struct {
	At      time.Time `json:"at"`
	Warning bool      `json:"warning,omitempty"`
	Reason  string    `json:"reason"`
	Message string    `json:"message,omitempty"`
	Count   int       `json:"count,omitempty"`
}

// PlainLogs are the logs of Talos that hold no secrets. Talos itself gives all to os:reader, but those of machined, controller-runtime and the
// kernel quote the kernel's arguments, that of apid has the diff of each refused config, that of cri the logins of registries, and extensions
// may log anything.
var PlainLogs = []string{"kubelet", "etcd", "trustd", "containerd", "udevd"}
