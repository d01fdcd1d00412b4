package remedy

import (
	"slices"
	"strings"
)

// Down stops the local installation, which is in the way of another start.
func Down() Remedy { return ichor("down") }

// UpWithoutService starts the local installation where its systemd unit cannot be installed.
func UpWithoutService() Remedy { return ichor("up", "--service=false") }

// AdoptStore starts the local installation with a store that it has not used. The flags are those of the refused command.
func AdoptStore(flags ...string) Remedy {
	return ichor(slices.Concat([]string{"up", "--adopt-store"}, flags)...)
}

// KeepTaskQueue starts the local installation with the task queue of its clusters. The flags are the others of the refused command.
func KeepTaskQueue(queue string, flags ...string) Remedy {
	return ichor(slices.Concat([]string{"up", "--task-queue", queue}, flags)...)
}

// KeepStoreKey starts the local installation with its saved store key.
func KeepStoreKey() Remedy { return "unset ICHOR_STORE_KEY; " + Up() }

// KeepCodecKeys starts the local installation with all keys that its histories may need.
func KeepCodecKeys(references []string) Remedy {
	return "export ICHOR_CODEC_KEYS=" + command(strings.Join(references, ",")) + "; " + Up()
}

// SaveVariables gives the local worker the values that variables have in the shell.
func SaveVariables(names ...string) Remedy { return ichor("up", "--env", strings.Join(names, ",")) }

// SetVariable gives the local worker a setting.
func SetVariable(name, value string) Remedy {
	return command(name) + "=" + command(value) + " " + SaveVariables(name)
}

// ForgetVariables removes variables that were saved for the local worker.
func ForgetVariables(names ...string) Remedy { return ichor("up", "--unset", strings.Join(names, ",")) }

// StartWorker starts a worker beside a Temporal that is not the local installation's. Without a location, the worker's settings name the store.
func StartWorker(location, queue string) Remedy {
	if location == "" {
		return command("ichor-worker", "--task-queue", queue)
	}
	return command("ichor-worker", "--store", storeURL(location), "--task-queue", queue)
}

// CreateStore creates the store that a command has not found.
func CreateStore(location string) Remedy {
	return ichor("store", "create", "--store", storeURL(location))
}

// storeURL is a placeholder for a bucket, whose location lacks the parameters that lead there.
func storeURL(location string) string {
	if strings.HasPrefix(location, "file:") {
		return location
	}
	return "URL"
}

// UseWorkersStore ends the use of another store than the workers have.
func UseWorkersStore() Remedy {
	return "set ICHOR_STORE to that of the workers, and ICHOR_STORE_KEY to its key"
}

// SetAddress leads commands to a Temporal that answers.
func SetAddress() Remedy {
	return "start Temporal, or set the address of its frontend: --address HOST:PORT or TEMPORAL_ADDRESS"
}
