// The quickest cells of the matrix of recipes and ordinary events. matrix.system-soak.ts runs all of them.

import { IMPORT } from './cluster-events.ts';
import { testColumn } from './matrix.ts';
import {
  CHANGED_SETTINGS,
  DRAIN,
  EARLY_TIMER,
  MONTHLY,
  OTHER_CONFIG,
  SHUTDOWN,
  SLOW_RELOAD,
} from './node-events.ts';

testColumn(SHUTDOWN, /once/);
testColumn(DRAIN, /service-command/);
testColumn(EARLY_TIMER, /library|python/);
testColumn(CHANGED_SETTINGS, /once-(library|python)/);
testColumn(MONTHLY, /command|python/);
testColumn(IMPORT, /once-command/);
testColumn(OTHER_CONFIG, /watch/);
testColumn(SLOW_RELOAD, /watch/);
