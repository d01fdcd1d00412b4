// Package activities has the activities for the record of a cluster, and what all other activities stand on: the interfaces of the clients,
// which package worker implements with those in internal, the connections to Kubernetes and to databases, and the renderer of machine configs.
//
// The packages below it have the activities for one system, such as cloudact and talosact, or for one feature, such as backup.
//
// Temporal knows an activity by the name of its method alone, so a method may move to another struct or package but keeps its name.
// The order of steps is decided in workflows; rules about versions and quorum are in internal/model/plan.
//
// Every activity is safe to repeat and to run twice at once. Inputs and results contain references, never secrets, since they are part
// of workflow histories. Errors are faults; attempt.Boundary turns them into application errors whose type is the fault's kind.
package activities
