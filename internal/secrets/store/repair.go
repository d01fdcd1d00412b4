package store

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// lossless are the folders whose objects can be deleted without harm: workers write them again, people sign in again or get another token,
// the status asks for the mirror again, and backups without a note of their end do not expire.
var lossless = []string{"versions/", "sign-ins/", "tokens/", endedFolder, mirrorKey, keyStateKey}

// checkedFolders leaves out backups, which have checks of their own, the audit trail, and what expires within a day.
var checkedFolders = slices.Concat([]string{"store/"}, copiedFolders, lossless)

func isDamage(err error) bool { return fault.ReasonOf(err) == fault.Damaged }

// Damage is an object that does not open with the right key, or of which only the copy is left.
type Damage struct {
	Key string `json:"key"`
	// Missing says that only its copy is left.
	Missing bool `json:"-"`
	// Copied says that its copy is intact. That is read in its place, unless it is missing.
	Copied bool `json:"-"`
	// Done says what Repair has done, and Failed why it could do nothing.
	Done   string `json:"done,omitempty"`
	Failed string `json:"failed,omitempty"`
}

// Check reads the current objects and their copies, and returns those that are damaged or missing. It writes nothing.
func (s Maintenance) Check(ctx context.Context) ([]Damage, error) {
	all, err := s.current(ctx, checkedFolders)
	if err == nil {
		all, err = s.withCopied(ctx, "", all)
	}
	if err != nil {
		return nil, err
	}
	all = currentOf(all)
	found, errs := make([]Damage, len(all)), make([]error, len(all))
	readAll(len(all), func(i int) {
		key := all[i].key
		switch _, _, err := s.read(ctx, key, key); {
		case isDamage(err):
			_, _, err = s.read(ctx, copiesFolder+key, key)
			if found[i] = (Damage{Key: key, Copied: err == nil}); !isDamage(err) {
				errs[i] = unlessAbsent(err)
			}
		case err == nil && hasCopy(key):
			if _, _, err = s.read(ctx, copiesFolder+key, key); isDamage(err) {
				found[i], err = Damage{Key: copiesFolder + key}, nil
			}
			errs[i] = unlessAbsent(err)
		case fault.Is(err, fault.NotFound) && hasCopy(key):
			found[i], errs[i] = s.missing(ctx, key)
		default:
			errs[i] = unlessAbsent(err)
		}
	})
	return slices.DeleteFunc(found, func(d Damage) bool { return d.Key == "" }), cmp.Or(errs...)
}

// missing judges an object that was not found. It is no damage if it was deleted or written meanwhile.
func (s Maintenance) missing(ctx context.Context, key string) (Damage, error) {
	_, _, ofCopy := s.read(ctx, copiesFolder+key, key)
	if ofCopy != nil && !isDamage(ofCopy) {
		return Damage{}, unlessAbsent(ofCopy)
	}
	if _, err := s.back.get(ctx, key); !fault.Is(err, fault.NotFound) {
		return Damage{}, err
	}
	return Damage{Key: key, Missing: true, Copied: ofCopy == nil}, nil
}

// OpenBackups returns the store with the backups of a cluster, whose record names where. That is empty for this store, or without a record.
type OpenBackups func(ctx context.Context, where string) (*Store, error)

// Repair puts each damaged object back: from its copy, or else from the newest that the cluster's backups or the record's versions have.
// An object that fails does not stop the others. Safe to repeat.
func (s Maintenance) Repair(ctx context.Context, backups OpenBackups) ([]Damage, error) {
	found, err := s.Check(ctx)
	if err != nil {
		return nil, err
	}
	for _, records := range []bool{true, false} { // records name the stores of backups
		for i, d := range found {
			if (recordOf(d.Key) != "") != records {
				continue
			}
			if done, err := s.repair(ctx, d, backups); err != nil {
				found[i].Failed = err.Error()
			} else {
				found[i].Done = done
			}
		}
	}
	return found, s.EnsureCopies(ctx)
}

