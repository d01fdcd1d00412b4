package pages

import (
	"regexp"
	"slices"
	"strings"
)

// omitted stands for text that a page leaves out.
const omitted = "…"

// progress matches the start of a progress line: the seconds since the operation began.
var progress = regexp.MustCompile(`^ *\d+\.\ds  `)

// varying is what differs from run to run, in the order in which it is replaced.
var varying = []struct {
	pattern *regexp.Regexp
	by      string
}{
	{progress, "ELAPSED "},
	{regexp.MustCompile(`(\S) +`), "$1 "}, // columns are as wide as their values
	{regexp.MustCompile(`\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`), "ID"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[ T]\d\d:\d\d(:\d\d)?Z?|\d{8}T\d{6}(\.\d+)?Z|\b\d\d:\d\d:\d\d\b`), "TIME"},
	{regexp.MustCompile(`\b([a-z]+-(cp|general|batch))-[a-z0-9]{5}\b`), "$1-NAME"},
	{regexp.MustCompile(`\b127\.0\.0\.1:\d+|\b(127|10)\.\d+\.\d+\.\d+\b`), "ADDRESS"},
	{regexp.MustCompile(`\b[0-9a-f]{7,}\b`), "ID"},
	{regexp.MustCompile(`\b(\d+(\.\d+)?(ms|s|m|h))+\b`), "DURATION"},
	{regexp.MustCompile(`\b\d+(\.\d+)? (KiB|MiB|bytes)( \d+\b)?|\b\d+ (objects|keys)\b|\brevision \d+`), "SIZE"}, // of a backup
}

func masked(line string) string {
	for _, v := range varying {
		line = v.pattern.ReplaceAllString(line, v.by)
	}
	return strings.TrimRight(line, " ")
}

// same reports whether a line of a page, other than an omission, stands for a printed one.
func same(shown, printed string) bool {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(masked(shown)), omitted, ".*")
	return shown != omitted && regexp.MustCompile("^"+pattern+"$").MatchString(masked(printed))
}

// matches reports whether the lines of a page stand for the printed ones.
func matches(shown, printed []string) bool {
	switch {
	case len(shown) == 0:
		return len(printed) == 0
	case shown[0] == omitted:
		return matches(shown[1:], printed) || len(printed) > 0 && matches(shown, printed[1:])
	}
	return len(printed) > 0 && same(shown[0], printed[0]) && matches(shown[1:], printed[1:])
}

// settled returns the printed lines with only those progress lines that the page shows, in the page's order.
func settled(shown, printed []string) []string {
	// A command without progress lines says what it waits for if that takes long.
	printed = slices.DeleteFunc(slices.Clone(printed), func(line string) bool { return strings.HasPrefix(line, "waiting: ") })
	first := slices.IndexFunc(printed, progress.MatchString)
	if first < 0 {
		return printed
	}
	var found []string
	left := slices.Clone(printed)
	for _, line := range shown {
		if i := slices.IndexFunc(left, func(p string) bool { return progress.MatchString(p) && same(line, p) }); i >= 0 {
			found = append(found, left[i])
			left = slices.Delete(left, i, i+1)
		}
	}
	return slices.Insert(slices.DeleteFunc(left, progress.MatchString), first, found...)
}

// refreshed returns lines that match the printed ones. Lines of the page that still match stay, and so do its omissions.
func refreshed(shown, printed []string) []string {
	// common[i][j] is how many lines shown[i:] and printed[j:] have in common.
	common := make([][]int, len(shown)+1)
	for i := range slices.Backward(common) {
		common[i] = make([]int, len(printed)+1)
		for j := len(printed) - 1; j >= 0 && i < len(shown); j-- {
			if common[i][j] = max(common[i+1][j], common[i][j+1]); same(shown[i], printed[j]) {
				common[i][j] = common[i+1][j+1] + 1
			}
		}
	}
	var out []string
	var i, j, afterShown, afterPrinted int
	for i < len(shown) && j < len(printed) {
		switch {
		case same(shown[i], printed[j]):
			out = append(append(out, refreshedGap(shown[afterShown:i], printed[afterPrinted:j])...), shown[i])
			i, j = i+1, j+1
			afterShown, afterPrinted = i, j
		case common[i+1][j] >= common[i][j+1]:
			i++
		default:
			j++
		}
	}
	return append(out, refreshedGap(shown[afterShown:], printed[afterPrinted:])...)
}

// refreshedGap replaces lines of which none matches. Around an omission it shows as many lines as the page did.
func refreshedGap(shown, printed []string) []string {
	before := slices.Index(shown, omitted)
	if before < 0 {
		return printed
	}
	after := 0
	for shown[len(shown)-1-after] != omitted {
		after++
	}
	before = min(before, len(printed))
	after = min(after, len(printed)-before)
	return slices.Concat(printed[:before], []string{omitted}, printed[len(printed)-after:])
}
