// Package world is what Ichor's activities call, in one process and in simulated time: a cloud whose machines boot into Talos
// nodes, their etcd and Kubernetes API, the Image Factory, the store and Git repositories. It opens no socket and starts no
// process, so that it can run in a bubble of testing/synctest. A process has one World at a time.
//
// The store, the clients of the Image Factory and of Git, and all work on machine configs are the product's own. Cloud, nodes
// and Kubernetes are simulators behind the interfaces of package activities; testsuite/devcloud has those behind the protocols.
// The cloud passes internal/cloud/cloudtest, as the providers do.
//
// For a spec that names AWS, the cloud has the capabilities, plans and kinds of resources of that provider, and answers as before.
//
// The cloud is kinder than cloudscale.ch, so only the suites with devcloud can find what depends on these differences:
//   - Any flavor, zone and disk size is accepted, and there is no quota or rate limit.
//   - A machine needs no network or placement group that exists. Placement groups have no limit, and subnets never run out of
//     addresses.
//   - Resources, also a load balancer, are ready at once and gone at once. Reads are never outdated.
//   - A member of a load balancer is healthy as soon as its API server works, unless SetCheckTime delays that. Members are known by
//     machine, not by address, and one request adds or removes several.
//   - The ranges of listeners and security groups block only the worker, and the addresses of nodes are not added to them.
//   - Kubernetes answers at its endpoint even if the load balancer is gone.
//   - The URL of an image may have any format, duplicate images are not removed, and two users never overwrite each other's tags.
//
// Numbers without a source in their comment are guesses: the times of the cloud (a machine runs after 10 s, an image is imported
// after 20 s), of a boot, a pull, an installation, a learner of etcd and an evicted pod. The README of testsuite/devcloud has the
// vendors' limits. Nodes are kinder than Talos:
//   - Each has its flavor's whole memory, 110 pods and 40 GiB of disk, half of it free, and reserves nothing for the system.
//   - A reboot stops a node at once; a kubelet gives its pods up to 30 s. A pull never fails.
//   - Nodes join and pods are replaced also while no controller manager or scheduler leads (components.go). Leases always have their default times.
//   - Only the mistakes that talosnode.CutsOff knows cut a node off, and its etcd member stays connected. Firewall rules block only the worker.
//   - etcd follows etcdsim, and with an alarm Kubernetes takes no write. It is always 3.6, its snapshots have 1 MiB,
//     and it removes a member also within five seconds after one has connected.
//
// Machines of a pool (pool.go) are called through the product's provider. They have one link, and find their disk by its serial number
// anywhere in their config; testsuite/devcloud/talosnode evaluates selectors. The shared address of control planes always works.
// No installation fails, and the ISO answers only the call that reads the hardware.
//
// A database (database.go) has a password and one owner, and no certificate. A control plane with kine uses the one that its config names as
// soon as that answers and its static pods have restarted. Only an image with MissingTag cannot be pulled. With SQLite, the bucket (bucket.go) has each
// write at once while the control plane reaches it, and no file on a machine is ever damaged.
//
// Prometheus (prometheus.go) evaluates nothing: a test sets the answer to each query. The product's client reads it.
//
// Any kubeconfig opens the oldest cluster.
//
// A Helm release has its values and no objects, so it has no hooks and is always healthy.
//
// A test causes faults (faults.go), sees, fails or holds single calls (calls.go), and reads the state (observe.go), the acts of Ichor (events.go)
// and the promises that these have broken (promises.go, pool_promises.go).
package world
