// Package activities has the calls of outside systems that all features share. Each exported method of these structs is an activity:
//
//   - Records: the record of a cluster, in the encrypted store
//   - Cloud: machines, networks, load balancers and images of a cloud account
//   - Versions: versions and images after a change of a spec, resolved at the Image Factory
//   - Talos: nodes, through their machine API
//   - Etcd: the members of etcd, through the machine API of control planes
//   - Kube: nodes, through the Kubernetes API
//   - Manifests: the manifests and Secrets of a spec, and the manifests that Talos renders
//   - Groups and Locks: other workflows, through Temporal
//
// Files are named after the system that they call. interfaces.go has the interfaces of the clients, which package worker implements with
// those in internal. Each feature has its activities in a package below this one, and uses the exported functions here.
//
// Temporal knows an activity by the name of its method alone, so a method may move to another struct or package but keeps its name.
// The order of steps is decided in workflows; rules about versions and quorum are in internal/plan.
//
// Every activity is safe to repeat and to run twice at once. Inputs and results contain references, never secrets, since they are part
// of workflow histories. Errors are faults; attempt.Boundary turns them into application errors whose type is the fault's kind.
package activities
