// Package world is what Ichor's activities call, in one process and in simulated time: a cloud whose machines boot into Talos
// nodes, their etcd and Kubernetes API, the Image Factory, the store and Git repositories. It opens no socket and starts no
// process, so that it can run in a bubble of testing/synctest. A process has one World at a time.
//
// The store, the clients of the Image Factory and of Git, and all work on machine configs are the product's own. Cloud, nodes
// and Kubernetes are simulators behind the interfaces of package activities; testsuite/devcloud has those behind the protocols.
// The cloud passes internal/cloud/cloudtest, as the providers do.
//
// A test causes faults (faults.go) and reads the state (observe.go), the acts of Ichor (events.go) and the promises that these
// have broken (promises.go).
package world
