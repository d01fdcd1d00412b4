package cloud

import (
	"context"
	"strings"
)

// Identified is implemented by clouds that can name the account of a credential. On other clouds an
// account is identified by its credential.
type Identified interface {
	// Account returns the cloud's id of the account.
	Account(ctx context.Context) (string, error)
}

// unproven is the prefix of names for accounts that the cloud did not identify.
const unproven = "unproven-"

// UnprovenAccount returns a name for an account that the cloud did not identify. It may be another
// one than before, so a resource that is missing there may exist in the other account.
func UnprovenAccount(credential string) string { return unproven + credential }

// IsUnproven reports whether a name is from UnprovenAccount.
func IsUnproven(account string) bool { return strings.HasPrefix(account, unproven) }

// TagSpeller is implemented by clouds on which the keys of Ichor's tags differ from those in
// internal/model/cluster.
type TagSpeller interface {
	// SpellTag returns the key on this cloud.
	SpellTag(key string) string
}

// Retagger is implemented by clouds on which an earlier release has spelt the keys of tags differently. Their lists find both spellings.
type Retagger interface {
	// Retag gives the resources of the owner's cluster today's keys. It sends no request unless a list has found others, and logs its errors.
	Retag(ctx context.Context, owner Owner)
}

// TagKey returns the key of a tag as users see and write it on a cloud.
func TagKey(p Provider, key string) string {
	if s, ok := p.(TagSpeller); ok {
		return s.SpellTag(key)
	}
	return key
}
