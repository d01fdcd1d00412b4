package starter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// deleteKeptVolumes deletes the volumes that the deletion of the cluster with a uid has kept.
func deleteKeptVolumes(ctx context.Context, a *cli.App, name, uid string, yes bool) error {
	if uid == "" { // the request would delete the cluster
		return cli.UsageError{Err: errors.New("whose volumes? set --delete-volumes-of to the uid of a deleted cluster")}
	}
	via, r := a.Runs.Operations(), ops.DeleteRequest{ClusterRequest: ops.ClusterRequest{Cluster: name}, VolumesOf: uid}
	p, err := cli.Invoke(ctx, a.Terminal, via, ops.DescribeDeletion, r)
	if err != nil {
		return err
	}
	for _, k := range p.Kept {
		show.PrintVolumes(a.Err, k.Volumes, true)
	}
	text := fmt.Sprintf("This deletes these volumes of the deleted cluster %q (uid %s) with their data, and nothing else.", name, uid)
	if err := confirmOrTell(a.Terminal, "delete the volumes of cluster "+name, text, name, yes); err != nil {
		return err
	}
	started, err := cli.Invoke(ctx, a.Terminal, via, ops.Delete, r)
	if err != nil {
		return err
	}
	var result api.DeleteResult
	if err := a.Runs.FollowRun(ctx, via, started.Run, &result); err != nil {
		return err
	}
	if err := a.PrintOutcome(result, fmt.Sprintf("%s (%s)", result.Message, phrase.Count(result.Resources, "volume"))); err != nil || a.IsJSON() {
		return err
	}
	show.PrintKept(a.Out, result, time.Now())
	return nil
}
