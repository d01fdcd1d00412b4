package store

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Claims has the claims of the machines of all pools. Like a record, each is stored in numbered versions. It is safe for concurrent use.
type Claims struct {
	s *Store
	// read has the last version of each claim that was read, by its folder. Versions never change.
	read sync.Map
}

// Claims returns the claims in the store.
func (s *Store) Claims() *Claims { return &Claims{s: s} }

const claimsPrefix = "machines/"

// All returns the latest version of every claim, sorted by MAC address, or an error.
func (c *Claims) All(ctx context.Context) ([]cluster.Claim, error) {
	entries, err := c.s.back.list(ctx, claimsPrefix)
	if err != nil {
		return nil, err
	}
	var out []cluster.Claim
	for i, e := range entries {
		if revisionOf(e.key) == 0 || i+1 < len(entries) && revisionOf(entries[i+1].key) > 0 && path.Dir(entries[i+1].key) == path.Dir(e.key) {
			continue
		}
		claim, err := c.version(ctx, e.key)
		if err != nil {
			return nil, err
		}
		out = append(out, claim)
	}
	return out, nil
}

func (c *Claims) version(ctx context.Context, key string) (cluster.Claim, error) {
	const op = "read the claim of a machine"
	out := cluster.Claim{Revision: int64(revisionOf(key))}
	if known, ok := c.read.Load(path.Dir(key)); ok && known.(cluster.Claim).Revision == out.Revision {
		return known.(cluster.Claim), nil
	}
	v, err := c.s.GetObject(ctx, key)
	if fault.Is(err, fault.NotFound) {
		err = fault.New(fault.Unavailable, op, "%s changed while it was read", path.Dir(key))
	}
	if err != nil {
		return out, err
	}
	if json.Unmarshal(v.Reveal(), &out) != nil {
		return out, fault.New(fault.Invalid, op, "%s cannot be decoded", key)
	}
	c.read.Store(path.Dir(key), out)
	return out, nil
}

// Put writes the next version of a claim if claim.Revision is still the latest one, and returns it. Errors: Conflict when another was
// written since; Unavailable also when it may have been written.
func (c *Claims) Put(ctx context.Context, claim cluster.Claim) (cluster.Claim, error) {
	op := "write the claim of " + claim.Name
	mac, err := net.ParseMAC(claim.MAC)
	if err != nil || mac.String() != claim.MAC {
		return claim, fault.New(fault.Invalid, op, "%q is not a MAC address in lower case with colons", claim.MAC)
	}
	folder := claimsPrefix + strings.ReplaceAll(claim.MAC, ":", "-") + "/"
	versions, err := c.s.back.list(ctx, folder)
	if err != nil {
		return claim, err
	}
	var latest Revision
	for _, v := range versions {
		latest = max(latest, revisionOf(v.key))
	}
	if int64(latest) != claim.Revision {
		return claim, fault.New(fault.Conflict, op, "it is at revision %d, not %d", latest, claim.Revision)
	}
	body, err := json.Marshal(claim)
	if err != nil {
		return claim, fault.Wrap(fault.Internal, op, err)
	}
	switch err := c.s.CreateObject(ctx, fmt.Sprintf("%s%012d", folder, latest+1), secrets.NewValue(body)); {
	case fault.Is(err, fault.Ambiguous):
		return claim, fault.Wrap(fault.Unavailable, op, err)
	case err != nil:
		return claim, err
	}
	c.s.prune(ctx, versions, latest+1)
	claim.Revision++
	return claim, nil
}
