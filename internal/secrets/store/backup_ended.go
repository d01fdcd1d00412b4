package store

import (
	"context"
	"encoding/json"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// endedFolder has an object for each deleted cluster whose backups still exist.
const endedFolder = "ended/"

// EndedBackups are the backups of a deleted cluster.
type EndedBackups struct {
	Ref cluster.Ref `json:"ref"`
	// Where is the store that has them; empty for this one.
	Where string `json:"where,omitempty"`
	// Former are other stores that may have some.
	Former []string `json:"former,omitempty"`
	// At is when the cluster was deleted, Until when they expire.
	At    time.Time `json:"at"`
	Until time.Time `json:"until"`
}

func endedKey(ref cluster.Ref) string { return endedFolder + ref.Name + "/" + ref.UID }

// End notes when the backups of a deleted cluster expire. The first time counts, so that a repetition
// changes nothing.
func (s Backups) End(ctx context.Context, e EndedBackups) error {
	body, err := json.Marshal(e)
	if err != nil {
		return fault.Wrap(fault.Internal, "end the backups", err)
	}
	err = s.store.CreateObject(ctx, endedKey(e.Ref), secrets.NewValue(body))
	switch {
	case fault.Is(err, fault.Conflict):
		return nil
	case fault.Is(err, fault.Ambiguous): // a repetition finds out
		return fault.Wrap(fault.Unavailable, "end the backups", err)
	}
	return err
}

// Ended lists the backups of deleted clusters.
func (s Backups) Ended(ctx context.Context) ([]EndedBackups, error) {
	keys, err := s.store.List(ctx, endedFolder)
	if err != nil {
		return nil, err
	}
	var out []EndedBackups
	for _, key := range keys {
		e, err := s.ended(ctx, key)
		if fault.Is(err, fault.NotFound) || isDamage(err) {
			continue // deleted since it was listed, or its backups stay
		}
		if err != nil {
			return nil, err
		}
		out = append(out, e)
	}
	return out, nil
}

func (s Backups) ended(ctx context.Context, key string) (EndedBackups, error) {
	var e EndedBackups
	v, err := s.store.GetObject(ctx, key)
	if err != nil {
		return e, err
	}
	if err := json.Unmarshal(v.Reveal(), &e); err != nil || endedKey(e.Ref) != key {
		return e, fault.New(fault.Invalid, "read "+key, "does not say when backups expire")
	}
	return e, nil
}

// Prolong lets the backups of a deleted cluster expire later, while they are used. Without a note of End they
// do not expire.
func (s Backups) Prolong(ctx context.Context, ref cluster.Ref, until time.Time) error {
	e, err := s.ended(ctx, endedKey(ref))
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil || !e.Until.Before(until) {
		return err
	}
	e.Until = until
	body, err := json.Marshal(e)
	if err != nil {
		return fault.Wrap(fault.Internal, "prolong the backups", err)
	}
	_, err = s.store.PutObject(ctx, endedKey(ref), secrets.NewValue(body))
	return err
}

// ForgetEnded deletes the note of End: the backups are gone, or the cluster was recovered.
func (s Backups) ForgetEnded(ctx context.Context, ref cluster.Ref) error {
	return s.store.DeleteObject(ctx, endedKey(ref))
}
