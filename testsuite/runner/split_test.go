//go:build systems

package main

import (
	"regexp"
	"testing"
)

const halved = `package halved

import (
	"os"
	"testing"
)

func TestA(t *testing.T)           { t.Log("process", os.Getpid()); t.Run("left_out", func(t *testing.T) { t.Fail() }) }
func TestAB(t *testing.T)          { t.Log("process", os.Getpid()) }
func TestFirstFails(t *testing.T)  { t.Error("first cause") }
func TestSecondFails(t *testing.T) { t.Error("second cause") }
func TestFirstExits(t *testing.T)  { os.Exit(2) }
func TestSecondExits(t *testing.T) { os.Exit(2) }
`

func TestSplit(t *testing.T) {
	t.Parallel()
	c := newCheckout(t, map[string]string{"halved/halved_test.go": halved})
	run := func(ok bool, tests, want string) string {
		t.Helper()
		return c.expect(ok, want, runner, "-v", "-split=halved", "--", "-vet=off", "-skip=/left_out", "-run="+tests, "./halved")
	}
	if by := regexp.MustCompile(`process \d+`).FindAllString(run(true, "TestA", "2 passed, 0 failed, 0 skipped"), -1); len(by) != 2 || by[0] == by[1] {
		t.Errorf("the tests ran in %q", by)
	}
	run(true, "TestAB", "1 passed, 0 failed, 0 skipped")
	run(false, "Nothing", "no test ran")
	run(false, "TestA|FirstFails", `(?s)first cause.*2 passed, 1 failed`)
	run(false, "TestA|SecondFails", `(?s)second cause.*2 passed, 1 failed`)
	run(false, "FirstFails|SecondExits", "failed outside its tests")
	run(false, "FirstExits|SecondFails", "failed outside its tests")
}
