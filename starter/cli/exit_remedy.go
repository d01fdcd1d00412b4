package cli

import (
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// WithOwnFile puts the command's spec file and strategy flags into advice to apply a spec, since workers know neither.
func (ui *Terminal) WithOwnFile(text string) string {
	if ui.SpecFile == "" || ui.SpecFile == "-" || ui.IsStrategy {
		return text
	}
	return strings.ReplaceAll(text, string(remedy.ApplyEdited(remedy.File)), string(remedy.ApplyEdited(ui.SpecFile, ui.StrategyWords...)))
}

// errorDocument is an error in JSON.
func (ui *Terminal) errorDocument(err error, code int) map[string]any {
	e := map[string]any{"error": ui.WithOwnFile(strings.TrimSpace(err.Error())), "exitCode": code}
	f := report.FailureOf(err)
	for key, value := range map[string]string{"kind": string(f.Kind), "remedy": ui.WithOwnFile(string(f.Remedy)), "requestID": f.RequestID} {
		if value != "" {
			e[key] = value
		}
	}
	return e
}
