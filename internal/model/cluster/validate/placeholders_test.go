package validate

import "testing"

func TestImplausibleIdentities(t *testing.T) {
	for _, uuid := range []string{
		"", "Not Settable", "00000000-0000-0000-0000-000000000000", "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF", "00000000-0000-0000-ffff-ffffffffffff",
		"11111111-1111-1111-1111-111111111111", "03000200-0400-0500-0006-000700080009",
	} {
		if got := PlausibleUUID(uuid); got != "" {
			t.Errorf("UUID %q is kept", got)
		}
	}
	// Some makers put a MAC address after zeros.
	if uuid := "00000000-0000-0000-0000-ac1f6b0a0b0c"; PlausibleUUID(uuid) != uuid {
		t.Errorf("UUID %q is dropped", uuid)
	}
	for _, serial := range []string{
		" ", "0", "To be filled by O.E.M.", "Default string", "Not Specified", "System Serial Number", "N/A", "0123456789", "FFFFFFFF", "....",
	} {
		if got := PlausibleSerial(serial); got != "" {
			t.Errorf("serial %q is kept", got)
		}
	}
	for _, serial := range []string{"CZ2D0F00XF", "VMware-56 4d 1a", "0001234"} {
		if PlausibleSerial(serial) != serial {
			t.Errorf("serial %q is dropped", serial)
		}
	}
}
