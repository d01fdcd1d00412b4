// Package replay tests that running workflows continue after a change of their code. Every
// history in histories must replay, since the workflow of a group runs as long as its
// cluster. Each folder was recorded by one version of the code:
//
//	release2-*     the scenario in the name, with the released commit 677e4566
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
// The scenarios are apply, drift, upgrade, repair, rotate, nodes, launches (with ICHOR_TEST_CLOUD=aws), running, backups, notices, addons,
// source, leave, pool, update, life, and bad-days (in a network namespace, which needs root or user namespaces).
// Each replaces the histories of its folder. The flag -programs records those of a released commit:
//
//	make bin/released/677e4566/ichor-worker
//	go run ./testsuite/replay/record -what apply -programs bin/released/677e4566 -out testsuite/replay/histories/release2-apply
//
// The scenario update begins with those programs, and ends with the current ones:
//
//	go run ./testsuite/replay/record -what update -programs bin/released/677e4566 -out testsuite/replay/histories/release3
//
// The folder older has runs of earlier releases, which must not replay.
package replay
