package wire

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// ShownFields limits the fields that are named for an object.
const ShownFields = 5

// MostNames limits each list of names in a result.
const MostNames = 50

// FirstOf returns the beginning of a list, and as its last element the number of omitted ones.
func FirstOf(list []string, most int) []string {
	if len(list) <= most {
		return list
	}
	return append(slices.Clone(list[:most]), fmt.Sprintf("and %d more", len(list)-most))
}

// Limits of a diff in a history: together at most about 500 KiB, far less in practice.
const (
	MostObjects = 100
	MostFields  = 20
	MostRunes   = 240
)

func boundedTexts(list []string) []string {
	list = slices.Clone(FirstOf(list, MostFields))
	for i := range list {
		list[i] = Clip(list[i])
	}
	return list
}

// Clip limits the length of a text from outside.
func Clip(s string) string { return fault.ClipRunes(s, MostRunes) }

// Listed joins names for a message.
func Listed(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}
