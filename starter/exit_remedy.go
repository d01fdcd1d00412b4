package starter

import (
	"strings"

	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/remedy"
)

// withOwnFile puts the command's spec file and strategy flags into advice to apply a spec, since workers know neither.
func (ui *terminal) withOwnFile(text string) string {
	if ui.specFile == "" || ui.specFile == "-" || ui.isStrategy {
		return text
	}
	return strings.ReplaceAll(text, string(remedy.ApplyEdited(remedy.File)), string(remedy.ApplyEdited(ui.specFile, ui.strategyWords...)))
}

// errorDocument is an error in JSON.
func (ui *terminal) errorDocument(err error, code int) map[string]any {
	e := map[string]any{"error": ui.withOwnFile(strings.TrimSpace(err.Error())), "exitCode": code}
	f := report.FailureOf(err)
	for key, value := range map[string]string{"kind": string(f.Kind), "remedy": ui.withOwnFile(string(f.Remedy)), "requestID": f.RequestID} {
		if value != "" {
			e[key] = value
		}
	}
	return e
}
