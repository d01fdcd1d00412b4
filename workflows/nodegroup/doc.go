// Package nodegroup has the workflow ScaleNodeGroup, which creates, replaces and deletes the
// machines of one node group and answers the autoscaler. Control planes leave etcd in package
// repair.
//
// The loop is in workflow.go. Why a group does not grow:
//   - package scaling: a request is refused, for example beyond max or while the group is paused
//   - growth_limits.go: the group has max machines, or waits after failures
//   - create.go: the cloud has no capacity, refuses the credentials or does not answer
//   - join_timeout.go: a machine does not run, or its node does not join, in time
//
// replace.go decides whether another machine is created after a failure.
package nodegroup
