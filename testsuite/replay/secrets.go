package replay

// PlantedSecrets are used while histories are recorded, by the field in which each is passed. They are
// constants, so that TestHistoriesHoldNoSecrets can search for them, and give access to nothing.
var PlantedSecrets = map[string]string{
	"the credentials":                "recorded-canary-credentials",
	"the credentials' session token": "recorded-canary-session-token",
	"a secret from the environment":  "recorded-canary-environment",
	"an inline patch":                "recorded-canary-inline-patch",
	"an inline manifest":             "recorded-canary-inline-manifest",
	"any private key":                "PRIVATE KEY-----",
}

// StoredPrefix is the first two octets of the machines' addresses in the folder stored. Systems of tests take it last.
const StoredPrefix = "127.249"
