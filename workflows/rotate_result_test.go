package workflows

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// The result names all that was not replaced, with what it leaves open.
func TestRotateNamesWhatStaysOpen(t *testing.T) {
	out, err := newRotating().run(t, api.RotateInput{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"talos-ca": false, "kubernetes-ca": true, "encryption-key": true, "etcd-ca": true, "machine-token": true} {
		at := slices.IndexFunc(out.Exposures, func(e rotationplan.Exposure) bool { return e.Name == name })
		if at >= 0 != want || want && !strings.Contains(out.Message, name+" ("+out.Exposures[at].Allows) {
			t.Errorf("%s is open: %t; %v: %s", name, want, out.Exposures, out.Message)
		}
	}
}

func TestRotateAsksForABackupOfTheStore(t *testing.T) {
	if out, err := newRotating().run(t, api.RotateInput{}); err != nil || !strings.Contains(out.Message, "back up the store now") {
		t.Errorf("%s, %v", out.Message, err)
	}
}

// A node that was joined by hand is not locked out without a word.
func TestRotateWithOtherNodes(t *testing.T) {
	works := rotate.FindOtherNodesResult{Nodes: []string{"by-hand"}, Ready: []string{"by-hand"}}
	for name, tc := range map[string]struct {
		others         rotate.FindOtherNodesResult
		in             api.RotateInput
		begun          bool
		refused, named bool
	}{
		"it works":              {others: works, refused: true},
		"as asked":              {others: works, in: api.RotateInput{LockOutOtherNodes: true}, named: true},
		"it is not Ready":       {others: rotate.FindOtherNodesResult{Nodes: works.Nodes}, named: true},
		"an unfinished one":     {others: works, begun: true, named: true},
		"only of control plane": {others: works, in: api.RotateInput{Secrets: []cluster.SecretName{cluster.EncryptionKey}}},
	} {
		r := newRotating()
		r.others = tc.others
		if tc.begun {
			r.record.Rotation = &cluster.Rotation{ID: "earlier", Secret: cluster.TalosCA}
		}
		out, err := r.run(t, tc.in)
		if tc.refused {
			if runbook.KindOf(err) != fault.Unsafe || !strings.Contains(err.Error(), "by-hand") || len(r.steps("snapshot", "begin")) > 0 {
				t.Errorf("%s: %v after %q", name, err, r.log)
			}
		} else if err != nil || strings.Contains(out.Message, "by-hand") != tc.named {
			t.Errorf("%s: %s, %v", name, out.Message, err)
		}
	}
}

func TestAdviceForOtherNodes(t *testing.T) {
	var in api.RotateInput
	var err error
	advice.Follow(t, advice.Person{
		Sees: func() string {
			r := newRotating()
			r.others = rotate.FindOtherNodesResult{Nodes: []string{"by-hand"}, Ready: []string{"by-hand"}}
			_, err = r.run(t, in)
			return fmt.Sprint(err)
		},
		Types: func(words []string) string {
			in.LockOutOtherNodes = slices.Contains(words, "--lock-out-other-nodes")
			return ""
		},
	}, "would be locked out", remedy.LockOutOtherNodes())
	if err != nil {
		t.Error(err)
	}
}

// The authority of Talos is replaced without the Kubernetes API, if the list of the nodes would decide nothing.
func TestRotateWithoutTheListOfNodes(t *testing.T) {
	for _, begun := range []bool{false, true} {
		r := newRotating()
		r.unlisted = true
		if begun {
			r.record.Rotation = &cluster.Rotation{ID: "earlier", Secret: cluster.TalosCA}
		}
		out, err := r.run(t, api.RotateInput{LockOutOtherNodes: !begun})
		if err != nil || !slices.Contains(out.Secrets, cluster.TalosCA) {
			t.Errorf("begun %t: %+v, %v", begun, out, err)
		}
	}
}
