package server

import (
	"context"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// Refusal returns what a page says to a person about a button.
func (s *Server) Refusal(ctx context.Context, p access.Person, a report.Action, shrinks bool) string {
	if refusal := s.visitorOf(signin.Session{Person: p}).refusals(ctx); refusal != nil {
		return refusal(a, shrinks)
	}
	return ""
}
