package machineconfig

import (
	"bytes"
	"compress/gzip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/secrets"
)

func TestWithAddress(t *testing.T) {
	const (
		address  = "192.0.2.7"
		main     = "version: v1alpha1\nmachine:\n  type: worker\n"
		hostname = "---\napiVersion: v1alpha1\nkind: HostnameConfig\nhostname: a\n"
	)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(main)); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		config, want string
		unchanged    bool
	}{
		"no names":         {config: main + hostname, want: main + "  certSANs: [192.0.2.7]\n" + hostname},
		"other names":      {config: main + "  certSANs: [192.0.2.70]\n", want: main + "  certSANs: [192.0.2.70, 192.0.2.7]\n"},
		"compressed":       {config: packed.String(), want: main + "  certSANs: [192.0.2.7]\n"},
		"named already":    {config: main + "  certSANs: [192.0.2.7] # mine\n", want: main + "  certSANs: [192.0.2.7]\n", unchanged: true},
		"no main document": {config: hostname, want: hostname, unchanged: true},
	} {
		t.Run(name, func(t *testing.T) {
			read := func(config secrets.Value) (digest string, names, compressed bool) {
				digest, err := Digest(config)
				if err == nil {
					names, err = NamesAddress(config, address)
				}
				if err != nil {
					t.Fatal(err)
				}
				return digest, names, bytes.HasPrefix(config.Reveal(), packed.Bytes()[:2])
			}
			config := secrets.NewValue([]byte(tc.config))
			out, err := WithAddress(config, address)
			if err != nil {
				t.Fatal(err)
			}
			_, named, wasCompressed := read(config)
			wanted, _, _ := read(secrets.NewValue([]byte(tc.want)))
			digest, names, compressed := read(out)
			want := []any{wanted, name == "named already", name != "no main document", wasCompressed, tc.unchanged}
			if diff := cmp.Diff(want, []any{digest, named, names, compressed, string(out.Reveal()) == tc.config}); diff != "" {
				t.Errorf("digest, named before, named after, compressed, unchanged (-want +got):\n%s", diff)
			}
		})
	}
}
