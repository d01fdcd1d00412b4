package fault

import "strings"

// Clip shortens a text for a message to at most this many bytes, and appends an ellipsis if it did. It splits no character.
func Clip(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}
	return strings.ToValidUTF8(text[:bytes], "") + "…"
}

// ClipRunes is Clip with a limit in characters.
func ClipRunes(text string, runes int) string {
	if r := []rune(text); len(r) > runes {
		return string(r[:runes]) + "…"
	}
	return text
}
