#!/bin/sh
# uml-kernel.sh FOLDER ARGUMENT...: runs linux.uml with uml-registers.c, which it compiles into the folder.
set -eu
library=$1/uml-registers.so
shift
gcc -Wall -O2 -shared -fPIC -Wl,-z,now -o "$library" "${0%/*}/uml-registers.c"
LD_PRELOAD=$library exec linux.uml "$@"
