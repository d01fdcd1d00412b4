// Package snapshot keeps all node groups in memory as the autoscaler sees them. It reads
// them from Temporal and implements provider.Source; reads make no call.
//
// # How a group is read
//
// While a worker runs, the group's workflow answers a query (observation.go). Without a
// worker the state is rebuilt (replay.go) from the workflow's memo and from the signals in
// its history that came after the memo: their effect is predicted with the group's own state
// machine, package scaling (group_state.go). The memo only counts the members that are ready. Their
// names come from the previous observation or, after a restart, from the cloud's list of
// machines. A refresh does not wait for that list, and a machine that is missing in it is
// not taken for deleted.
//
// # Requests
//
// A request is checked against the last observation and all requests that are under way,
// then sent as a signal, then shown. Until an observation contains it, it is applied to
// every observation, so that one that began earlier cannot undo it. If the outcome of the
// signal is unknown, the caller gets an error, and the group is not read again before the
// request's cancellation is durable.
//
// Locks are held for work in memory only; reads take none.
package snapshot
