package audit

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/access"
)

// Grants is the action of a server that puts another access file into effect.
const Grants access.Action = "grants"

// RecordGrants writes that the grants which detail describes take effect, unless they are the last that any server has written. Safe to
// repeat, also at the same time.
func (t *Trail) RecordGrants(ctx context.Context, detail string) error {
	version, err := t.versionOfGrants(ctx, digest(detail))
	if err != nil {
		return err
	}
	e := Entry{Actor: Actor{User: "server", Via: ViaServer}, Action: Grants, Detail: detail, RequestID: fmt.Sprint(version)}
	_, err = t.Do(ctx, e, func(Entry) (Run, error) { return Run{}, nil })
	return err
}

// versionOfGrants returns the newest version if it has this digest, and otherwise adds one. So a return to earlier grants is a change, too.
func (t *Trail) versionOfGrants(ctx context.Context, want string) (int, error) {
	keys, err := t.objects.List(ctx, grantsFolder)
	if err != nil {
		return 0, err
	}
	const format = grantsFolder + "%09d"
	version := 1
	if len(keys) > 0 {
		_, _ = fmt.Sscanf(slices.Max(keys), format, &version) // after another name, the search begins with the first
	}
	for ; ; version++ {
		key, have := fmt.Sprintf(format, version), ""
		if _, err := t.objects.ensure(ctx, key, want); err != nil {
			return 0, err
		}
		// A damaged version must not keep the former grants in effect.
		if err := t.objects.read(ctx, key, &have); have == want || err != nil && !fault.Is(err, fault.Invalid) {
			return version, err
		}
	}
}
