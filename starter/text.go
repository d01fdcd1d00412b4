package starter

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// labelled is a value after its label; empty without a value.
func labelled(label, value string) string { return onlyIf(value != "", label+" "+value) }

func onlyIf(condition bool, text string) string {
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

func yamlScalar(text string) string {
	if plainYAML.MatchString(text) && !slices.Contains(yamlKeywords, text) {
		return text
	}
	return strconv.Quote(text)
}

// answerWords splits a list at commas and white space.
func answerWords(answer string) []string { return strings.Fields(strings.ReplaceAll(answer, ",", " ")) }
