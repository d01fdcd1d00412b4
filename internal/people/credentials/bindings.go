package credentials

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// bindings give the groups their rights. The role view lacks nodes. Their subresources stay closed: to get nodes/proxy is to run commands in
// every pod. The API server refuses to change a roleRef, so another role needs a binding of another name.
const bindings = `apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "ichor:node-reader", labels: {app.kubernetes.io/managed-by: ichor}}
rules: [{apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "ichor:node-reader", labels: {app.kubernetes.io/managed-by: ichor}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "ichor:node-reader"}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "` + GroupViewers + `"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "ichor:view", labels: {app.kubernetes.io/managed-by: ichor}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "` + GroupViewers + `"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "ichor:cluster-admin", labels: {app.kubernetes.io/managed-by: ichor}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "` + GroupAdmins + `"}]
`

// notes are the store's objects about the bindings of a cluster. They are deleted with its keys. Each fact has its own object, so no
// worker overwrites the success of another.
type notes struct {
	// applied exists once the bindings were applied, and failed has the reason why a worker could not.
	applied, failed string
	// requested exists once a person has asked for a certificate of an imported cluster.
	requested string
}

// notesOf names the notes for the present objects of a cluster. Survivors.Since changes whenever those go back to an earlier state: in a
// restore or a recovery, before the restored API answers, and when a database is found to have gone back.
func notesOf(rec cluster.Record) notes {
	folder := store.InstancePrefix(rec.Ref) + "bindings/"
	since := rec.Survivors.Since.UTC().Format("20060102T150405.000Z")
	return notes{applied: folder + "applied-" + since, failed: folder + "failed-" + since, requested: folder + "requested"}
}

// bindable reports whether workers apply the bindings. A cluster whose creation has failed may have an API, in which people look for the cause.
func bindable(rec cluster.Record) bool {
	return rec.Endpoint != "" && (rec.Phase == cluster.PhaseReady || rec.Phase == cluster.PhaseFailed && rec.BootstrapMachine != "")
}

// requireBindings returns nil if the bindings are known to be applied, and otherwise NotYet with the reason, or an error of the store.
func requireBindings(ctx context.Context, st *store.Store, rec cluster.Record) error {
	if rec.Endpoint == "" {
		return tooEarly(rec, "endpoint")
	}
	n, name := notesOf(rec), rec.Ref.Name
	if _, err := st.GetObject(ctx, n.applied); !fault.Is(err, fault.NotFound) {
		return err
	}
	if !bindable(rec) {
		return tooEarly(rec, "RBAC bindings for personal credentials")
	}
	if rec.IsImported() {
		if _, err := st.PutObject(ctx, n.requested, secrets.NewValue([]byte("yes"))); err != nil {
			return err
		}
	}
	reason, err := st.GetObject(ctx, n.failed)
	switch {
	case err == nil:
		return fault.New(fault.NotYet, opIssue, "cluster %q lacks the RBAC bindings for personal credentials. Ichor workers try to apply them every minute, "+
			"and have failed: %s; see: %s", name, reason.RevealString(), remedy.Status(name))
	case fault.Is(err, fault.NotFound):
		return fault.New(fault.NotYet, opIssue, "cluster %q does not have the RBAC bindings for personal credentials yet. An Ichor worker applies them; "+
			"try again in a minute. If this lasts, check that a worker of this release runs: %s", name, remedy.Doctor())
	}
	return err
}
