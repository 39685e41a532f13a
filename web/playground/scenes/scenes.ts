/** All scenes, in the order in which the page offers them. */

import { BROKEN } from './broken.ts';
import type { Scene } from './scene.ts';
import { STORIES } from './stories.ts';

export const SCENES: readonly Scene[] = [...STORIES, ...BROKEN];
