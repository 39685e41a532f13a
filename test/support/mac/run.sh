#!/bin/sh
# Runs quick tests as on a Mac: run.sh FILE…
# The tests of the directory's lock are left out: the kernel would have to be a Mac's.
here=$(cd "$(dirname "$0")" && pwd)
# esbuild would look for the Mac's program.
ESBUILD_BINARY_PATH=$(node -p 'require.resolve(`@esbuild/linux-${process.arch}/bin/esbuild`)')
export ESBUILD_BINARY_PATH BRAMBLE_TEST_PRELOAD="$here/preload.cjs" PATH="$here/bin:$PATH"
export NODE_OPTIONS="--require \"$BRAMBLE_TEST_PRELOAD\""
# The limit that a Mac's terminal has. Node raises its own, as far as the system allows.
ulimit -Sn 256
exec npx ava '!test/storage/directory-lock.test.ts' "$@"
