package fault

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

func TestProve(t *testing.T) {
	dead := Proof{Statement: "etcd has no leader", Source: "a", Answer: Yes}
	alive := Proof{Statement: "etcd has no leader", Source: "b", Answer: No}.Advising("run: %s", remedy.Status("demo"))
	silent := Proof{Statement: "etcd has no leader", Source: "c", Detail: "open port 50000"}
	if got := RemedyOf(Prove("restore", silent, alive)); got != remedy.Status("demo") {
		t.Errorf("the remedy is %q", got)
	}
	for _, tc := range []struct {
		name   string
		proofs []Proof
		kind   Kind
		text   string
	}{
		{"nothing was asked", nil, Unsafe, "restore: no precondition was verified"},
		{"all say so", []Proof{dead, dead}, "", ""},
		{
			"one says otherwise",
			[]Proof{silent, alive, dead},
			Unsafe, "restore: precondition failed: according to b, it is not true that etcd has no leader. run: ichor status demo",
		},
		{
			"one is silent",
			[]Proof{dead, silent},
			Unavailable,
			"restore: c is unreachable, so Ichor cannot verify that etcd has no leader. open port 50000",
		},
		{
			"an answer of no kind",
			[]Proof{{Statement: "x", Source: "d", Answer: 7}},
			Unavailable,
			"restore: d is unreachable, so Ichor cannot verify that x",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			err := Prove("restore", tc.proofs...)
			if KindOf(err) != tc.kind || err != nil && err.Error() != tc.text {
				t.Errorf("got %v (%s), want %s (%s)", err, KindOf(err), tc.text, tc.kind)
			}
		})
	}
}

// Whatever else was answered, taking one Yes away refuses.
func TestProveNeedsEveryAnswer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		proofs := make([]Proof, rapid.IntRange(1, 6).Draw(t, "count"))
		for i := range proofs {
			proofs[i].Answer = Yes
		}
		if err := Prove("x", proofs...); err != nil {
			t.Fatal(err)
		}
		proofs[rapid.IntRange(0, len(proofs)-1).Draw(t, "taken away")].Answer = rapid.SampledFrom([]Answer{NoAnswer, No}).Draw(t, "answer")
		if Prove("x", proofs...) == nil {
			t.Fatal("it went on without an answer")
		}
	})
}
