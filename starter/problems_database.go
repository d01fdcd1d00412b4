package starter

import (
	"fmt"
	"io"

	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/workflows/api"
)

func printDatabaseWarnings(out io.Writer, planes api.GroupStatus) {
	for _, n := range api.DatabaseWarnings(planes) {
		fmt.Fprintf(out, "\nNote: %s\n", printable(ops.Problem{What: n.What, Do: n.Do}.String()))
	}
}
