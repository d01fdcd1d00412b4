// Package reference holds the reference documents that the commands print.
package reference

import _ "embed"

// ClusterSchema is the JSON Schema of the cluster spec (draft 2020-12), generated
// from the types of internal/model/cluster by the test of internal/specs/check.
//
//go:embed cluster.schema.json
var ClusterSchema []byte

// BaseSchema is that of a base, generated with it.
//
//go:embed base.schema.json
var BaseSchema []byte
