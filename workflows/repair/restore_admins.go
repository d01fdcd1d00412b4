package repair

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/disaster"
)

// openAndAdmit reads the record, and lets the administrators of the input in before anything asks a node. If the old control planes stay
// silent, the proof of their loss decides.
func (s *restoration) openAndAdmit(ctx workflow.Context) (err error) {
	if err := s.openRecord(ctx); err != nil {
		return err
	}
	if err := s.patches.Check(ctx); err != nil { // they are recorded when the old control planes may be stopped
		return err
	}
	if s.admins, err = disaster.NewAdministrators(ctx, s.Runbook, s.record, s.in.Admins); s.admins == nil {
		return err
	}
	s.data.Old = s.record.ControlPlanes
	if err := s.data.ProveGone(ctx); err != nil { // it knows what to do without a load balancer
		return err
	}
	if _, err := s.admins.Admit(ctx); err != nil {
		return err
	}
	rec, err := s.admins.RecordBoth(ctx)
	if err == nil {
		s.record = rec
	}
	return err
}

// admitOnWorkers reaches those through the new control planes for which there was no old one.
func (s *restoration) admitOnWorkers(ctx workflow.Context) (err error) {
	if s.admins != nil {
		_, err = s.admins.AdmitOnNodes(ctx)
	}
	return err
}
