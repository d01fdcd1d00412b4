// Package replay tests that running workflows continue after a change of their code. Every
// history in histories must replay, since the workflow of a group runs as long as its
// cluster. Each folder was recorded by one version of the code:
//
//	provisioning   clusters created, deleted and swept before node groups could scale
//	scaling        the same with node groups, which have the version marker of that name
//	overlapping    the same since the steps of ProvisionCluster and DeleteCluster overlap
//	repairing      nodes rolled back and replaced, clusters restored
//	rotating       certificate authorities and keys replaced
//	elsewhere      a cloud with zones: a launch without an answer and then without
//	               capacity, and leases of several members
//	upgrading      upgrades; those that begin with phase- end with the request in their
//	               name, in that phase
//	installing     the runs of two nodes from upgrade, since they install after the drain
//	applying       clusters created, changed and revived by ApplyCluster, and plans
//	drifting       a cluster compared with its record, and put right by ApplyCluster
//	snapshots      snapshots of etcd, by the schedules and commands of older releases
//	backups        backups of etcd, and a deleted cluster that returns from one
//	recovering     a cluster that has lost its control planes, with a worker node that is newer than its backup
//	notices        messages about a cluster whose creation fails at first
//	nodes          nodes that stayed not ready, repaired by RepairNodes
//	bounded        a group with members beyond its max, which are replaced or get machines when there is room
//	unbounded      the same requests, answered by the released commit 7630e8e9
//	strict         mistyped signals and inputs, and requests to delete without the right uid, which are refused
//	lenient        the same messages, taken by the released commit 7630e8e9
//	ahead          a recorded Talos and a newer API server that are given up, and a deletion with an early report
//	behind         the same requests, answered by the released commit 7630e8e9
//	comparing      some runs of apply, upgrade, phases and repair, since a change is recorded at its turn, pulls images ahead,
//	               and ends with a comparison
//	releasing      addons that are Helm releases, of which one is removed while another fails
//	checking       a check of an account before a cluster is created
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
//	running        waiting runs of the released commit f8892d5; see released
//
// A change of commands asks runbook.Since, and its scenario is recorded into a folder that begins with the name of its release:
//
//	go run ./testsuite/replay/record -what SCENARIO -out testsuite/replay/histories/release2-SCENARIO
//
// Until the release, a later change may outdate these folders: record them again. Those of released commits never change.
// The scenarios are apply, drift, upgrade, phases (in the folder of upgrade), repair, rotate, nodes, max, typos, ahead,
// elsewhere, running, backups, recover, notices, addons, source, fleet, leave, pool, update, silent (in the folder of update), and life.
// Each replaces only its own histories:
//
//	go run ./testsuite/replay/record -what phases
//	go run ./testsuite/replay/record -what silent -out testsuite/replay/histories/release2
//	ICHOR_TEST_CLOUD=aws go run ./testsuite/replay/record -what elsewhere -out testsuite/replay/histories/elsewhere
//
// The flag -programs records the other side of a gate, with the programs of a released commit:
//
//	make bin/released/7630e8e9/ichor-worker
//	go run ./testsuite/replay/record -what max -programs bin/released/7630e8e9 -out testsuite/replay/histories/unbounded
//
// The scenario update begins with those programs, and ends with the current ones:
//
//	go run ./testsuite/replay/record -what update -programs bin/released/e5e22c8a -out testsuite/replay/histories/release2
package replay
