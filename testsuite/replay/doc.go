// Package replay tests that running workflows continue after a change of their code. Every
// history in histories must replay, since the workflow of a group runs as long as its
// cluster. Each folder was recorded by one version of the code:
//
//	release0-*     the scenario in the name, with the released commit 31e08832, the oldest whose runs are replayed
//	rotating, notices
//	               runs from before 31e08832 of the two workflows that are not taken over
//	checking, nodes, snapshots
//	               a check of an account, repairs of nodes, and snapshots of etcd as the commands of older releases start them
//	release1       an idle, paused group of the released commit 31e08832 that continues as new on a newer worker, and runs of
//	               runbook.Release1; in those that begin with silent-, new machines are restarted and replaced
//	release1-fleet a source that reports its clusters in batches, a change that waits for a window in local time, and one of labels alone
//	release1-leave a ready control plane that is drained and replaced, a cluster that is released, and one of talosctl that is imported
//	release1-nodes a group that leaves its nodes to the monitor, and runs of that, from TestMonitorOfNodes of testsuite/e2e/repair;
//	               the scenario nodes records such runs, too
//	release2       the scenario update, with the released commit e5e22c8a and runs of runbook.Release2
//	release2-repair, release2-upgrade
//	               those scenarios, in which control planes leave the endpoint before etcd and have to keep their leases
//	release2-apply, release2-source
//	               those scenarios, in which a control plane waits for a healthy one and the record keeps what is not verified
//	release2-pool  nodes of a pool that are reinstalled in place, and changes while a machine is dead
//	release2-launches
//	               a creation in which the cloud accepts machines, and then does not start them
//	release2-*     the other scenarios in the name, with the released commit 677e4566
//	release3       the scenario update, with the released commit 677e4566 and runs of runbook.Release3
//	release3-addons
//	               that scenario, in which each change isolates pods
//	release3-roles runs of launches and apply on AWS, whose clusters have roles and an issuer
//	release3-bad-days
//	               creations that fail before and after their API has served, a stopped machine, and a worker that is locked out
//
// A change of commands asks runbook.Since, and its scenario is recorded into a folder that begins with the name of its release:
//
//	go run ./testsuite/replay/record -what SCENARIO -out testsuite/replay/histories/release3-SCENARIO
//
// Until the release, a later change may outdate these folders: record them again. Those of released commits never change.
// The scenarios are apply, drift, upgrade, phases, repair, rotate, nodes, max, typos, ahead, elsewhere and launches (with ICHOR_TEST_CLOUD=aws),
// running, backups, recover, notices, addons, source, fleet, leave, pool, update, silent (in the folder of update), life, and
// bad-days (in a network namespace, which needs root or user namespaces).
// Each replaces only its own histories. The flag -programs records those of a released commit:
//
//	make bin/released/31e08832/ichor-worker
//	go run ./testsuite/replay/record -what max -programs bin/released/31e08832 -out testsuite/replay/histories/release0-max
//
// The scenario update begins with those programs, and ends with the current ones:
//
//	go run ./testsuite/replay/record -what update -programs bin/released/677e4566 -out testsuite/replay/histories/release3
package replay
