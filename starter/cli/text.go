package cli

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Labelled is a value after its label; empty without a value.
func Labelled(label, value string) string { return OnlyIf(value != "", label+" "+value) }

// OnlyIf returns a text under a condition, and otherwise nothing.
func OnlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// plainYAML matches words and IPv4 ranges, which YAML reads as text without quotes, except for yamlKeywords.
var (
	plainYAML    = regexp.MustCompile(`^([a-z][-a-z0-9./]*|[0-9.]+/[0-9]+)$`)
	yamlKeywords = []string{"y", "n", "yes", "no", "on", "off", "true", "false", "null"}
)

// YAMLScalar returns a text as a value of YAML, quoted where that is necessary.
func YAMLScalar(text string) string {
	if plainYAML.MatchString(text) && !slices.Contains(yamlKeywords, text) {
		return text
	}
	return strconv.Quote(text)
}

// AnswerWords splits a list at commas and white space.
func AnswerWords(answer string) []string { return strings.Fields(strings.ReplaceAll(answer, ",", " ")) }
