// Package workflows registers the workflow types with a worker. Each subject has a package:
// apply (the order of a change), lifecycle (create and delete one), nodegroup, upgrade, repair, image, sweep and
// snapshot. They share runbook; api has the messages that commands exchange with them.
//
// Workflows decide what happens and wait for it. Facts are read through activities, and
// nothing here names a cloud.
package workflows
