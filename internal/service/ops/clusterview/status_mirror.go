package clusterview

import (
	"cmp"
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

const (
	// mirrorFails is for how long copies to the mirror may fail, and mirrorStalls for how long one may take, before that is a problem.
	mirrorFails  = 5 * time.Minute
	mirrorStalls = 2 * time.Hour
)

// LossProblems returns why the clusters of a store would be lost with its machine. It reads only the store.
func LossProblems(ctx context.Context, st *store.Store, now time.Time) ([]report.Problem, error) {
	mirror, err := st.Mirror().Status(ctx)
	if err != nil {
		return nil, err
	}
	out := mirrorProblems(mirror, now)
	key, err := store.RecoveryKeyOf(st).State(ctx)
	if err == nil && key == store.KeyUnsaved {
		out = append(out, report.Problem{
			What: "the recovery key is not saved, and without it no backup can be read on another machine",
			Do:   "show it with: " + remedy.SaveKey() + "; if you have saved it, run: " + remedy.ConfirmKey(),
		})
	}
	return out, err
}

func mirrorProblems(m store.MirrorStatus, now time.Time) []report.Problem {
	age := now.Sub(m.Copied)
	switch {
	case m.Missing():
		return []report.Problem{{
			What: "the store has no mirror, so the CAs and backups would be lost with its machine",
			Do:   "name a bucket: " + remedy.SetMirror() + "; or accept that: " + remedy.DeclineMirror(),
		}}
	case m.Superseded:
		return []report.Problem{{
			What: "another copy of the store has written to its mirror, so this one is outdated or was replaced, and is not copied",
			Do:   "continue with the mirror's data: " + remedy.UpFromMirror(m.URL) + "; or keep this store, with an empty place: " + remedy.SetMirror(),
		}}
	case m.URL == "" || age < mirrorFails || m.Failure == "" && age < mirrorStalls:
		return nil
	}
	what := "the store's mirror has no complete copy"
	if !m.Copied.IsZero() {
		what = "the store's mirror lacks the changes since " + m.Copied.Local().Format(time.DateTime)
	}
	return []report.Problem{{
		What: what + ": " + cmp.Or(m.Failure, "no worker has finished a copy"),
		Do:   "correct that, also in the workers' credentials, then run: " + remedy.SyncMirror(),
	}}
}
