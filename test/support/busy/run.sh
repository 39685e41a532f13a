#!/bin/sh
# Runs tests, and the programs that they start, as on a busy machine: run.sh [FILE…]
here=$(cd "$(dirname "$0")" && pwd)
export BRAMBLE_TEST_PRELOAD="$here/preload.cjs"
export NODE_OPTIONS="--require \"$BRAMBLE_TEST_PRELOAD\""
exec npx ava "$@"
