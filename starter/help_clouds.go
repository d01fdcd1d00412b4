package starter

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/catalog"
)

// cloudWords are the parts of help texts that follow from the catalog.
type cloudWords struct {
	names, credentials        string
	regional, regionVariables string
	// saved are the variables that ichor up saves.
	saved string
}

func cloudWordsOf(clouds []catalog.Cloud) cloudWords {
	var names, own, credentials, regional, regionVariables []string
	saved := []string{"ICHOR_*"}
	for _, k := range clouds {
		if k.Pool {
			own = append(own, "or "+k.Name+" for your own")
			continue
		}
		names = append(names, k.Name)
		credentials = append(credentials, fmt.Sprintf("%q on %s", k.Defaults.Credentials, k.Title))
		if k.Regional {
			regional, regionVariables = append(regional, k.Title), append(regionVariables, k.Environment.Region...)
		}
		if prefix := k.Environment.Prefix; prefix != "" {
			saved = append(saved, prefix+"*")
		}
	}
	last := len(saved) - 1
	return cloudWords{
		names: strings.Join(append(names, own...), ", "), credentials: strings.Join(credentials, ", "),
		regional: strings.Join(regional, " and "), regionVariables: strings.Join(regionVariables, " or "),
		saved: strings.Join(saved[:last], ", ") + " and " + saved[last],
	}
}
