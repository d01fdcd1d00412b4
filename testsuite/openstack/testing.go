package openstack

import (
	"context"
	"testing"
)

// ForTest returns the OpenStack that Variable names.
func ForTest(t testing.TB) *Cloud {
	t.Helper()
	c, err := Attach("")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// ProjectForTest creates a project that is removed when the test ends.
func (c *Cloud) ProjectForTest(t testing.TB, o ProjectOptions) *Project {
	t.Helper()
	p, err := c.NewProject(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Remove(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return p
}
