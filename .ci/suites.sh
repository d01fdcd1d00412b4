# shellcheck shell=bash
# What .ci/run and .ci/full share. A test that fails, is skipped or reaches its timeout ends the script with an error,
# except that two tests of whole systems may fail once. testsuite/README.md has the rules.
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# The caller's environment selects no tests.
unset RUN SKIP SUITES UPDATE MAKEFLAGS

reruns=$(mktemp -d)
finish() {
	[[ ! -e $reruns/FLAKY ]] || tee -a "${GITHUB_STEP_SUMMARY:-/dev/null}" <"$reruns/FLAKY"
	rm -rf "$reruns"
}
trap finish EXIT

since() { echo "$(((SECONDS - $1) / 60)) min $(((SECONDS - $1) % 60)) s"; }

# suites is make for targets with tests. Failed tests of whole systems run once more when all targets have ended.
suites() {
	local began=$SECONDS
	make ICHOR_RERUNS="$reruns" "$@"
	bin/runner -reruns "$reruns"
	echo "make $* took $(since "$began")"
}
