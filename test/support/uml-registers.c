// Lets Debian 12’s user-mode Linux run on processors with AMX. It is preloaded into linux.uml.
//
// The guest kernel keeps 2,696 bytes of a process's extended registers, but the host accepts only the processor's whole
// set, which is 11,008 bytes with AMX. This pads the set with zeros. No guest process can use the padded registers.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/uio.h>

static long (*real_ptrace)(int, int, void *, void *);
// The guest has one processor, and stacks that are too small for this.
static char registers[32768];
static struct iovec whole;

__attribute__((constructor)) static void find_ptrace(void) { real_ptrace = dlsym(RTLD_NEXT, "ptrace"); }

long ptrace(int request, int pid, void *address, void *data) {
  if (request != PTRACE_SETREGSET || address != (void *)NT_X86_XSTATE) return real_ptrace(request, pid, address, data);
  const struct iovec *given = data;
  if (whole.iov_len == 0) {
    whole = (struct iovec){registers, sizeof registers};
    real_ptrace(PTRACE_GETREGSET, pid, address, &whole);
    memset(registers, 0, sizeof registers);
  }
  if (given->iov_len >= whole.iov_len) return real_ptrace(request, pid, address, data);
  memcpy(registers, given->iov_base, given->iov_len);
  return real_ptrace(request, pid, address, &whole);
}
