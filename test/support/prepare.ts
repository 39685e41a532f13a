// Builds what several files of the system tier share, so that the first of them need not wait for it: the file system
// of test nodes, and the program for each system. CI runs this beside other tests.

import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { TARGETS } from '../../deploy/build/node-binary.ts';
import { builtProgram } from '../../deploy/build/program.ts';
import { nodeImage } from './nodes/image.ts';

await nodeImage();
for (const target of TARGETS) await builtProgram(target, identityOfCheckout());