func (s Maintenance) repair(ctx context.Context, d Damage, backups OpenBackups) (done string, _ error) {
	switch key := d.Key; {
	case d.Copied:
		sealed, _, err := s.read(ctx, copiesFolder+key, key)
		if err != nil {
			return "", err
		}
		write := s.back.put
		if d.Missing {
			write = s.back.create // a writer may have taken the name since
		}
		return "put back from its copy", write(ctx, key, sealed)
	case strings.HasPrefix(key, copiesFolder):
		return "copied again", s.copyObject(ctx, strings.TrimPrefix(key, copiesFolder))
	case key == markerKey:
		return "written again", s.put(ctx, key, markerContent)
	case isIn(key, lossless) || isDisposable(key):
		return "deleted, since Ichor works without it", s.DeleteObject(ctx, key)
	case recordOf(key) != "":
		return s.repairRecord(ctx, recordOf(key), revisionOf(key), backups)
	case strings.HasPrefix(key, "clusters/"):
		return s.repairOfCluster(ctx, key, backups)
	}
	return "", errNoCopy
}

var errNoCopy = fault.New(fault.NotFound, "", "it has no intact copy; restore this one file from a backup of the store")

// copyInBackups returns what the last backup of a cluster has copied, which is empty if there is none. The record may be empty.
func copyInBackups(ctx context.Context, backups OpenBackups, name string, rec cluster.Record) (ClusterCopy, error) {
	other, err := backups(ctx, rec.RestoresFrom())
	if err != nil {
		return ClusterCopy{}, err
	}
	c, err := other.Backups().CopiedCluster(ctx, name, "")
	if isDamage(err) {
		return c, nil
	}
	return c, unlessAbsent(err)
}

// repairRecord adds a version after the damaged one, so that of two repairs one counts.
func (s Maintenance) repairRecord(ctx context.Context, name string, damaged Revision, backups OpenBackups) (string, error) {
	var rec cluster.Record
	from := "its last intact version"
	for rev := damaged - 1; rev > 0; rev-- {
		v, err := s.GetObject(ctx, recordKey(name, rev))
		if isDamage(err) {
			continue
		}
		if err == nil {
			rec, err = decodeRecord(name, v)
		}
		if unlessAbsent(err) != nil {
			return "", err
		}
		break
	}
	copied, err := copyInBackups(ctx, backups, name, rec)
	if err != nil {
		return "", err
	}
	if copied.Record.UpdatedAt.After(rec.UpdatedAt) {
		rec, from = copied.Record, "the cluster's backups"
	}
	if rec.Ref.Name == "" {
		return "", errNoCopy
	}
	body, err := json.Marshal(rec)
	if err != nil {
		return "", fault.Wrap(fault.Internal, "encode the record", err)
	}
	done := fmt.Sprintf("put back from %s, as it was at %s; what was recorded later is lost", from, rec.UpdatedAt.UTC().Format(time.RFC3339))
	return done, s.CreateObject(ctx, recordKey(name, damaged+1), secrets.NewValue(body))
}

// repairOfCluster puts back keys, configs and documents, whose contents never change.
func (s Maintenance) repairOfCluster(ctx context.Context, key string, backups OpenBackups) (string, error) {
	name := strings.Split(key, "/")[1]
	rec, _, err := s.Record(ctx, name)
	if unlessAbsent(err) != nil {
		return "", err
	}
	copied, err := copyInBackups(ctx, backups, name, rec)
	switch body, has := copied.Objects[key]; {
	case err != nil:
		return "", err
	case has:
		return "put back from the cluster's backups", s.put(ctx, key, secrets.NewValue(body))
	case strings.HasPrefix(key, cluster.BodyPrefix(name)):
		return "deleted; applying a spec with this document stores it again", s.DeleteObject(ctx, key)
	}
	return "", errNoCopy
}
