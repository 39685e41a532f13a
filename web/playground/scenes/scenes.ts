/** All scenes, in menu order. */

import { BUG_SCENES } from './bugs.ts';
import type { Scene } from './scene.ts';
import { TUTORIAL_SCENES } from './tutorials.ts';

export const SCENES: readonly Scene[] = [...TUTORIAL_SCENES, ...BUG_SCENES];
