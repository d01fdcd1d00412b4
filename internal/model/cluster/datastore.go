package cluster

import "time"

// Values of Spec.Datastore beside the default: PostgreSQL, and a file on the control plane with a replica in a bucket.
const (
	DatastoreKine   = "kine"
	DatastoreSQLite = "sqlite"
)

// datastores says what each can do. Other packages ask the methods of Spec.
var datastores = map[string]struct{ kine, database, server, replica, oneControlPlane bool }{
	DefaultDatastore: {},
	DatastoreKine:    {kine: true, database: true, server: true},
	DatastoreSQLite:  {kine: true, database: true, replica: true, oneControlPlane: true},
}

// DatastoreChoice compares the datastores, and DatastoreGuide explains the one with PostgreSQL.
const (
	DatastoreChoice = "docs/guides/choose-datastore.md"
	DatastoreGuide  = "docs/guides/datastore.md"
)

// Fields of the spec that messages name.
const (
	KineURLField = "spec.kine.url"
	KineCAField  = "spec.kine.ca"
)

// Kine has the settings of the datastores "kine" and "sqlite".
type Kine struct {
	// URL is a reference (env:, file:, kube:, store:) to a URL, never the URL itself:
	// postgres://USER:PASSWORD@HOST/DATABASE, or for sqlite that of its replica,
	// s3://KEY:SECRET@BUCKET/PREFIX?region=REGION.
	URL string `json:"url"`
	// CA is a reference to the CA certificates of that server, in PEM. By
	// default, public CAs are trusted.
	CA string `json:"ca,omitempty"`
	// Image is the image ichor-kine in your registry, with a tag or digest.
	Image string `json:"image"`
	// AllowLostWrites accepts a server that can lose confirmed writes: PostgreSQL with only
	// asynchronous standbys or without fsync, or a bucket whose lifecycle rules expire the replica.
	AllowLostWrites bool `json:"allowLostWrites,omitempty"`
}

// RunsKine reports whether the control planes run ichor-kine, with the settings of spec.kine.
func (s Spec) RunsKine() bool { return datastores[s.Datastore].kine }

// HasDatabase reports whether the objects of Kubernetes are in an SQL database. Talos' etcd then has only Talos' own locks.
func (s Spec) HasDatabase() bool { return datastores[s.Datastore].database }

// HasDatabaseServer reports whether the worker reaches that database itself, which outlasts the control planes.
func (s Spec) HasDatabaseServer() bool { return datastores[s.Datastore].server }

// HasReplica reports whether that database is lost with its control plane, and the worker reaches only a replica, which may lack the last writes.
func (s Spec) HasReplica() bool { return datastores[s.Datastore].replica }

// AddsControlPlanes reports whether a control plane can join beside another. Otherwise only a restore replaces it.
func (s Spec) AddsControlPlanes() bool { return !datastores[s.Datastore].oneControlPlane }

// Restoring identifies a restore that replaces the objects in a database, so that all its runs together do that once.
type Restoring struct {
	// Key is the store key of the snapshot. It is empty after a run that goes on with whatever the database has.
	Key string `json:"key,omitempty"`
	// Since is when its first run had stopped the control planes.
	Since time.Time `json:"since,omitzero"`
	// Undoable says that the database had objects then, which a backup of that time keeps.
	Undoable bool `json:"undoable,omitempty"`
}

// StoredKey is the present value of a key of Kubernetes' storage.
type StoredKey struct {
	Key   string
	Value []byte
	// Created and Modified are revisions.
	Created, Modified int64
	// Lease is the key's time to live in seconds, which is also kine's id of a lease; 0 for none.
	Lease int64
}

// StoredKeys calls visit for keys in the order of their Modified, until that fails. A Value is valid only during its call.
type StoredKeys func(visit func(StoredKey) error) error
