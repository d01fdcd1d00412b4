package local

import (
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// CodecKeysVariable is the environment variable that Config.CodecKeys is saved from.
const CodecKeysVariable = "ICHOR_CODEC_KEYS"

// CheckKeys refuses keys that cannot read what the previous configuration has written. Call it only if clusters may exist. storeErr is the
// error of reading the store with c, and replace has the names of the variables that the user replaces on purpose. Error: Conflict.
func (c *Config) CheckKeys(previous *Config, storeErr error, replace []string) error {
	const op = "start the local installation"
	if previous == nil {
		return nil
	}
	if storeErr != nil && c.StoreKey != previous.StoreKey { // neither is shown, since the URL may contain the key
		return fault.New(fault.Conflict, op, "the saved store key is not replaced, since the store could not be read with the new one (%v). "+
			"If the new key is right, try again with access to the store. Otherwise remove store-key from your flags and your configuration file, "+
			"and run: %s", storeErr, remedy.KeepStoreKey())
	}
	saved, wanted := keyReferences(previous.CodecKeys), keyReferences(c.CodecKeys)
	removed := slices.DeleteFunc(slices.Clone(saved), func(ref string) bool { return slices.Contains(wanted, ref) })
	if len(removed) == 0 || slices.Contains(replace, CodecKeysVariable) {
		return nil
	}
	// The saved order stays, since the first key encrypts.
	added := slices.DeleteFunc(wanted, func(ref string) bool { return slices.Contains(saved, ref) })
	return fault.New(fault.Conflict, op, "your codec keys lack %s, which the workflow histories of your clusters may need. "+
		"Run: %s. If no history needs it, run: %s",
		strings.Join(removed, ","), remedy.KeepCodecKeys(slices.Concat(saved, added)), remedy.SaveVariables(CodecKeysVariable))
}

func keyReferences(list string) []string {
	refs := strings.Split(list, ",")
	for i, ref := range refs {
		refs[i] = strings.TrimSpace(ref)
	}
	return slices.DeleteFunc(refs, func(ref string) bool { return ref == "" })
}
