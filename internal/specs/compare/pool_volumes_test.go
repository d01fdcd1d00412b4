package compare

import "testing"

func TestOnlyALargerMaxSizeGrows(t *testing.T) {
	const volume = "UserVolumeConfig[data].provisioning"
	for _, c := range []struct {
		from, to, grow string
		want           bool
	}{
		{"400GB", "1TB", "true", true},
		{"50%", "80%", "true", true},
		{"400GB", "", "true", true},
		{"400GB", "1TB", "false", false},
		{"400GB", "90GB", "true", false},
		{"", "400GB", "true", false},
		{"400GB", "10%", "true", false},
		{"-10GB", "-20GB", "true", false},
	} {
		g := groupChange{was: fields{volume + ".maxSize": {text: c.from}}, will: fields{volume + ".maxSize": {text: c.to}, volume + ".grow": {text: c.grow}}}
		if got := g.grows(volume + ".maxSize"); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}
