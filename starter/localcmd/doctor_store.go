package localcmd

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// storeHealth writes to the store, and reads its objects.
func (e *doctor) storeHealth(ctx context.Context, st *store.Store) {
	switch err := st.Probe(ctx, "doctor"); {
	case fault.Is(err, fault.Unauthorized):
		e.unknown("writes to the store", "not checked: this user may only read it")
	case err != nil:
		e.problem("writes to the store", err.Error(), "if its disk or bucket is full, free some space; nothing can be changed or backed up until then")
	}
	damaged, err := st.Maintenance().Check(ctx)
	for _, d := range damaged {
		detail := d.Key + " is damaged"
		if d.Missing {
			detail = d.Key + " is missing"
		} else if d.Copied {
			detail += "; Ichor reads its copy meanwhile"
		}
		e.problem("objects of the store", detail, remedy.RepairStore())
	}
	if err != nil {
		e.problem("objects of the store", err.Error(), "")
	}
}
