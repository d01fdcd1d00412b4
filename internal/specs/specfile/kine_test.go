package specfile

import "testing"

// verdict fails for a problem that repeats the secret.
func TestAURLInPlaceOfAReferenceIsNotRepeated(t *testing.T) {
	const kine = "  datastore: kine\n  kine:\n    image: ichor-kine:v1\n"
	for text, want := range map[string]string{
		kine + "    url: " + database + "\n":                                       "spec.kine.url (line ",
		kine + "    url: env:" + database + "\n":                                   "has a URL in place of the variable's name",
		kine + "    url: file:" + database + "\n":                                  "must have an absolute path",
		kine + "    url: host=db password=" + secret + "\n":                        "is not a reference",
		kine + "    url: postgres://kine:${" + secret + "}@db/k8s\n":               "spec.kine.url (line ",
		kine + "    url: postgres://kine:" + secret + ": @db/k8s\n":                "line ",
		kine + "    url: env:URL\n    ca: " + database + "\n":                      "spec.kine.ca (line ",
		"  datastore: kine\n  kine: {url: 'env:URL', image: '" + database + "'}\n": "spec.kine.image (line ",
		"  datastore: kine\n  kine: " + database + "\n":                            "must be a mapping",
		"  datastore: " + database + "\n":                                          "must be etcd, kine or sqlite",
	} {
		if problems, _ := verdict(t, Reader{}, shortSpec+text); len(problems) > 0 {
			wantReasons(t, problems[:1], want)
		} else {
			t.Errorf("it is accepted:\n%s", text)
		}
	}
}
