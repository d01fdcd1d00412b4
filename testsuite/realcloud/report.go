package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"
)

// secretVariable matches the names of variables with credentials.
var secretVariable = regexp.MustCompile(`TOKEN|SECRET|KEY|PASSWORD`)

// withoutSecrets hides the credentials of the environment and of its clouds.yaml, which an answer of a cloud or of a proxy may repeat. Ichor's
// commands print no secrets of a cluster, and a run never asks for a kubeconfig or a talosconfig.
func withoutSecrets(text string) string {
	for _, pair := range append(os.Environ(), openStackSecrets()...) {
		name, value, _ := strings.Cut(pair, "=")
		if value = strings.TrimSpace(value); len(value) >= 8 && secretVariable.MatchString(name) {
			text = strings.ReplaceAll(text, value, "["+name+"]")
		}
	}
	return text
}

func (s step) result() string {
	switch {
	case s.Took == 0:
		return "killed"
	case s.Error == errInterrupted.Error():
		return s.Error
	case s.Error != "":
		return "failed"
	}
	return "passed"
}

// summary is a table of the steps.
func (r *run) summary() string {
	const row = "| %-40s | %-19s | %8s | %-11s |\n"
	text := fmt.Sprintf(row, "Step", "Began (UTC)", "Took", "Result") + fmt.Sprintf(row, "---", "---", "---", "---")
	for _, s := range r.Steps {
		text += fmt.Sprintf(row, s.Name, s.Began.Format(time.DateTime), s.Took.Round(time.Second), s.result())
	}
	return text
}

// writeReport writes Markdown beside the run's folder, and returns the file's name.
func (r *run) writeReport() (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "# make real-cloud CLOUD=%s\n\n%s, %s, %s/%s\n\n%s",
		r.Cloud.Provider, r.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH, r.summary())
	section := func(title, text string) {
		fmt.Fprintf(&b, "\n## %s\n\n```text\n%s\n```\n", title, strings.TrimSpace(text))
	}
	section("Plan", r.Plan)
	spec, err := os.ReadFile(r.path(specFile))
	if err != nil {
		return "", err
	}
	section("Spec", string(spec))
	for _, s := range r.Steps {
		section(s.Name+": "+s.result(), s.Output+"\n"+s.Error)
	}
	file := filepath.Join(filepath.Dir(r.dir), r.Name+".md")
	return file, os.WriteFile(file, []byte(b.String()), 0o600)
}
