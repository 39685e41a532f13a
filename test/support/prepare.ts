// Builds what several system tests share, so that the first of them need not wait for it: the file system of test
// nodes, and the program for this machine. The runner starts this beside other tests.

import { programFor } from './build.ts';
import { nodeImage } from './nodes/image.ts';

await nodeImage();
await programFor();
