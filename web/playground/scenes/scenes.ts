/** All scenes, in menu order. */

import { BROKEN } from './broken.ts';
import type { Scene } from './scene.ts';
import { STORIES } from './stories.ts';

export const SCENES: readonly Scene[] = [...STORIES, ...BROKEN];
