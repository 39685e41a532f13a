// The CPUs to which a test can pin a program.

import { readFileSync } from 'node:fs';

/** The numbers of the CPUs that this process may use. In a container, they need not begin at 0. Linux only. */
export function allowedCpus(): number[] {
  const [, list = '0'] = /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
  return list.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
  });
}
