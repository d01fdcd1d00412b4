package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLimitsHaveBoundedMemory(t *testing.T) {
	b := &buckets{burst: 1}
	b.allow("busy")
	for i := range 3 * mostRemembered {
		if b.allow(fmt.Sprint(i)); i%1000 == 0 && b.allow("busy") {
			t.Fatal("a key in use was forgotten")
		}
	}
	if n := len(b.all.now) + len(b.all.before); n > 2*mostRemembered {
		t.Errorf("it remembers %d keys", n)
	}
}

func TestOpenRequestsAreLimited(t *testing.T) {
	l, r := newLimits(), httptest.NewRequest(http.MethodPost, "/", nil)
	var leave func()
	for range openPerPerson {
		leave, _ = l.enter(r, "ann")
	}
	if _, err := l.enter(r, "ann"); statusOf(err) != http.StatusTooManyRequests {
		t.Errorf("one more than the limit gets %v", err)
	}
	leave()
	for _, person := range []string{"ann", "bob"} {
		if _, err := l.enter(r, person); err != nil {
			t.Errorf("%s: %v", person, err)
		}
	}
}
