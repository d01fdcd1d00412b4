package nodegroup

import (
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// rememberSettings notes of which settings the existing machines were made, after the group has got others.
func (l *memberList) rememberSettings(was string) {
	for _, m := range l.state.Members {
		if m.CreatedWith == "" && (m.CloudID != "" || m.Evidence.Unanswered) {
			m.CreatedWith = was
		}
		l.setCreatedWith(m, m.CreatedWith)
	}
}

// setCreatedWith notes the settings of which the machine of a member was made, unless the group still has them.
func (l *memberList) setCreatedWith(m *api.Member, settings string) {
	if settings == runbook.MachineSettings(l.in) {
		settings = ""
	}
	m.CreatedWith = settings
}
