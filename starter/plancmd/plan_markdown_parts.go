package plancmd

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
)

const (
	// commentBytes limits a comment. GitHub takes 65,536 characters; the rest is for what a pipeline adds.
	commentBytes = 60000
	// foldedLines is the number of lines above which a part is folded.
	foldedLines = 20
)

// commentPart is a code block with a title. Only in such a block do names, values and messages stay text: elsewhere GitHub
// makes HTML, mentions and links of them.
type commentPart struct {
	// title and language are Markdown, and have no text of users.
	title, language string
	text            strings.Builder
	// open parts are never folded.
	open bool
}

func (c *commentPart) Write(p []byte) (int, error) { return c.text.Write(p) }

// line adds one line, whatever its values are.
func (c *commentPart) line(format string, values ...any) {
	fmt.Fprintln(c, phrase.Printable(fmt.Sprintf(format, values...)))
}

// comment returns a summary, which is Markdown, and the parts that have text. If they are too long, the longest are shortened.
func comment(summary string, parts ...*commentPart) string {
	for most := commentBytes; ; most -= most / 8 {
		var text strings.Builder
		text.WriteString(summary + "\n")
		for _, part := range parts {
			text.WriteString(part.markdown(most))
		}
		if text.Len() <= commentBytes {
			return text.String()
		}
	}
}

// markdown returns a part with at most so many bytes of its text, and says what it leaves out.
func (c *commentPart) markdown(most int) string {
	text := strings.Trim(c.text.String(), "\n")
	if text == "" {
		return ""
	}
	lines := strings.Split(text, "\n")
	var kept strings.Builder
	note := ""
	for i, line := range lines {
		line = phrase.Printable(line)
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			line = "    " + line // an indented fence does not end the block
		}
		if longest := most / 4; len(text) > most && len(line) > longest { // it would take the room of the others
			line = strings.ToValidUTF8(line[:longest], "") + " … (the rest of this line is left out)"
		}
		if kept.Len()+len(line) > most {
			note = fmt.Sprintf("\nOmitted to fit the comment size limit: %d of %d lines. `ichor plan -o json` has all changes.\n", len(lines)-i, len(lines))
			break
		}
		kept.WriteString(line + "\n")
	}
	block := "```" + c.language + "\n" + kept.String() + "```\n"
	switch {
	case len(lines) > foldedLines && !c.open:
		return fmt.Sprintf("\n<details><summary>%s (%d lines)</summary>\n\n%s\n</details>\n%s", c.title, len(lines), block, note)
	case c.title != "":
		return "\n**" + c.title + "**\n\n" + block + note
	}
	return "\n" + block + note
}
