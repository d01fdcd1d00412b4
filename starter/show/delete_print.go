package show

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// PrintControllerObjects says what a deletion does to the load balancers and volumes in a record.
func PrintControllerObjects(w io.Writer, rec cluster.Record, volumes bool, now time.Time) {
	made, deleted := rec.ControllerObjects, rec.Phase == cluster.PhaseDeleted
	if made.ListedAt.IsZero() || deleted && (!volumes || len(made.Volumes) == 0) {
		return
	}
	fmt.Fprintf(w, "Load balancers and volumes of the cluster, as listed %s ago:\n", clock(now.Sub(made.ListedAt)))
	if !deleted {
		for _, b := range made.Balancers {
			fmt.Fprintf(w, "  delete the load balancer of %s\n", b.Object)
		}
	}
	PrintVolumes(w, made.Volumes, volumes)
	if !deleted {
		fmt.Fprint(w, "The list is refreshed first if Kubernetes is reachable. ")
	}
	fmt.Fprintln(w, "Resources are deleted only if the cloud confirms that they belong to the cluster.")
}

// PrintVolumes says which volumes a deletion keeps. Without deletes that is all.
func PrintVolumes(w io.Writer, all []cluster.VolumeObject, deletes bool) {
	for _, v := range all {
		switch {
		case v.Stays() != "":
			fmt.Fprintf(w, "  keep   the volume of %s: %s\n", v, v.Stays())
		case deletes:
			fmt.Fprintf(w, "  delete the volume of %s\n", v)
		default:
			fmt.Fprintf(w, "  keep   the volume of %s: --delete-volumes is not given\n", v)
		}
	}
}

// PrintLastBackup names the backup that a deletion has taken, or says why there is none.
func PrintLastBackup(w io.Writer, r api.DeleteResult) {
	switch {
	case r.Backup != "":
		fmt.Fprintf(w, "The last backup is %s\n", phrase.Printable(r.Backup))
	case r.NoBackup != "":
		fmt.Fprintf(w, "No last backup was taken, because %s\n", phrase.Printable(r.NoBackup))
	}
}

// PrintKept says what a deletion has left in the cloud, and what it may not have known of.
func PrintKept(w io.Writer, r api.DeleteResult, now time.Time) {
	if s := r.StoredList; s != nil && s.ListedAt.IsZero() {
		fmt.Fprintf(w, "Kubernetes did not answer (%s), and no load balancers or volumes were listed before. Any that it had may stay in the cloud.\n",
			s.Reason)
	} else if s != nil {
		fmt.Fprintf(w, "Kubernetes did not answer (%s), so load balancers and volumes are as listed %s ago. Newer ones may stay in the cloud.\n",
			s.Reason, clock(now.Sub(s.ListedAt)))
	}
	if r.OmittedObjects > 0 {
		fmt.Fprintf(w, "The list is limited to %d objects. The load balancers and volumes of %d more may stay in the cloud.\n",
			cluster.MaxControllerObjects, r.OmittedObjects)
	}
	PrintStaying(w, r.Kept)
}

// PrintStaying lists resources that deletions have left, each with the reason.
func PrintStaying(w io.Writer, all []cluster.ControllerResource) {
	if len(all) > 0 {
		fmt.Fprintln(w, "These stay in the cloud:")
	}
	for _, k := range all {
		fmt.Fprintf(w, "  %s\n", phrase.Printable(k.String()+": "+k.Stays))
	}
}

func staysInDatabase(database string) string {
	return "Its Kubernetes objects stay in the database at " + phrase.Printable(database) + "."
}

// ObjectsStay says where a cluster with kine has its objects.
func ObjectsStay(spec cluster.Spec) string {
	if spec.HasReplica() {
		return "The replica of its Kubernetes objects stays in the bucket at " + phrase.Printable(spec.Kine.URL) + "."
	}
	return staysInDatabase(spec.Kine.URL)
}

// PrintKeptDatabase says what a deletion has left of a cluster with kine.
func PrintKeptDatabase(w io.Writer, r api.DeleteResult) {
	if k := r.KeptReplica; k != nil {
		fmt.Fprintf(w, "The replica of its Kubernetes objects stays in %s until you delete that.\n",
			phrase.Printable(cmp.Or(k.Address, "the bucket's folder "+r.Cluster.UID)))
		if k.Problem != "" {
			fmt.Fprintf(w, "It may lack the last writes: %s\n", phrase.Printable(k.Problem))
		}
		fmt.Fprintf(w, "To get the cluster back from the replica, while it has backups: %s\n", remedy.Recover(r.Cluster.Name))
	}
	if r.KeptDatabase == "" {
		return
	}
	fmt.Fprintf(w, "%s No other cluster can use that database, even with the same name.\n", staysInDatabase(r.KeptDatabase))
	fmt.Fprintf(w, "To get the cluster back with them, while it has backups: %s\n", remedy.Recover(r.Cluster.Name))
	fmt.Fprintf(w, "To delete them and free the database, run this SQL in it:\n  %s\n", remedy.DropTables(r.Cluster.UID))
}
