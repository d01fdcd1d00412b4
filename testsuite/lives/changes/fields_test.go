package changes

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// fieldCase is a change of one field. Lists of providers have spaces between.
type fieldCase struct {
	field, to string
	// flags are further ones of ichor init, and from has lines for initial.set, without which the change is not possible or not visible.
	flags, from, fromOnAWS string
	// also has lines that must change with the field. prepare comes before the change.
	also    string
	prepare func(*lives.Initial)
	// refused are the providers that lack the field. With only, the case is for no others. On quick, make test runs it.
	refused, only, quick string
	// says is a text of the result, beside the numbers of nodes.
	says string
	// has reports whether the world has the change.
	has func(*lives.Initial) bool
	// acts takes its place for a field that decides what Ichor does later: it gives the occasion, and looks.
	acts func(*lives.Initial) bool
	// undo takes the change back, which must be drift with a text, except on the providers that are blind to it.
	undo         world.Layer
	drift, blind string
}

// TestFields changes each changeable field on each provider, and judges by the world. It runs a few cases unless FIELDS=all is set.
func TestFields(t *testing.T) {
	cases, fields := fieldCases(), plan.ChangeableFields()
	for field, checks := range fields {
		if len(checks) == 0 {
			t.Errorf("say in internal/model/plan/spec_fields.go how spec.%s is seen", field)
		}
		covers := func(c fieldCase) bool {
			return c.field == field && c.only == "" && (c.undo != 0 || slices.Contains(checks, plan.CheckRecord) || c.blind != "")
		}
		if !slices.ContainsFunc(cases, covers) {
			t.Errorf("no case changes spec.%s on all providers, and undoes that", field)
		}
	}
	for _, p := range []lives.InitCloud{lives.InitCloudscale, lives.InitAWS, lives.InitPool} {
		for _, c := range cases {
			if c.quick == p.Name || os.Getenv("FIELDS") == "all" && (c.only == "" || strings.Contains(c.only, p.Name)) {
				t.Run(p.Name+"/"+strings.ReplaceAll(c.field, "[]", ""), func(t *testing.T) { lives.FromInit(t, p, c.flags, c.tell) })
			}
		}
	}
}

func (c fieldCase) tell(s *lives.Initial) {
	refused := strings.Contains(c.refused, s.Cloud.Name)
	if s.Set(c.from); s.Cloud == lives.InitAWS {
		s.Set(c.fromOnAWS)
	}
	s.Exits(0, lives.ApplyInitial)
	if c.prepare != nil {
		c.prepare(s)
	}
	if !refused && c.has != nil && c.has(s) {
		s.T.Fatal("the world has it before the change")
	}
	undo, before, events := s.World.Remember(), s.Of(""), len(s.World.Events())
	s.Set(c.field + ": " + c.to + "\n" + c.also)
	if refused {
		name := c.field[strings.LastIndex(c.field, ".")+1:]
		if strings.HasPrefix(c.field, "iam.") { // the whole section is refused
			name = "spec.iam"
		}
		s.Exits(lives.ExitInvalid, lives.ApplyInitial, name)
		if did := s.World.Events()[events:]; len(did) > 0 {
			s.T.Fatalf("it is refused after %v", did)
		}
		return
	}
	wantSummary(s, s.Exits(0, lives.ApplyInitial, c.says), before)
	if c.has != nil && !c.has(s) {
		s.T.Fatal("apply has succeeded, and the world lacks the change")
	}
	s.WantNoDrift()
	if c.has == nil && !c.acts(s) {
		s.T.Fatal("Ichor does not act by the new value")
	}
	if c.undo == 0 || strings.Contains(c.blind, s.Cloud.Name) {
		return
	}
	if undo(c.undo); c.has(s) {
		s.T.Fatal("the change is not undone")
	}
	if by, row := correctsDrift(s, c.drift), plan.ChangeableFields()[c.field]; !slices.Contains(row, by) {
		s.T.Errorf("the check %q has found it, and internal/model/plan/spec_fields.go names %v", by, row)
	}
	if !c.has(s) {
		s.T.Fatal("no drift is left, and the world lacks the change")
	}
}

// wantSummary wants the result of a change to count what has happened to the machines from before it, and nothing else.
func wantSummary(s *lives.Initial, out string, before []world.Machine) {
	s.T.Helper()
	const replaced, upgraded, configured = "replaced", "upgraded", "a new machine config"
	did, now := map[string]int{}, s.Of("")
	for _, was := range before {
		switch i := slices.IndexFunc(now, func(m world.Machine) bool { return m.ID == was.ID }); {
		case i < 0:
			did[replaced]++
		case now[i].Talos != was.Talos || now[i].Schematic != was.Schematic || now[i].Kubelet != was.Kubelet:
			did[upgraded]++
		case now[i].Config != was.Config && !strings.Contains(out, "kine has new settings on"):
			did[configured]++
		}
	}
	did[replaced] -= max(len(before)-len(now), 0)
	_, summary, _ := strings.Cut(out, `Cluster "demo": `)
	plain := strings.NewReplacer("nodes were", "node", "node was", "node", "nodes got", "node", "node got", "node").Replace(summary)
	for _, kind := range []string{replaced, upgraded, configured} {
		n := did[kind]
		if summary == "" || strings.Contains(plain, fmt.Sprint(n, " node ", kind)) != (n > 0) || n == 0 && strings.Contains(plain, "node "+kind) {
			s.T.Errorf("the world has seen %v, and the result is:\n%s", did, out)
			return
		}
	}
}
