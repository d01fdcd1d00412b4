package activities

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// StoreStage stores a stage under its digest, and returns the key. The object is deleted with the cluster.
func StoreStage(ctx context.Context, s Store, ref cluster.Ref, stage wire.PinnedStage) (string, error) {
	body, err := json.Marshal(stage)
	if err != nil {
		return "", fault.Wrap(fault.Internal, "store a stage of the upgrade", err)
	}
	key, _, err := s.EnsureObject(ctx, ref, "stage-"+cluster.Digest(body), secrets.NewValue(body))
	return key, err
}

// wholeStage reads a stage that is stored, and returns others as they are.
func wholeStage(ctx context.Context, s Store, ref cluster.Ref, stage *wire.PinnedStage) (*wire.PinnedStage, error) {
	if stage.Stored == "" {
		return stage, nil
	}
	body, err := s.Object(ctx, ref, stage.Stored)
	if err != nil {
		return nil, err
	}
	var out wire.PinnedStage
	if !strings.HasSuffix(stage.Stored, "stage-"+cluster.Digest(body.Reveal())) || json.Unmarshal(body.Reveal(), &out) != nil {
		return nil, fault.New(fault.Unsafe, "read a stage of the upgrade", "%s is not the stage that was stored under this key", stage.Stored)
	}
	return &out, nil
}
