// Package replica reads and writes the replica of a cluster's SQLite database in an S3 bucket. The worker and cmd/ichor-kine share it.
//
// Each control plane replicates to a generation of its own, the folder PREFIX/UID/NUMBER, so that one which returns cannot overwrite the
// replica of its successor. A generation has Litestream's files, in that program's layout, and the markers Closed, Final and Restored.
//
// Errors: Invalid for what the server refuses for good; Invalid with the reason DamagedReplica; Unavailable. None has a part of the key.
package replica
