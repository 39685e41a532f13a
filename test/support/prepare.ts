// Builds what several system tests share, so that the first of them need not wait for it: the file system of test
// nodes, Ansible, the program for this machine, and the base of the container image. The runner starts this
// beside other tests.

import type { Architecture } from '../../deploy/build/node-binary.ts';
import { basePackages } from '../../deploy/container/base.ts';
import { ansibleFolder } from './ansible.ts';
import { programFor } from './build.ts';
import { nodeImage } from './nodes/image.ts';

await Promise.all([nodeImage(), ansibleFolder()]);
await programFor();
await basePackages(process.arch as Architecture);
