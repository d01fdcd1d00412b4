package server

import (
	"context"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
)

// recordAccessTimeout ends an attempt that hangs, since the file is not read meanwhile.
const recordAccessTimeout = time.Minute

func (s *Server) reloadAccess(ctx context.Context) error {
	return s.c.Access.Reload(ctx, s.recordAccess)
}

// recordAccess is an access.Recorder. The issuer and its claim decide whom the grants mean.
func (s *Server) recordAccess(ctx context.Context, digest string, f access.File) error {
	ctx, cancel := context.WithTimeout(ctx, recordAccessTimeout)
	defer cancel()
	detail := ops.Details("sha256 "+digest, phrase.Count(len(f.Grants), "grant"), ops.Part("issuer", s.c.Issuer), ops.Part("client", s.c.ClientID),
		ops.Part("groups claim", s.c.GroupsClaim))
	if err := s.trail.RecordGrants(ctx, detail); err != nil {
		return fmt.Errorf("new grants need an entry in the audit trail; check that the server can write to its store: %w", err)
	}
	return nil
}
