package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// simulatedText takes the place of the host in sections that simulate measures.
const simulatedText = "The real worker runs in simulated time, with the simulated Temporal, cloud and nodes of " +
	"[whole lives](../../testsuite/README.md#whole-lives)."

// simulate returns the figures of a test of testsuite/lives, whose size a variable sets. Simulated time exists only within a test.
func simulate[T any](ctx context.Context, name, variable string, size int) (figures T, err error) {
	dir, err := os.MkdirTemp("", "ichor-bench-")
	if err != nil {
		return figures, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	path := filepath.Join(dir, "figures")
	test := exec.CommandContext(ctx, "go", "test", "-vet=off", "-count=1", "-timeout=1h", "-run=^"+name+"$", "./testsuite/lives/...")
	test.Env = append(os.Environ(), variable+"="+strconv.Itoa(size), "FIGURES="+path)
	if out, err := test.CombinedOutput(); err != nil {
		return figures, fmt.Errorf("%s with %s=%d: %w\n%s", name, variable, size, err, out)
	}
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &figures)
	}
	return figures, err
}

// listed writes numbers as the value of a flag.
func listed(numbers []int) string {
	var out []string
	for _, n := range numbers {
		out = append(out, strconv.Itoa(n))
	}
	return strings.Join(out, ",")
}
