package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The offices from which administrators reach the cluster. One edit exchanges them.
const (
	office    = "127.0.0.8"
	newOffice = "127.0.0.9"
)

// edit is a change of the cluster's file.
type edit struct {
	what string
	// texts are pairs: lines of the file, and those that take their place.
	texts []string
	flags []string // of ichor plan and ichor apply
}

// edits are the changes of the file, in order.
func edits(cloud string) []edit {
	flavor, doubled, small := "flex-8-4", "flex-16-8", "flex-4-2"
	if cloud == "aws" {
		flavor, doubled, small = "m6i.xlarge", "m6i.2xlarge", "m6i.large"
	}
	groups, worker := "  nodeGroups:\n", "    - name: worker\n      flavor: "
	more := groups + "    - name: batch\n      flavor: " + small + "\n      min: 1\n      max: 2\n"
	return []edit{
		{what: "another node group", texts: []string{groups, more}},
		{what: "machines twice as large", texts: []string{worker + flavor, worker + doubled}},
		{
			what: "the office has another address", texts: []string{"- " + office + "/32", "- " + newOffice + "/32"},
			flags: []string{"--single-control-plane"},
		},
		{what: "three control planes instead of one", texts: []string{"replicas: 1", "replicas: 3"}},
		{what: "new versions", texts: []string{"version: v1.13.9", "version: " + toTalos, "version: v1.35.2", "version: " + toKubernetes}},
		{what: "without the node group", texts: []string{more, groups}},
	}
}

// firstFile writes the file with which the cluster is made: the example with one control plane, and with an office.
func (d demo) firstFile(path string) error {
	body, err := os.ReadFile(filepath.Join(d.root, d.spec))
	if err != nil {
		return err
	}
	_, text, _ := strings.Cut(string(body), "apiVersion:") // the comment before it is about another demonstration
	if err := os.WriteFile(path, []byte("apiVersion:"+text), 0o600); err != nil {
		return err
	}
	_, err = edit{texts: []string{"- 127.0.0.0/8", "- 127.0.0.1/32\n      - " + office + "/32", "replicas: 3", "replicas: 1"}}.save(path)
	return err
}

// save changes the file, and returns the lines that differ.
func (e edit) save(path string) (string, error) {
	body, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	text, diff := string(body), ""
	for i := 0; i < len(e.texts); i += 2 {
		was, is := e.texts[i], e.texts[i+1]
		if n := strings.Count(text, was); n != 1 {
			return "", fmt.Errorf("%s has %d times %q, want it once", path, n, was)
		}
		text = strings.Replace(text, was, is, 1)
		diff += onlyIn(was, is, "- ") + onlyIn(is, was, "+ ")
	}
	return diff, os.WriteFile(path, []byte(text), 0o600)
}

// onlyIn returns the lines of a text that another one lacks, with a sign.
func onlyIn(text, other, sign string) string {
	out := ""
	for line := range strings.Lines(text) {
		if line = strings.TrimSuffix(line, "\n"); !strings.Contains("\n"+other+"\n", "\n"+line+"\n") {
			out += "  " + sign + line + "\n"
		}
	}
	return out
}
