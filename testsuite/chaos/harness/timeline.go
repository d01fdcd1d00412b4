package harness

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// timeline is everything that has happened in the account.
func (h *Harness) timeline(ctx context.Context) ([]project.Action, error) {
	var out []project.Action
	err := h.Cloud(ctx, http.MethodGet, "_devcloud/timeline", nil, &out)
	return out, err
}

// nameIn is the name of an action's resource.
func nameIn(a project.Action) string { return a.Message[strings.LastIndex(a.Message, " ")+1:] }

// Created counts all resources that were ever created, by kind.
func (h *Harness) Created(ctx context.Context) (map[string]int, error) {
	timeline, err := h.timeline(ctx)
	out := map[string]int{}
	for _, a := range timeline {
		if kind := h.cloud.creates[a.Name]; kind != "" {
			out[kind]++
		}
	}
	return out, err
}

// Launches counts how often each machine was created, by name.
func (h *Harness) Launches(ctx context.Context) (map[string]int, error) {
	timeline, err := h.timeline(ctx)
	out := map[string]int{}
	for _, a := range timeline {
		if a.Name == h.cloud.machineCreate {
			out[nameIn(a)]++
		}
	}
	return out, err
}

// ExtraCreates lists for a report which resources were created more often than the
// cluster needs since the given count, even if they were deleted afterwards.
func (h *Harness) ExtraCreates(ctx context.Context, before map[string]int) (string, error) {
	created, err := h.Created(ctx)
	if err != nil {
		return "", err
	}
	want := h.cloud.wanted(h)
	var out []string
	for kind, n := range created {
		if extra := n - before[kind] - want[kind]; extra > 0 {
			out = append(out, fmt.Sprintf("%d %s", extra, kind))
		}
	}
	slices.Sort(out)
	if len(out) == 0 {
		return "none", nil
	}
	return strings.Join(out, ", "), nil
}

// CheckNoDuplicates returns an error if two machines of one name ever existed at the
// same time. It checks clouds in which a repeated create has no second effect.
func (h *Harness) CheckNoDuplicates(ctx context.Context) error {
	if h.cloud.born == "" {
		return nil
	}
	timeline, err := h.timeline(ctx)
	if err != nil {
		return err
	}
	living := map[string]string{} // by name, which has the machine's id
	for _, a := range timeline {
		name := nameIn(a)
		switch {
		case a.Name == h.cloud.born:
			if other := living[name]; other != "" {
				return promise.NoDuplicate.Broken("%s was made as %s at %s while %s was there", name, a.Subject, a.Time.Format("15:04:05.000"), other)
			}
			living[name] = a.Subject
		case slices.Contains(h.cloud.dead, a.Name) && living[name] == a.Subject:
			delete(living, name)
		}
	}
	return nil
}
