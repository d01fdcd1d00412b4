package input

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// confusables are characters that word processors, web pages and input methods write instead of ASCII
// ones. People hardly see the difference, and programs do not accept them.
var confusables = map[rune]struct{ name, write string }{
	'\u2018': {"the curly quote ‘", "'"}, '\u2019': {"the curly quote ’", "'"}, '\u201a': {"the curly quote ‚", "'"},
	'\u201c': {"the curly quote “", `"`}, '\u201d': {"the curly quote ”", `"`}, '\u201e': {"the curly quote „", `"`},
	'\u00ab': {"the quote «", `"`}, '\u00bb': {"the quote »", `"`},
	'\u2010': {"the hyphen ‐", "-"}, '\u2011': {"a no-break hyphen", "-"}, '\u2012': {"the dash ‒", "-"},
	'\u2013': {"the en dash –", "-"}, '\u2014': {"the em dash —", "-"}, '\u2212': {"the minus sign −", "-"},
	'\u2026': {"the ellipsis …", "..."}, '\u2044': {"the fraction slash ⁄", "/"}, '\u00d7': {"the multiplication sign ×", "x"},
	'\u00ad': {"a soft hyphen", ""}, '\u200b': {"a zero-width space", ""}, '\u200c': {"a zero-width non-joiner", ""},
	'\u200d': {"a zero-width joiner", ""}, '\u2060': {"a word joiner", ""}, '\ufeff': {"a byte-order mark", ""},
	'\u200e': {"a left-to-right mark", ""}, '\u200f': {"a right-to-left mark", ""},
	'\u00a0': {"a no-break space", " "}, '\u202f': {"a narrow no-break space", " "}, '\u3000': {"an ideographic space", " "},
}

// OddCharacter names the first character of s that was written instead of an ASCII one, and what to
// write; "" when there is none.
func OddCharacter(s string) string {
	for _, r := range s {
		if r < 0x80 {
			continue
		}
		odd, ok := confusables[r]
		switch {
		case r >= '\uff01' && r <= '\uff5e':
			odd.name, odd.write, ok = "the full-width "+string(r), string(r-0xfee0), true
		case !ok && unicode.IsSpace(r):
			odd.name, odd.write, ok = "an odd space", " ", true
		}
		if !ok {
			continue
		}
		switch odd.write {
		case "":
			return DescribeCharacter(r, odd.name) + "; delete it"
		case " ":
			return DescribeCharacter(r, odd.name) + "; write an ordinary one"
		}
		return DescribeCharacter(r, odd.name) + "; write " + odd.write
	}
	return ""
}

// Invisible reports whether a character at the beginning or end of a text cannot be seen.
func Invisible(r rune) bool {
	odd, ok := confusables[r]
	return unicode.IsSpace(r) || ok && (odd.write == "" || odd.write == " ")
}

// Trim removes spaces of all kinds, and other invisible characters, around a text.
func Trim(s string) string { return strings.TrimFunc(s, Invisible) }

var (
	placeholder = regexp.MustCompile(`\$\{[^}]*\}|\{\{.*\}\}|%[A-Z][A-Z0-9_]*%|\$\([^)]*\)`)
	inBrackets  = regexp.MustCompile(`<[^<>]+>`)
	// bracketed is narrower, for texts in which < and > may compare: a < 1 && b > 2, or a<1,b>2.
	bracketed   = regexp.MustCompile(`^<[^<>]+>$|<[^<>\s&|?,()=][^<>&|?,()=]*>`)
	variableUse = regexp.MustCompile(`\$[A-Za-z_]`)
	toBeFilled  = regexp.MustCompile(`(?:^|[^A-Z])(?:CHANGE|REPLACE|FILL)[-_ ]?ME(?:[^A-Z]|$)|^(?:TODO|FIXME|TBD|XXX+|\.\.\.|…)$`)
)

// PlaceholderProblem says that a text contains a placeholder, "" when it does not. With word, placeholders such as
// CHANGEME and $NAME count, too.
func PlaceholderProblem(s string, word bool) string {
	switch {
	case strings.HasPrefix(s, "env:$"):
		return "names a variable with a $; write its name alone: env:NAME"
	case placeholder.MatchString(s), bracketed.MatchString(s), word && (inBrackets.MatchString(s) || variableUse.MatchString(s) || toBeFilled.MatchString(s)):
		return "is a placeholder that was never filled in: write the value itself, since Ichor replaces no variables in files"
	}
	return ""
}

// BadWord says what is wrong with a name or reference that contains confusable characters or a
// placeholder, "" when nothing is. It repeats nothing of s but the character.
func BadWord(s string) string {
	if why := PlaceholderProblem(s, true); why != "" {
		return why
	}
	first, last := firstAndLast(s)
	if quoteMark(first) && quoteMark(last) {
		return fmt.Sprintf("is in curly quotes (%c and %c); write straight ones (\") or none", first, last)
	}
	if odd := OddCharacter(s); odd != "" {
		return "has " + odd
	}
	if strings.Contains(s, " //") {
		return "has // behind it; a comment begins with #"
	}
	return ""
}

func firstAndLast(s string) (first, last rune) {
	for i, r := range s {
		if i == 0 {
			first = r
		}
		last = r
	}
	return first, last
}

func quoteMark(r rune) bool {
	write := confusables[r].write
	return write == `"` || write == "'"
}
