package cluster

import (
	"regexp"
	"time"
)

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

// imageReference is the grammar of distribution/reference, with a required tag or digest.
var imageReference = regexp.MustCompile(
	`^(?:[A-Za-z0-9.-]+(?::[0-9]+)?/)?[a-z0-9]+(?:[._/-]+[a-z0-9]+)*(?::\w[\w.-]{0,127}|(?::\w[\w.-]{0,127})?@sha256:[0-9a-f]{64})$`)

func (s Spec) validateDatastore(p *Problems) {
	switch {
	case s.Datastore != "" && s.Datastore != DefaultDatastore && !s.RunsKine():
		p.Add("spec.datastore", "must be etcd, kine or sqlite; see %s", DatastoreChoice)
		return
	case !s.RunsKine():
		if s.Kine != (Kine{}) {
			p.Add("spec.kine", "has no effect with etcd; write datastore: kine or sqlite, or remove it")
		}
		return
	case s.Talos.IsPlain():
		p.Add("spec.datastore", "must be etcd for an imported cluster; see %s", DatastoreGuide)
	}
	if s.ControlPlane.Replicas > 1 && !s.AddsControlPlanes() {
		p.Add("spec.controlPlane.replicas", "must be 1 with the datastore %s, whose database is on the control plane; see %s", s.Datastore, DatastoreChoice)
	}
	if s.Kine.URL == "" {
		p.Add(KineURLField, "is required for kine: a reference such as env:DATABASE_URL, never the URL itself")
	}
	if !imageReference.MatchString(s.Kine.Image) {
		p.Add("spec.kine.image", "must be the image ichor-kine in your registry, with a tag or digest, such as registry.example.com/ichor-kine:v1; see %s",
			DatastoreGuide)
	}
}

// DatabaseState is what a PostgreSQL database has of a cluster.
type DatabaseState struct {
	// Address is HOST:PORT/DATABASE.
	Address string `json:"address"`
	// Owner is the cluster that the table ichor_cluster names; zero if there is none.
	Owner Ref `json:"owner,omitzero"`
	// Objects says that the table kine exists.
	Objects bool `json:"objects,omitempty"`
	// Emptied says that it exists and has no namespace: it was just created, or its rows were deleted.
	Emptied bool `json:"emptied,omitempty"`
	// MayCreate says that the user may create tables, and MayUse that it owns those that exist, as kine needs for its indexes.
	MayCreate bool `json:"mayCreate,omitempty"`
	MayUse    bool `json:"mayUse,omitempty"`
	// Connections is how many the user may open, by the lowest limit of the role, the database and the server.
	Connections int `json:"connections,omitempty"`
	// Risks are the settings of the server by which it can lose confirmed writes.
	Risks []DatabaseRisk `json:"risks,omitempty"`
	// WentBack is when a control plane last found the database in an earlier state than it had seen; zero for never.
	WentBack time.Time `json:"wentBack,omitzero"`
}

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
