"""Lets Python start Ansible's modules faster.

For each task Ansible sends a node a new zip file of sources, and Python compiles nearly the same half megabyte again.
That is most of a task's time. With this file the same code runs, but Python compiles each source only once.
"""

import atexit
import functools
import gc
import marshal
import os
import sys
import zipimport

FOLDER = os.environ.get("COMPILED_PYTHON", f"/dev/shm/compiled-python-{os.getuid()}")
compile_source = zipimport._compile_source


def compile_once(pathname, source, *module):
    """From 3.15, Python also passes the module's name."""
    from hashlib import sha256

    kept = os.path.join(FOLDER, f"{sha256(source).hexdigest()}.{sys.implementation.cache_tag}")
    try:
        with open(kept, "rb") as file:
            return with_name(marshal.loads(file.read()), pathname)
    except OSError:
        pass
    code = compile_source(pathname, source, *module)
    os.makedirs(FOLDER, mode=0o700, exist_ok=True)
    with open(f"{kept}.{os.getpid()}", "wb") as file:
        marshal.dump(code, file)
    os.replace(f"{kept}.{os.getpid()}", kept)
    return code


def with_name(code, pathname):
    """A module's __file__ comes from its code, and must name the present zip file."""
    return code.replace(co_filename=pathname)


zipimport._compile_source = compile_once
# An import asks for a module's code twice: once for the file's name, and once to run it.
zipimport._get_module_code = functools.lru_cache(maxsize=1)(zipimport._get_module_code)

# A task's process lives for a moment, so a search for garbage only costs time, also the one at its end.
gc.disable()
atexit.register(gc.freeze)
