package stack

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/promise"
)

// wantNoCrash fails the test for each log of one of our programs, commands included, with a panic or a data race.
func (s *Stack) wantNoCrash(t testing.TB) {
	t.Helper()
	logs, err := os.ReadDir(filepath.Dir(s.log("any")))
	if err != nil {
		t.Errorf("look for panics: %v", err)
	}
	for _, file := range logs {
		name, ok := strings.CutSuffix(file.Name(), ".log")
		if !ok || s.foreign(name) {
			continue
		}
		WantNoCrashIn(t, s.log(name))
	}
}

// WantNoCrashIn fails the test if the log file of one of our programs has a panic or a data race.
func WantNoCrashIn(t testing.TB, log string) {
	t.Helper()
	text, err := os.ReadFile(log)
	if err != nil {
		t.Errorf("look for panics: %v", err)
	}
	if trace := firstCrash(string(text)); trace != "" {
		promise.NoPanic.Errorf(t, "%s has a panic or a data race:\n%s", filepath.Base(log), trace)
	}
}

// foreign reports whether a log is that of a program of others: one of bin/tools, or the Cluster Autoscaler.
func (s *Stack) foreign(log string) bool {
	_, err := os.Stat(s.tool(log))
	return err == nil || log == "autoscaler"
}

// traceLines limits how much of the runtime's report is shown. The goroutines at fault come first.
const traceLines = 100

// firstCrash returns the first panic or data race in a log with its trace, or "".
//
// Vendor text: Go's runtime, net/http and Temporal's SDK report these in no other way. The runtime begins a line with
// its report; elsewhere in a line it is a quotation, such as devcloud's of a kube-apiserver. The dump after SIGQUIT has
// another beginning.
func firstCrash(log string) string {
	fatal := []string{"panic: ", "fatal error: ", "WARNING: DATA RACE"}
	recovered := []string{
		`"Workflow panic"`, `"Workflow task processing panic."`, `"Activity panic."`, `"LocalActivity panic."`, `"Unhandled panic."`,
		"query handler panic: ", "update validator panic: ", // the SDK tells only the caller
		"http: panic serving ", "http2: panic serving ",
		`"a handler panicked"`, // ichor-grpcprovider
	}
	// The SDK logs these as panics of a workflow, although its code is right.
	harmless := []string{
		"[TMPRL1101]", // it got no processor for a second
		// A query rebuilt it while its history grew, so the SDK did not mark a command as sent: temporalio/sdk-go#755.
		// Only that query fails. A real replay marks every command, and nondeterminism has other texts.
		"state=Created, isDone()=false, history=[Created]",
	}
	lines := strings.Split(log, "\n")
	for i, line := range lines {
		has := func(text string) bool { return strings.Contains(line, text) }
		switch {
		case slices.ContainsFunc(fatal, func(text string) bool { return strings.HasPrefix(line, text) }):
			return strings.Join(lines[i:min(len(lines), i+traceLines)], "\n")
		case slices.ContainsFunc(recovered, has) && !slices.ContainsFunc(harmless, has):
			return strings.NewReplacer(`\n`, "\n", `\t`, "\t").Replace(line) // slog quotes the trace
		}
	}
	return ""
}
