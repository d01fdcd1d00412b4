package initcmd

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/workflows/api"
)

// A file that appears during the questions is not overwritten. In another folder the advised command asks nothing.
func TestInitAgainWithTheSameAnswers(t *testing.T) {
	r := &initTrial{edit: func(api.CheckAccountInput, *api.CheckAccountResult) error {
		return os.WriteFile("shop.yaml", nil, 0o600)
	}}
	_, err := r.try(t, strings.NewReader(strings.Repeat("\n", 30)), "--cloud cloudscale")
	advice.Follow(t, advice.Person{
		Sees: func() string { return fmt.Sprint(err, r.screen.String()) },
		Types: func(words []string) string {
			r = &initTrial{}
			if _, err = r.try(t, nil, strings.Join(words[3:], " ")); err != nil {
				t.Fatal(err)
			}
			return writtenSpec(t)
		},
	}, "To try again", remedy.InitAgain("shop", r.answers...))
}
