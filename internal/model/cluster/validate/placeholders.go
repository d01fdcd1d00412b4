package validate

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// sampleUUIDs are left in firmware by many makers; the first two are one value in both byte orders.
	sampleUUIDs = []string{"03000200-0400-0500-0006-000700080009", "00020003-0004-0005-0006-000700080009", "12345678-1234-5678-90ab-cddeefaabbcc"}
	// sampleSerial matches their placeholders for serial numbers, in lower case and without punctuation.
	sampleSerial = regexp.MustCompile(`^(0*|f+|x+|0?1234567(8|89|890)?|na|none|null|oem|empty|unknown|invalid|undefined|default(string)?|` +
		`not(specified|applicable|available|set|present)|tobefilled.*|.*serial(number|num|no)?)$`)
	notAlphanumeric = regexp.MustCompile(`[^\pL\pN]`)
)

// PlausibleUUID returns a UUID in lower case, or nothing for one that the maker has not set.
func PlausibleUUID(uuid string) string {
	uuid = strings.ToLower(uuid)
	if !uuidForm.MatchString(uuid) || strings.Trim(uuid, "0f-") == "" || strings.Trim(uuid, uuid[:1]+"-") == "" || slices.Contains(sampleUUIDs, uuid) {
		return ""
	}
	return uuid
}

// PlausibleSerial returns a serial number, or nothing for a placeholder.
func PlausibleSerial(serial string) string {
	if sampleSerial.MatchString(notAlphanumeric.ReplaceAllString(strings.ToLower(serial), "")) {
		return ""
	}
	return serial
}
