/** All scenes, in menu order. */

import { BUG_SCENES } from './broken.ts';
import type { Scene } from './scene.ts';
import { TUTORIAL_SCENES } from './stories.ts';

export const SCENES: readonly Scene[] = [...TUTORIAL_SCENES, ...BUG_SCENES];
